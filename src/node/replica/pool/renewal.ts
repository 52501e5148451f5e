// Lease renewal (protocol E6). On a chain with eras, every message has a last height, after which it expires.
// This node assigns its clients' messages one shared last height, the lease, and extends it here before it passes.
// Without renewal, a message could expire although its client set no expiry: a lagging or partitioned node assigns last
// heights that the chain may already have passed. Renewal is safe only because the node has checked every block so far for
// these messages, so it never follows a state sync.
import { isReserved } from '../../../core/codec/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { mark } from '../../../util/marks.ts'
import { lastHeightOf } from '../../../core/sequencing/index.ts'
import type { ChainStore, PoolBatch } from '../../../state/storage/index.ts'
import type { BatchId } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Log } from '../ports.ts'
import type { Lease } from './lease.ts'
import type { OwnBatches } from './own-batches.ts'
import { itemsOf } from './prepared.ts'

export interface RenewalOptions {
  readonly head: Pick<ChainHead, 'state'>
  readonly store: Pick<ChainStore, 'messagePositions' | 'refusalOf'>
  readonly mempool: Mempool
  readonly own: Pick<OwnBatches, 'add'>
  readonly lease: Pick<Lease, 'isEnding' | 'reset'>
  readonly log: Pick<Log, 'warn'>
}

const idsPerLine = 100

/** Messages in the reserved `diseq/` namespaces have no last height. */
function hasLease({ messages }: PoolBatch['batch']): boolean {
  return !messages.every(isReserved)
}

export class Renewal {
  readonly #options: RenewalOptions

  constructor(options: RenewalOptions) {
    this.#options = options
  }

  /** Call at startup, and when a block is final and the pool has been updated. If the lease is ending, replaces all of
   *  this node's batches together, which preserves their order. Returns the batches that left the pool. */
  renewIfDue(): BatchId[] {
    const { mempool, own, lease } = this.#options
    if (!lease.isEnding) return []
    const old = [...mempool.inOrder()].filter(({ batch, isPinned }) => isPinned && hasLease(batch))
    const pending = new Set(
      old.flatMap(({ batch }) => batch.messageIds).filter((id) => mempool.hasMessage(id)),
    )
    const ids = old.map(({ batch }) => batch.id)
    for (const id of ids) mempool.remove(id)
    lease.reset()
    // A batch is never split, because it may be an atomic group. The next `HeldBatches.collect` saves all in one write.
    for (const { batch, receivedAt } of old) {
      const items = itemsOf(batch).filter(({ id }) => pending.delete(id))
      if (items.length > 0) own.add(items, { acceptedAt: receivedAt, replaces: batch.id })
    }
    if (old.length > 0) mark('pending messages got a later last height')
    return ids.filter((id) => mempool.get(id) === undefined)
  }

  /** Call at startup with the saved batches. Logs the messages whose lease has ended in blocks that state sync skipped. They
   *  may be final there, so only their sender may resend them, with their age (protocol CL8). */
  async reportDropped(saved: readonly PoolBatch[]): Promise<void> {
    const { store, head, log } = this.#options
    const { set, height } = head.state
    if (set.eraBlocks === 0) return
    const lapsed = saved
      .filter(({ batch, pinned }) => pinned && hasLease(batch))
      .flatMap(({ batch: { messages, messageIds } }) =>
        messages.flatMap((message, at) =>
          (lastHeightOf(set, message) ?? Infinity) <= height ? (messageIds[at] ?? []) : [],
        ),
      )
    for (let start = 0; start < lapsed.length; start += idsPerLine) {
      const some = lapsed.slice(start, start + idsPerLine)
      const positions = await store.messagePositions(some)
      const ids = some.filter((id, at) => positions[at] === undefined && store.refusalOf(id) === undefined)
      if (ids.length > 0)
        log.warn(
          { ids },
          'dropped acknowledged messages that may be in skipped blocks; look them up at an archive node',
        )
    }
  }
}
