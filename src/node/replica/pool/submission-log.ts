// The submission log lets a node acknowledge a small request after one write, without a batch per request for every
// validator to verify and store (protocol O6). The messages are appended as they are, and become ordinary batches when
// one is due (batch-timer.ts), before this node makes any other batch, or at its next start. So the log always holds
// this node's newest messages.
import type { Mempool } from '../../../core/mempool/index.ts'
import {
  type ChainStore,
  type LogEntry,
  nextLogNumber,
  type PoolBatch,
} from '../../../state/storage/index.ts'
import type { ProtocolLimits } from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock, Keys } from '../ports.ts'
import type { Lease } from './lease.ts'
import type { OwnBatches } from './own-batches.ts'
import { needsOwnBatch } from './packing.ts'
import { fitsBatch, type Pending, pendingOf, sizeOfAll } from './prepared.ts'

interface SubmissionLogOptions {
  readonly keys: Pick<Keys, 'nodeKey'>
  readonly mempool: Pick<Mempool, 'logged' | 'hasRoomForOwn'>
  readonly store: Pick<ChainStore, 'saveStep'>
  readonly batches: Pick<HeldBatches, 'removeLogEntries'>
  readonly own: Pick<OwnBatches, 'pack' | 'add' | 'signSaved'>
  readonly lease: Pick<Lease, 'apply'>
  readonly clock: Pick<Clock, 'nowMs'>
}

/** From this size on, a batch of their own costs the network less than writing the messages twice costs this node. */
const entryMax = { messages: 256, bytes: 64 * 1024 } as const

export class SubmissionLog {
  readonly #options: SubmissionLogOptions
  /** The pool knows which of these are still pending: another node's batch may have made some final. */
  #items: Pending[] = []
  #sizeBytes = 0
  /** The numbers of the entries that are on disk, and that no batch replaces yet. */
  readonly #saved: number[] = []
  #lastNumber = 0

  constructor(options: SubmissionLogOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#items.length === 0
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Whether these messages would gain by sharing a later batch, and the pool has room for that batch. */
  takes(items: readonly Pending[], limits: ProtocolLimits): boolean {
    const { mempool, keys } = this.#options
    const sizeBytes = sizeOfAll(items)
    if (items.length >= entryMax.messages || sizeBytes >= entryMax.bytes || !fitsBatch(items, limits))
      return false
    if (items.some((item) => item.group !== undefined || needsOwnBatch(item, limits))) return false
    const count = this.#items.length + items.length
    return mempool.hasRoomForOwn(keys.nodeKey, { count, sizeBytes: this.#sizeBytes + sizeBytes })
  }

  /** The messages are pending at once, and on disk when this resolves. Calls must not overlap. No vote waits for this
   *  write, and it waits for none of theirs. */
  async append(items: readonly Pending[]): Promise<void> {
    const { mempool, store, batches, lease, clock } = this.#options
    const receivedAt = clock.nowMs()
    const number = nextLogNumber(this.#lastNumber, receivedAt)
    this.#lastNumber = number
    this.#items.push(...items)
    this.#sizeBytes += sizeOfAll(items)
    mempool.logged.add(items, receivedAt)
    await store.saveStep({ logEntries: [{ number, receivedAt, messages: lease.apply(items) }] })
    // A batch may have replaced the entry meanwhile. An earlier deletion could have landed before the entry did.
    if (this.isEmpty) batches.removeLogEntries([number])
    else this.#saved.push(number)
  }

  /** Replaces the log with batches. That costs no write of its own: the next one makes the change on disk.
   *  @param withinMs how long the batches may wait to share a packet with a vote. */
  publish(withinMs: number): void {
    const { mempool, batches, own, clock } = this.#options
    const items = this.#items.filter(({ id }) => mempool.logged.has(id))
    this.#items = []
    this.#sizeBytes = 0
    mempool.logged.clear()
    for (const part of own.pack(items)) own.add(part, { acceptedAt: clock.nowMs(), withinMs })
    batches.removeLogEntries(this.#saved.splice(0))
  }

  /** Call at startup. Returns the batches that replace the log of the last run. */
  restore(saved: readonly LogEntry[]): PoolBatch[] {
    const { own } = this.#options
    this.#lastNumber = saved.at(-1)?.number ?? 0
    const receivedAt = saved.at(-1)?.receivedAt ?? 0
    const items = saved.flatMap(({ messages }) => messages.map(pendingOf))
    return Array.from(own.pack(items), (part) => ({ batch: own.signSaved(part), receivedAt, pinned: true }))
  }
}
