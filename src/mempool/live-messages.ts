// Index of live messages: the messages in the mempool that the next block could include. A batch stays in the pool as
// long as it has a live message. A message becomes dead, permanently and in all batches at once, when it is in the
// chain, expired or invalid. On a chain with eras (epochs), two batches may give one message different expiry heights,
// and the later height applies. Memory is bounded because each index entry counts towards its batch's size in the
// pool's quotas (`Shares`).
import { isTrailer } from '../codec/index.ts'
import type { Batch, Height, Message, MessageId } from '../types/index.ts'

/** A pooled batch, with a counter that the index maintains. */
export interface Holder {
  readonly batch: Batch
  /** Number of distinct live messages in the batch. Only this index writes the field. */
  liveCount: number
}

const NO_HOLDERS: readonly never[] = []

export class LiveMessages<H extends Holder> {
  /** The batches that hold each live message. Nearly every message is in a single batch, which is then stored directly
   *  rather than in a set. */
  readonly #holders = new Map<MessageId, H | Set<H>>()
  readonly #expiresAt = new Map<MessageId, Height>()
  /** Live messages by their `expiresAt`. */
  readonly #expiring = new Map<Height, Set<MessageId>>()
  readonly #lastHeightOf: (message: Message) => Height | undefined
  #nextHeight: Height

  /** @param nextHeight height of the next block.
   *  @param lastHeightOf last height whose block may include a message; undefined if it never expires. */
  constructor(nextHeight: Height, lastHeightOf: (message: Message) => Height | undefined) {
    this.#nextHeight = nextHeight
    this.#lastHeightOf = lastHeightOf
  }

  get count(): number {
    return this.#holders.size
  }

  get nextHeight(): Height {
    return this.#nextHeight
  }

  has(id: MessageId): boolean {
    return this.#holders.has(id)
  }

  holdersOf(id: MessageId): Iterable<H> {
    const holders = this.#holders.get(id)
    if (holders === undefined) return NO_HOLDERS
    return holders instanceof Set ? holders : [holders]
  }

  /** The only batch that has the message; undefined if none or several do. */
  onlyHolderOf(id: MessageId): H | undefined {
    const holders = this.#holders.get(id)
    return holders instanceof Set ? undefined : holders
  }

  /** A batch's distinct messages that are not dead, with their expiry. */
  liveOf(batch: Batch, deadMessages: ReadonlySet<MessageId>): ReadonlyMap<MessageId, Height | undefined> {
    const live = new Map<MessageId, Height | undefined>()
    const { messages, messageIds } = batch
    for (let index = 0; index < messageIds.length; index += 1) {
      const [id, message] = [messageIds[index], messages[index]]
      if (id === undefined || message === undefined || isTrailer(message)) continue
      const expiresAt = this.#lastHeightOf(message)
      const isExpired = expiresAt !== undefined && expiresAt < this.#nextHeight
      if (!isExpired && !deadMessages.has(id)) live.set(id, expiresAt)
    }
    return live
  }

  /** Adds a batch's messages.
   *  @param live result of `liveOf` for the batch at the current height. */
  addBatch(holder: H, live: ReadonlyMap<MessageId, Height | undefined>): void {
    for (const [id, expiresAt] of live) {
      holder.liveCount += 1
      this.#addHolder(id, holder)
      if (expiresAt !== undefined) this.#expireAt(id, expiresAt)
    }
  }

  /** Recomputes all expiries. Call with all indexed batches when the results of `lastHeightOf` change. */
  redate(batches: Iterable<Batch>): void {
    this.#expiresAt.clear()
    this.#expiring.clear()
    for (const { messages, messageIds } of batches)
      for (const [index, message] of messages.entries()) {
        const id = messageIds[index]
        const expiresAt = this.#lastHeightOf(message)
        if (id !== undefined && expiresAt !== undefined && this.#holders.has(id))
          this.#expireAt(id, expiresAt)
      }
  }

  /** Removes a batch with its remaining live messages. */
  removeBatch(holder: H): void {
    for (const id of holder.batch.messageIds) {
      const holders = this.#holders.get(id)
      if (holders instanceof Set) holders.delete(holder)
      const isLast = holders === holder || (holders instanceof Set && holders.size === 0)
      if (isLast) this.#forget(id)
    }
    holder.liveCount = 0
  }

  /** Marks a message dead, decrements its holders' counts, and returns the holders. */
  kill(id: MessageId): Iterable<H> {
    if (!this.#holders.has(id)) return NO_HOLDERS
    const holders = this.holdersOf(id)
    for (const holder of holders) holder.liveCount -= 1
    this.#forget(id)
    return holders
  }

  /** Live messages that no block from `nextHeight` on may include. Scans either the heights since the last call or all
   *  distinct expiry heights, whichever are fewer. */
  expiredBy(nextHeight: Height): MessageId[] {
    const passed = nextHeight - this.#nextHeight
    const heights =
      passed <= this.#expiring.size
        ? Array.from({ length: passed }, (_, at) => this.#nextHeight + at)
        : [...this.#expiring.keys()].filter((height) => height < nextHeight)
    return heights.flatMap((height) => [...(this.#expiring.get(height) ?? [])])
  }

  /** Call when the chain has grown, after killing the messages that `expiredBy` returns for this height. */
  advanceTo(nextHeight: Height): void {
    this.#nextHeight = nextHeight
  }

  #addHolder(id: MessageId, holder: H): void {
    const holders = this.#holders.get(id)
    if (holders === undefined) this.#holders.set(id, holder)
    else if (holders instanceof Set) holders.add(holder)
    else this.#holders.set(id, new Set([holders, holder]))
  }

  #expireAt(id: MessageId, expiresAt: Height): void {
    const before = this.#expiresAt.get(id)
    if (before !== undefined && before >= expiresAt) return
    this.#forgetExpiry(id)
    this.#expiresAt.set(id, expiresAt)
    const expiring = this.#expiring.get(expiresAt)
    if (expiring === undefined) this.#expiring.set(expiresAt, new Set([id]))
    else expiring.add(id)
  }

  #forget(id: MessageId): void {
    this.#holders.delete(id)
    this.#forgetExpiry(id)
  }

  #forgetExpiry(id: MessageId): void {
    const expiresAt = this.#expiresAt.get(id)
    if (expiresAt === undefined) return
    this.#expiresAt.delete(id)
    const expiring = this.#expiring.get(expiresAt)
    expiring?.delete(id)
    if (expiring?.size === 0) this.#expiring.delete(expiresAt)
  }
}
