// On a chain with eras, every message has a last height, after which it expires. The lease is the last height
// that this node assigns to its clients' messages (protocol E6). All of the node's pending messages share one lease, so
// that no message can outlive an earlier message and overtake it.
import type { Mempool } from '../../../core/mempool/index.ts'
import { lastHeightOf } from '../../../core/sequencing/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import { latestExpiry } from './expiry.ts'
import { needsOwnBatch } from './packing.ts'
import { fitsBatch, leasedSizeOf, type Pending } from './prepared.ts'

export interface LeaseOptions {
  readonly mempool: Pick<Mempool, 'inOrder' | 'pinnedBytes'>
  readonly head: Pick<ChainHead, 'state'>
}

export class Lease {
  readonly #options: LeaseOptions
  #end: Height | undefined

  constructor(options: LeaseOptions) {
    this.#options = options
  }

  /** Whether less than half an era remains of the lease. If so, the caller must replace the pending batches and call
   *  `reset`. */
  get isEnding(): boolean {
    const { set, height } = this.#options.head.state
    return set.eraBlocks > 0 && this.#currentEnd() < height + set.eraBlocks / 2
  }

  /** Starts a new lease, and returns its end. */
  reset(): Height {
    const { set, height } = this.#options.head.state
    this.#end = latestExpiry(set, height + 1)
    return this.#end
  }

  /** Gives the messages of a new batch the lease. A message or group from before the chain had eras may have no room for
   *  it, and is then left as it is: blocks can include it until the first era starts (E3). */
  apply(items: readonly Pending[]): readonly Pending[] {
    const { eraBlocks, limits } = this.#options.head.state.set
    if (eraBlocks === 0 || items.some((item) => needsOwnBatch(item, limits))) return items
    const end = this.#currentEnd()
    const leased = items.map((item) => {
      const lastHeight = Math.min(item.message.expiresAt ?? end, end)
      if (item.message.lastHeight === lastHeight) return item
      return { ...item, message: { ...item.message, lastHeight }, sizeBytes: leasedSizeOf(item) }
    })
    return fitsBatch(leased, limits) ? leased : items
  }

  #currentEnd(): Height {
    const { mempool, head } = this.#options
    if (this.#end !== undefined && mempool.pinnedBytes > 0) return this.#end
    this.#end = this.reset()
    // Pending messages from before a restart, or from before the chain had eras, may expire before the new lease would
    // end. Shorten the lease to match them.
    for (const { batch, isPinned } of mempool.pinnedBytes > 0 ? mempool.inOrder() : [])
      for (const message of isPinned ? batch.messages : []) {
        const last = lastHeightOf(head.state.set, message) ?? Infinity
        if (last !== message.expiresAt) this.#end = Math.min(this.#end, last)
      }
    return this.#end
  }
}
