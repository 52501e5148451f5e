// Lease renewal (protocol E6). On a chain with eras, every message has a last height, after which it expires.
// This node assigns its clients' messages one shared last height, the lease, and extends it here before it passes.
// Without renewal, a message could expire although its client set no expiry: a lagging or partitioned node assigns last
// heights that the chain may already have passed.
import { isReserved } from '../../codec/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { mark } from '../../util/marks.ts'
import { lastHeightOf } from '../../sequencing/index.ts'
import type { ChainStore, PoolBatch } from '../../storage/index.ts'
import type { BatchId, Message, MessageId } from '../../types/index.ts'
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
    const { mempool, lease } = this.#options
    if (!lease.isEnding) return []
    const own = [...mempool.inOrder()].filter(({ batch, isPinned }) => isPinned && hasLease(batch))
    const pending = own.flatMap(({ batch }) => batch.messageIds).filter((id) => mempool.hasMessage(id))
    const ids = own.map(({ batch }) => batch.id)
    for (const id of ids) mempool.remove(id)
    this.#replace(own, new Set(pending))
    return ids.filter((id) => mempool.get(id) === undefined)
  }

  /** Call at startup with the saved batches. Returns those that still need restoring. After state sync, a node has
   *  skipped the heights at which it would have renewed its lease. An expired message is renewed only if the node
   *  accepted it after the time of the node's latest block. A message accepted before that time may be in a skipped
   *  block, and would be finalized twice. */
  async restore(saved: readonly PoolBatch[]): Promise<readonly PoolBatch[]> {
    const { store, head } = this.#options
    const { set, height, time } = head.state
    const hasLapsed = (message: Message | undefined) =>
      message !== undefined && (lastHeightOf(set, message) ?? Infinity) <= height
    const isOwn = ({ batch, pinned }: PoolBatch) => pinned && hasLease(batch)
    const own = saved.filter(isOwn)
    const isSkipped = ({ batch, receivedAt }: PoolBatch) =>
      receivedAt > time && batch.messages.some(hasLapsed)
    const older = set.eraBlocks === 0 ? [] : own.filter(({ receivedAt }) => receivedAt <= time)
    await this.#reportDropped(
      older.flatMap(({ batch }) => batch.messageIds.filter((_, at) => hasLapsed(batch.messages[at]))),
    )
    if (set.eraBlocks === 0 || !own.some(isSkipped)) return saved
    const ids = own.flatMap(({ batch, receivedAt }) =>
      batch.messageIds.filter((_, at) => receivedAt > time || !hasLapsed(batch.messages[at])),
    )
    const positions = await store.messagePositions(ids)
    this.#replace(own, new Set(ids.filter((_, at) => positions[at] === undefined)))
    return saved.filter((each) => !isOwn(each))
  }

  /** Logs those of these lapsed messages whose fate the node does not know. */
  async #reportDropped(lapsed: readonly MessageId[]): Promise<void> {
    const { store, log } = this.#options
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

  /** Replaces each `old` batch with one that has its `pending` messages. A batch is never split, because it may be an
   *  atomic group. The next `HeldBatches.collect` makes the change on disk, in one write. */
  #replace(old: readonly Pick<PoolBatch, 'batch' | 'receivedAt'>[], pending: Set<MessageId>): void {
    const { own, lease } = this.#options
    lease.reset()
    for (const { batch, receivedAt } of old) {
      const items = itemsOf(batch).filter(({ id }) => pending.delete(id))
      if (items.length > 0) own.add(items, { acceptedAt: receivedAt, replaces: batch.id })
    }
    if (old.length > 0) mark('pending messages got a later last height')
  }
}
