// Bounded log of refusals, for `GET /v1/messages/{id}`. A refusal records why a message can never be included in the
// chain. The oldest entries are evicted, because anyone can cause refusals.
import type { MessageId } from '../../core/types/index.ts'
import { putChecksummed, stripChecksum } from './checksummed.ts'
import type { KeyValueStore, WriteOperation } from './key-value.ts'
import { allOf, numberOfKey, refusalKey, refusalOrderKey } from './keys.ts'
import {
  decodeHash,
  decodeRefusal,
  encodeHash,
  encodeRefusal,
  type NumberedRefusal,
  type Refusal,
} from './records.ts'

/** Refusals to retain, at about 250 bytes each: 5 MB in all. */
export const defaultRefusalsMax = 20_000

export class RefusalLog {
  readonly #store: KeyValueStore
  readonly #max: number
  /** Numbers of the oldest retained refusal and of the next one. There are no gaps in between. */
  #oldest: number
  #next: number

  private constructor(store: KeyValueStore, max: number, oldest: number, next: number) {
    this.#store = store
    this.#max = max
    this.#oldest = oldest
    this.#next = next
  }

  static async open(store: KeyValueStore, max: number): Promise<RefusalLog> {
    const first = await numberAtEnd(store, false)
    const last = await numberAtEnd(store, true)
    return new RefusalLog(store, max, first ?? 0, last === undefined ? 0 : last + 1)
  }

  get(id: MessageId): Refusal | undefined {
    const numbered = readRefusal(this.#store, id)
    if (numbered === undefined) return undefined
    const { messageId, state, height, reason } = numbered
    return { messageId, state, height, reason }
  }

  /** Operations that add refusals and delete the oldest. Call `added` once the write is on disk. */
  operationsFor(refusals: readonly Refusal[]): WriteOperation[] {
    // Refusals beyond the limit would be evicted in the same write.
    const kept = refusals.slice(-this.#max)
    const operations: WriteOperation[] = []
    for (let number = this.#oldest; number < this.#oldestAfter(kept.length); number += 1) {
      operations.push(...this.#forget(number))
    }
    for (const [at, refusal] of kept.entries()) {
      const number = this.#next + at
      const { messageId } = refusal
      operations.push(putChecksummed(refusalOrderKey(number), encodeHash(messageId)))
      operations.push(putChecksummed(refusalKey(messageId), encodeRefusal(refusal, number)))
    }
    return operations
  }

  added(refusals: readonly Refusal[]): void {
    const count = Math.min(refusals.length, this.#max)
    this.#oldest = this.#oldestAfter(count)
    this.#next += count
  }

  #oldestAfter(added: number): number {
    return Math.max(this.#oldest, this.#next + added - this.#max)
  }

  /** Operations that evict a refusal. If the message was refused again later, only the `refusalOrder` entry is
   *  deleted. */
  #forget(number: number): WriteOperation[] {
    const id = readRefusalOrder(this.#store, number)
    if (id === undefined) return []
    const isLatest = readRefusal(this.#store, id)?.number === number
    const operations: WriteOperation[] = [{ type: 'del', key: refusalOrderKey(number) }]
    if (isLatest) operations.push({ type: 'del', key: refusalKey(id) })
    return operations
  }
}

/** Message id of refusal `number`; undefined if it is not retained. @throws StorageError `corrupted`. */
export function readRefusalOrder(store: KeyValueStore, number: number): MessageId | undefined {
  const key = refusalOrderKey(number)
  const checksummed = store.get(key)
  if (checksummed === undefined) return undefined
  return decodeHash<MessageId>(stripChecksum('refusal order', key, checksummed), 'refusal order')
}

/** A message's latest refusal and its number; undefined if it is not retained. @throws StorageError `corrupted`. */
export function readRefusal(store: KeyValueStore, id: MessageId): NumberedRefusal | undefined {
  const key = refusalKey(id)
  const checksummed = store.get(key)
  return checksummed === undefined ? undefined : decodeRefusal(id, stripChecksum('refusal', key, checksummed))
}

async function numberAtEnd(store: KeyValueStore, reverse: boolean): Promise<number | undefined> {
  for await (const [key] of store.iterate({ ...allOf('refusalOrder'), reverse, limit: 1 })) {
    return numberOfKey(key)
  }
  return undefined
}
