// A bounded log of the submissions that nodes have acknowledged, in that order, for resending after a failover.
import type { MessageId } from '../../types/index.ts'
import type { Reply } from '../core/exchange.ts'
import type { Copies } from './copies.ts'

/** The log's memory limit. The oldest entries are evicted first. */
const logBytesMax = 32 * 1024 * 1024
const bytesPerId = 96
const bytesPerEntry = 512
/** Maximum number of namespaces whose last evicted message is tracked, and of evicted entries that statuses still lower. */
const evictedMax = 10_000

export interface Entry {
  /** Position in the log. */
  readonly at: number
  /** The messages as a JSON array. */
  readonly json: string
  readonly isGroup: boolean
  readonly ids: readonly MessageId[]
  /** The namespace of each message. */
  readonly namespaces: readonly (string | undefined)[]
  readonly copies: Copies
  /** The addresses that have refused it as too old. */
  readonly refusers: Set<string>
  /** The nodes that acknowledged it, initially or when it was resent as overdue. */
  readonly holders: Pick<Reply, 'node' | 'nodeId'>[]
}

/** Why a message needs no more resends. Unless it is settled, the client has reported its id to the application. */
type CloseReason = 'settled' | 'refused' | 'too-old'

export class SentLog {
  readonly #entries = new Map<number, Entry>()
  readonly #evicted = new Map<string | undefined, MessageId>()
  /** Those of `#evicted` that were neither seen to be settled nor reported. */
  readonly #unchecked = new Set<MessageId>()
  /** A call that waits for an evicted entry may still resend it. */
  readonly #evictedCopies: Copies[] = []
  readonly #closed = new Map<MessageId, CloseReason>()
  #start = 0
  #end = 0
  #sizeBytes = 0
  /** No entry's `since` is higher, so most statuses need no pass over the log. */
  #highestSince = 0

  /** A position at or before the oldest entry. */
  get start(): number {
    return this.#start
  }

  /** Position of the next entry. */
  get end(): number {
    return this.#end
  }

  /** The last evicted message of each namespace. Unless it is a repeat, those before it are final first. */
  get evicted(): readonly MessageId[] {
    return [...this.#evicted.values()]
  }

  /** Returns those of these evicted messages that were neither seen to be settled nor returned before. */
  takeUnchecked(ids: readonly MessageId[]): MessageId[] {
    return ids.filter((id) => this.#unchecked.delete(id))
  }

  get(at: number): Entry | undefined {
    return this.#entries.get(at)
  }

  /** The entries from a position on. */
  from(start: number): Entry[] {
    return [...this.#entries.values()].filter(({ at }) => at >= start)
  }

  /** The newest entry with this message. */
  find(id: string): Entry | undefined {
    return [...this.#entries.values()].findLast(({ ids }) => ids.includes(id as MessageId))
  }

  add(fields: Omit<Entry, 'at'>): Entry {
    const entry = { ...fields, at: this.#end++ }
    this.#entries.set(entry.at, entry)
    this.#sizeBytes += sizeOf(entry)
    this.#highestSince = Math.max(this.#highestSince, entry.copies.oldest.height)
    if (this.#closed.size > 0) this.#reopen(entry)
    while (this.#start < entry.at && (this.#sizeBytes > logBytesMax || !this.#entries.has(this.#start))) {
      const oldest = this.#entries.get(this.#start++)
      if (oldest !== undefined) this.#evict(oldest)
    }
    return entry
  }

  /** Lowers the `since` of every entry to the next height that a node's status has stated. */
  noteStatus(height: number): void {
    if (height >= this.#highestSince) return
    this.#highestSince = height
    for (const { copies } of this.#entries.values()) copies.noteStatus(height)
    for (const copies of this.#evictedCopies) copies.noteStatus(height)
  }

  /** Call once none of the entry's messages is pending. */
  delete(entry: Entry): void {
    if (this.#entries.delete(entry.at)) this.#sizeBytes -= sizeOf(entry)
  }

  /** Whether a message may still need a resend. */
  isOpen(id: MessageId): boolean {
    return !this.#closed.has(id)
  }

  closeReasonOf(id: MessageId): CloseReason | undefined {
    return this.#closed.get(id)
  }

  /** Call when a message is settled, or has been reported to the application. */
  close(id: MessageId, reason: CloseReason = 'settled'): void {
    this.#unchecked.delete(id)
    if (this.#closed.set(id, reason).size <= (2 * this.#sizeBytes) / bytesPerId) return
    const logged = new Set(this.from(0).flatMap(({ ids }) => ids))
    for (const each of this.#closed.keys()) if (!logged.has(each)) this.#closed.delete(each)
  }

  /** The application has sent closed messages again, as it may after a rollback. Their older entries are then resent again
   *  too, so those must account for the new copies. */
  #reopen({ ids, copies }: Entry): void {
    const reopened = new Set(ids.filter((id) => this.#closed.delete(id)))
    if (reopened.size === 0) return
    for (const older of this.#entries.values())
      if (older.ids.some((id) => reopened.has(id))) older.copies.add(copies.oldest)
  }

  #evict(entry: Entry): void {
    this.delete(entry)
    // Copies that no status reaches any more must assume the lowest.
    if (this.#evictedCopies.push(entry.copies) > evictedMax) this.#evictedCopies.shift()?.noteStatus(1)
    for (const [namespace, at] of new Map(entry.namespaces.map((each, index) => [each, index]))) {
      const id = entry.ids[at]
      this.#forget(namespace)
      if (id === undefined) continue
      this.#evicted.set(namespace, id)
      if (this.isOpen(id)) this.#unchecked.add(id)
    }
    for (const namespace of this.#evicted.keys()) {
      if (this.#evicted.size <= evictedMax) break
      this.#forget(namespace)
    }
  }

  #forget(namespace: string | undefined): void {
    const id = this.#evicted.get(namespace)
    if (id !== undefined) this.#unchecked.delete(id)
    this.#evicted.delete(namespace)
  }
}

function sizeOf({ json, ids }: Entry): number {
  return json.length + ids.length * bytesPerId + bytesPerEntry
}
