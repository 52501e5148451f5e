// On a chain with eras, every message has a last height, after which it expires. The lease is the last height
// that this node assigns to its clients' messages (protocol E6). All of the node's pending messages share one lease, so
// that no message can outlive an earlier message and overtake it.
import type { Mempool } from '../../mempool/index.ts'
import { lastHeightOf } from '../../sequencing/index.ts'
import type { Height, Message } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import { latestExpiry } from './expiry.ts'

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

  /** Applies the lease to those messages of a new batch that have a last height. */
  apply(messages: readonly Message[]): Message[] {
    if (this.#options.head.state.set.eraBlocks === 0) return [...messages]
    const end = this.#currentEnd()
    return messages.map((message) => {
      const lastHeight = Math.min(message.expiresAt ?? end, end)
      return (message.lastHeight ?? lastHeight) === lastHeight ? message : { ...message, lastHeight }
    })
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
