// Decides which validators need this node's frames (protocol §4). Gossip is wasted on an offline validator, but one
// behind a relay depends on it, so any sign of life counts.
import type { Frame } from '../../../core/codec/index.ts'
import type { Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import type { NetworkHandler, NetworkSets } from '../ports.ts'

export interface OnlineValidatorsOptions {
  readonly self: PeerId
  readonly sets: Pick<NetworkSets, 'members'>
  readonly handler: Pick<NetworkHandler, 'heightWindow'>
  /** Whether a validator's node is connected or has sent a heartbeat lately. */
  readonly isHeard: (peer: PeerId) => boolean
  /** Whether this node is a validator whose direct streams reach a quorum. */
  readonly reachesQuorum: () => boolean
  readonly isSynchronous: boolean
}

/** How long a relayed commitment counts as a sign of life. In blocks, because validators sign nothing on an idle chain.
 *  Well above the 16 after which a validator that misses blocks starts to commit early (protocol K3). */
const onlineForBlocks = 64

export class OnlineValidators {
  readonly #options: OnlineValidatorsOptions
  /** Height of each validator's latest commitment that came through a relay. */
  readonly #relayedAt = new Map<ValidatorIndex, Height>()

  constructor(options: OnlineValidatorsOptions) {
    this.#options = options
  }

  /** Call with each new verified frame. Commitments reveal a validator whose heartbeats do not arrive: a clock on the
   *  path is wrong, or the node is a standby that this node does not know. */
  noteFrame(frame: Frame, from: PeerId): void {
    if (frame.kind !== 'pool-commitment') return
    const { validator, height } = frame.commitment
    if (this.#options.sets.members.get(from) !== validator) this.#relayedAt.set(validator, height)
  }

  /** Counts the other validators' nodes, without the offline ones. Those still count while direct streams reach no
   *  quorum, and in the synchronous model, whose delay bound holds as soon as they return. */
  count(): number {
    const { self, sets, isHeard, reachesQuorum, isSynchronous } = this.#options
    const others = [...sets.members].filter(([peer]) => peer !== self)
    const { length } = others.filter(([peer, validator]) => isHeard(peer) || this.#isRelayed(validator))
    const mayIgnore = length < others.length && !isSynchronous && reachesQuorum()
    return mayIgnore ? length : others.length
  }

  #isRelayed(validator: ValidatorIndex): boolean {
    const height = this.#relayedAt.get(validator)
    return height !== undefined && this.#options.handler.heightWindow().final < height + onlineForBlocks
  }
}
