// Peer selection and retries for sequential downloads: tries peers in turn until one has the data. The caller verifies
// each response and throws `WrongAnswer` to have the peer penalized.
import { mark } from '../../util/marks.ts'
import type { PeerId } from '../../types/index.ts'
import type { Clock, Log, Transport } from '../ports.ts'
import { askPeer } from '../peers/asking.ts'

/** Thrown after `stop`, or when no peer has the requested data any more. */
export class SourceEnded extends Error {}

/** Resolves to undefined instead of rejecting with `SourceEnded`. */
export function unlessEnded<T>(download: Promise<T>): Promise<T | undefined> {
  return download.catch((error: unknown) => {
    if (error instanceof SourceEnded) return undefined
    throw error
  })
}

export interface PeerSourceOptions {
  readonly transport: Pick<Transport, 'peers' | 'reportPeer'>
  readonly clock: Pick<Clock, 'schedule'>
  readonly log: Log
  /** Number of rounds through all peers before giving up. By then the chain has advanced, so the caller starts over. */
  readonly roundsMax?: number
}

/** Delay between rounds. */
const pauseMs = 1_000
const defaultRounds = 60
/** A peer that takes longer goes last, so that it cannot slow down every request. */
const slowMs = 2_000

export class PeerSource {
  /** While set, no peer is asked. */
  isPaused = false
  readonly #options: PeerSourceOptions
  /** Connected peers, in the order in which they are asked. */
  #order: readonly PeerId[] = []
  /** The last peer that delivered. */
  #last: PeerId | undefined
  #isStopped = false

  constructor(options: PeerSourceOptions) {
    this.#options = options
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Tries peers in turn until one has the data.
   *  @param ask asks one peer; returns undefined if that peer does not have the data.
   *  @param rounds lowers `roundsMax`.
   *  @throws SourceEnded */
  ask<T>(what: string, ask: (peer: PeerId) => Promise<T | undefined>, rounds?: number): Promise<T> {
    return this.#inRounds(what, rounds, async () => {
      for (const peer of this.#inOrder()) {
        const answer = await this.#try(what, peer, ask)
        if (answer === undefined) continue
        if (peer !== (this.#last ?? peer)) mark('a joining node asked another peer for the rest')
        this.#last = peer
        return answer
      }
      return undefined
    })
  }

  /** Asks every peer, because each may have only part of the data.
   *  @throws SourceEnded if stopped, or if `ask` returns true for no peer. */
  async askAll(what: string, ask: (peer: PeerId) => Promise<true | undefined>): Promise<void> {
    await this.#inRounds(what, undefined, async () => {
      let hasAnswer: true | undefined
      for (const peer of this.#inOrder()) hasAnswer = (await this.#try(what, peer, ask)) ?? hasAnswer
      return hasAnswer
    })
  }

  async #inRounds<T>(
    what: string,
    limit: number | undefined,
    round: () => Promise<T | undefined>,
  ): Promise<T> {
    const { clock } = this.#options
    const roundsMax = Math.min(this.#options.roundsMax ?? defaultRounds, limit ?? Number.POSITIVE_INFINITY)
    for (let rounds = 0; rounds < roundsMax; rounds += 1) {
      const answer = this.isPaused ? undefined : await round()
      if (answer !== undefined) return answer
      if (this.#isStopped || rounds + 1 === roundsMax) break
      await new Promise<void>((resolve) => {
        clock.schedule(pauseMs, resolve)
      })
    }
    throw new SourceEnded(`no peer has ${what}`)
  }

  /** Asks one peer. Undefined if the peer does not have the data, or the request fails. */
  async #try<T>(
    what: string,
    peer: PeerId,
    ask: (peer: PeerId) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    if (this.#isStopped) throw new SourceEnded('stopped')
    let isSlow = false
    const cancel = this.#options.clock.schedule(slowMs, () => {
      isSlow = true
    })
    const answer = await askPeer(this.#options, { peer, what }, () => ask(peer)).finally(cancel)
    if (answer === undefined || isSlow) this.#order = [...this.#order.filter((other) => other !== peer), peer]
    return answer
  }

  /** New peers go last, because anyone can create them. */
  #inOrder(): readonly PeerId[] {
    const connected = new Set(this.#options.transport.peers().map(({ peerId }) => peerId))
    this.#order = [...new Set([...this.#order.filter((peer) => connected.has(peer)), ...connected])]
    return this.#order
  }
}
