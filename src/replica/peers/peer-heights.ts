// Last statements of peers about themselves, above all their heights. Only the claims of validators show whether this
// node is behind. Otherwise a stranger could invent a height and make every node look behind for ever.
import type { PeerStatus } from '../../codec/index.ts'
import { exceedsLying } from '../../quorum/index.ts'
import type { Height, PeerId, ValidatorIndex } from '../../types/index.ts'
import type { ValidatorSets } from '../validator-sets.ts'

/** Most strangers whose status is remembered. */
const strangersMax = 1_000

export class PeerHeights {
  readonly #sets: Pick<ValidatorSets, 'newest' | 'members' | 'provenFrom'>
  /** The peer that was silent for the longest time comes first. */
  readonly #peers = new Map<PeerId, PeerStatus>()
  /** Final height in the last heartbeat of each validator's node, unless its status came later. */
  readonly #beats = new Map<PeerId, Height>()

  /** Claims count by the newest set that is known. Otherwise a node that begins at genesis would believe nobody once the
   *  first validators have left. */
  constructor(sets: Pick<ValidatorSets, 'newest' | 'members' | 'provenFrom'>) {
    this.#sets = sets
  }

  note(peer: PeerId, status: PeerStatus): void {
    this.#peers.delete(peer)
    this.#peers.set(peer, status)
    this.#beats.delete(peer)
    const { members } = this.#sets
    if (this.#peers.size <= strangersMax + members.size) return
    for (const oldest of this.#peers.keys()) {
      if (members.has(oldest)) continue
      this.#peers.delete(oldest)
      return
    }
  }

  noteHeartbeat(peer: PeerId, finalHeight: Height): void {
    this.#beats.set(peer, finalHeight)
    for (const known of this.#beats.keys()) if (!this.#sets.members.has(known)) this.#beats.delete(known)
  }

  /** Final height that each validator claims, directly or by heartbeat. One may have several nodes, and has one say. */
  get claimed(): ReadonlyMap<ValidatorIndex, Height> {
    const heights = new Map<ValidatorIndex, Height>()
    for (const [peer, index] of this.#sets.members) {
      for (const height of [this.#beats.get(peer), this.#peers.get(peer)?.finalHeight])
        if (height !== undefined) heights.set(index, Math.max(height, heights.get(index) ?? 0))
    }
    return heights
  }

  statusOf(peer: PeerId): PeerStatus | undefined {
    return this.#peers.get(peer)
  }

  /** Power of the newest set's validators that say a height is final. */
  powerAt(height: Height): number {
    const powers = this.#claims.map((claim) => (claim.height >= height ? claim.power : 0))
    return powers.reduce((sum, power) => sum + power, 0)
  }

  /** The highest height that is surely final: validators with more than the lying power say so, and one of them does not
   *  lie, or a later set is proven. 0 if neither tells any. */
  get believable(): Height {
    const { provenFrom, newest } = this.#sets
    const proven = Math.max(0, provenFrom - 1)
    let claimed = 0
    for (const { power, height } of this.#claims.sort((a, b) => b.height - a.height)) {
      claimed += power
      if (exceedsLying(newest.thresholds, claimed)) return Math.max(proven, height)
    }
    return proven
  }

  /** Claims of the newest set's validators. */
  get #claims(): { readonly power: number; readonly height: Height }[] {
    const { newest } = this.#sets
    return [...this.claimed]
      .map(([index, height]) => ({ power: newest.powers[index] ?? 0, height }))
      .filter(({ power }) => power > 0)
  }
}
