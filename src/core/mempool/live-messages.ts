// Index of live messages: the messages in the mempool that the next block could include. A batch stays in the pool as
// long as it has a live message. A message dies in all batches at once when it is in the chain or invalid. Expiry
// applies to each batch's copy separately, because on a chain with eras a renewed copy outlives the original.
// If the renewed copy kept the original's batch alive, blocks would fill up with expired batches, which are the oldest.
// Memory is bounded because each index entry counts towards its batch's size in the pool's quotas (`Shares`).
import { isTrailer } from '../codec/index.ts'
import type { Batch, Height, Message, MessageId } from '../types/index.ts'

/** A pooled batch, with fields that only the index writes. */
export interface Holder {
  readonly batch: Batch
  /** Number of distinct live messages in the batch. */
  liveCount: number
  /** The distinct last heights of the batch's messages. */
  readonly lastHeights: Height[]
}

/** Message ids by their last height; Infinity for those that never expire. An id may be repeated. */
type ByLastHeight = ReadonlyMap<Height, readonly MessageId[]>

const NO_HOLDERS: readonly never[] = []

export class LiveMessages<H extends Holder> {
  /** The batches that hold each live message. Nearly every message is in a single batch, which is then stored directly
   *  rather than in a set. */
  readonly #holders = new Map<MessageId, H | Set<H>>()
  /** Each batch's messages by their last height. A dead message stays listed until its batch leaves. */
  readonly #expiring = new Map<Height, Map<H, MessageId[]>>()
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

  /** A batch's messages that are not dead. */
  liveOf({ messages, messageIds }: Batch, deadMessages: ReadonlySet<MessageId>): ByLastHeight {
    const live = new Map<Height, MessageId[]>()
    let run: { lastHeight: Height; ids: MessageId[] } | undefined
    for (let index = 0; index < messageIds.length; index += 1) {
      const id = messageIds[index]
      const message = messages[index]
      if (id === undefined || message === undefined || isTrailer(message) || deadMessages.has(id)) continue
      const lastHeight = this.#lastHeightOf(message) ?? Infinity
      if (lastHeight < this.#nextHeight) continue
      if (run?.lastHeight !== lastHeight) {
        run = { lastHeight, ids: live.get(lastHeight) ?? [] }
        live.set(lastHeight, run.ids)
      }
      run.ids.push(id)
    }
    return live
  }

  /** Adds a batch's messages. A repeated message counts once, with its latest last height.
   *  @param live result of `liveOf` for the batch at the current height. */
  addBatch(holder: H, live: ByLastHeight): void {
    for (const [height, ids] of [...live].sort(([a], [b]) => b - a)) {
      const added = ids.filter((id) => this.#addHolder(id, holder))
      holder.liveCount += added.length
      if (height === Infinity || added.length === 0) continue
      this.#expiring.set(height, (this.#expiring.get(height) ?? new Map()).set(holder, added))
      holder.lastHeights.push(height)
    }
  }

  /** Recomputes a batch's expiries. Call when the results of `lastHeightOf` change. */
  redate(holder: H): void {
    const live = this.liveOf(
      holder.batch,
      new Set(holder.batch.messageIds.filter((id) => !this.#holds(holder, id))),
    )
    this.removeBatch(holder)
    this.addBatch(holder, live)
  }

  /** Removes a batch with its remaining live messages. */
  removeBatch(holder: H): void {
    for (const id of holder.batch.messageIds) this.#removeHolder(id, holder)
    for (const height of holder.lastHeights.splice(0)) {
      const expiring = this.#expiring.get(height)
      expiring?.delete(holder)
      if (expiring?.size === 0) this.#expiring.delete(height)
    }
    holder.liveCount = 0
  }

  /** Marks a message dead, decrements its holders' counts, and returns the holders. */
  kill(id: MessageId): Iterable<H> {
    if (!this.#holders.has(id)) return NO_HOLDERS
    const holders = this.holdersOf(id)
    for (const holder of holders) holder.liveCount -= 1
    this.#holders.delete(id)
    return holders
  }

  /** The live copies that no block from `nextHeight` on may include, as the batches that hold each message. */
  expiringBy(nextHeight: Height): Map<MessageId, H[]> {
    const copies = new Map<MessageId, H[]>()
    for (const height of this.#heightsBelow(nextHeight))
      for (const [holder, ids] of this.#expiring.get(height) ?? [])
        for (const id of ids)
          if (this.#holds(holder, id) && copies.get(id)?.push(holder) === undefined) copies.set(id, [holder])
    return copies
  }

  /** Call when the chain has grown. Removes the copies that have expired, and returns their holders. */
  advanceTo(nextHeight: Height): Set<H> {
    const affected = new Set<H>()
    for (const [id, holders] of this.expiringBy(nextHeight))
      for (const holder of holders) {
        this.#removeHolder(id, holder)
        holder.liveCount -= 1
        affected.add(holder)
      }
    for (const height of this.#heightsBelow(nextHeight)) this.#expiring.delete(height)
    this.#nextHeight = nextHeight
    return affected
  }

  /** Scans either the heights since the last block or all distinct last heights, whichever are fewer. */
  #heightsBelow(nextHeight: Height): Height[] {
    const passed = nextHeight - this.#nextHeight
    return passed <= this.#expiring.size
      ? Array.from({ length: passed }, (_, at) => this.#nextHeight + at)
      : [...this.#expiring.keys()].filter((height) => height < nextHeight).sort((a, b) => a - b)
  }

  #holds(holder: H, id: MessageId): boolean {
    const holders = this.#holders.get(id)
    return holders instanceof Set ? holders.has(holder) : holders === holder
  }

  /** Returns false if the batch holds the message already. */
  #addHolder(id: MessageId, holder: H): boolean {
    const holders = this.#holders.get(id)
    if (holders === undefined) this.#holders.set(id, holder)
    else if (this.#holds(holder, id)) return false
    else if (holders instanceof Set) holders.add(holder)
    else this.#holders.set(id, new Set([holders, holder]))
    return true
  }

  #removeHolder(id: MessageId, holder: H): void {
    const holders = this.#holders.get(id)
    if (holders instanceof Set) holders.delete(holder)
    if (holders === holder || (holders instanceof Set && holders.size === 0)) this.#holders.delete(id)
  }
}
