// Holds surplus votes: those that arrive after their certificate is complete, and are therefore not verified (protocol
// §4). Such a vote can still become evidence (J1) if a conflicting one arrives later.
import type { Height, PeerId, Vote } from '../../../core/types/index.ts'

export interface SparedVote {
  /** Not verified. */
  readonly vote: Vote
  readonly bytes: Uint8Array
  readonly from: PeerId
}

/** Holds the votes of one height: at most one per kind and validator in each view that consensus tracks. */
export class SparedVotes {
  readonly #votes = new Map<string, SparedVote>()
  #height: Height = 0

  /** Returns false for a second vote of the same kind, view and validator, which must be verified. */
  keep(spared: SparedVote): boolean {
    const { vote } = spared
    if (vote.height !== this.#height) this.#votes.clear()
    this.#height = vote.height
    if (this.#votes.has(keyOf(vote))) return false
    this.#votes.set(keyOf(vote), spared)
    return true
  }

  /** Removes and returns the held vote that is for a different block than this verified one. */
  takeContradictedBy(vote: Vote): SparedVote | undefined {
    const spared = vote.height === this.#height ? this.#votes.get(keyOf(vote)) : undefined
    if (spared === undefined || blockOf(spared.vote) === blockOf(vote)) return undefined
    this.#votes.delete(keyOf(vote))
    return spared
  }
}

function keyOf({ kind, view, validator }: Vote): string {
  return `${kind}/${view}/${validator}`
}

function blockOf(vote: Vote): string | undefined {
  return vote.kind === 'nullify' ? undefined : vote.blockId
}
