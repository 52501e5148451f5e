// Tracks each peer's latest status, in particular its height. Only validators' claims, and proofs
// (height-proofs.ts), determine whether this node is behind. Otherwise an untrusted peer could report a fake height and make every node appear to lag forever.
import type { PeerStatus } from '../../../core/codec/index.ts'
import { exceedsByzantine } from '../../../core/quorum/index.ts'
import type { Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import type { ValidatorSets } from '../validator-sets.ts'

/** Maximum number of non-validator peers whose status is kept. */
const untrustedMax = 1_000

export class PeerHeights {
  readonly #sets: Pick<ValidatorSets, 'newest' | 'members' | 'provenFrom'>
  /** In eviction order: least recently heard from first. */
  readonly #peers = new Map<PeerId, PeerStatus>()
  /** Final height from the last heartbeat of each validator's node, unless a status has arrived since. */
  readonly #beats = new Map<PeerId, Height>()

  /** Claims are weighted by the newest known set. Otherwise a node that starts from genesis would trust no one once the
   *  initial validators have left. */
  constructor(sets: Pick<ValidatorSets, 'newest' | 'members' | 'provenFrom'>) {
    this.#sets = sets
  }

  note(peer: PeerId, status: PeerStatus): void {
    this.#peers.delete(peer)
    this.#peers.set(peer, status)
    this.#beats.delete(peer)
    const { members } = this.#sets
    if (this.#peers.size <= untrustedMax + members.size) return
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

  /** The final height that each validator claims, directly or by heartbeat. A validator with several nodes counts
   *  once. */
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

  /** Voting power in the newest set that reports `height` as final. */
  powerAt(height: Height): number {
    const powers = this.#claims.map((claim) => (claim.height >= height ? claim.power : 0))
    return powers.reduce((sum, power) => sum + power, 0)
  }

  /** Whether `height` is proven final, or every quorum includes a validator that claims it. In the crash model this asks
   *  more than `knownFinal`, for which one claim is enough, even that of a validator that has failed since. */
  isFinalInEveryQuorum(height: Height): boolean {
    const { provenFrom, newest } = this.#sets
    return height < provenFrom || this.powerAt(height) > newest.thresholds.faultyMax
  }

  /** The highest height known to be final: either more than the tolerated Byzantine power claims it, so that one claim
   *  is honest, or a later set or block is proven. 0 if neither applies. */
  get knownFinal(): Height {
    const { provenFrom, newest } = this.#sets
    const proven = Math.max(0, provenFrom - 1)
    let claimed = 0
    for (const { power, height } of this.#claims.sort((a, b) => b.height - a.height)) {
      claimed += power
      if (exceedsByzantine(newest.thresholds, claimed)) return Math.max(proven, height)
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
