// A store that forgets everything with the process. Deterministic: nothing in it depends
// on time, and a write takes effect in the call. A simulated crash is a new `ChainStore` over the same `MemoryStore`.
import {
  type KeyRange,
  type KeyValueEntry,
  type KeyValueStore,
  type PageLog,
  type PageRange,
  StorageError,
  type WriteOperation,
} from '../../src/state/storage/index.ts'
import { assertNext } from '../../src/state/storage/pages/page-log.ts'
import { nextPageId, type PagePiece, pagesOf, type StoredPage } from '../../src/core/trie/ports.ts'

export class MemoryStore implements KeyValueStore {
  readonly pages = new MemoryPageLog()
  /** Keys as one character a byte: strings compare like the bytes, and serve as keys of a Map. */
  readonly #values = new Map<string, Uint8Array>()
  /** Ascending; undefined after a key came or went, until the next iteration asks for it. */
  #sortedKeys: string[] | undefined
  #closed = false

  get(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen()
    return this.#values.get(textOf(key))
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return keys.map((key) => this.get(key))
  }

  async write(operations: Iterable<WriteOperation>): Promise<void> {
    this.#assertOpen()
    // All of them first: what makes them may fail.
    for (const operation of [...operations]) {
      const key = textOf(operation.key)
      if (operation.type === 'del') {
        if (this.#values.delete(key)) this.#sortedKeys = undefined
        continue
      }
      if (!this.#values.has(key)) this.#sortedKeys = undefined
      // A copy: the value may be a view of something large.
      this.#values.set(key, new Uint8Array(operation.value))
    }
  }

  async *iterate({ gte, lt, reverse = false, limit }: KeyRange): AsyncGenerator<KeyValueEntry> {
    this.#assertOpen()
    this.#sortedKeys ??= [...this.#values.keys()].sort()
    const keys = this.#sortedKeys
    const start = firstNotBelow(keys, textOf(gte))
    const range = keys.slice(start, Math.max(start, firstNotBelow(keys, textOf(lt))))
    if (reverse) range.reverse()

    const entries: KeyValueEntry[] = []
    for (const key of limit === undefined ? range : range.slice(0, limit)) {
      const value = this.#values.get(key)
      if (value !== undefined) entries.push([bytesOf(key), value])
    }
    yield* entries
  }

  async close(): Promise<void> {
    this.#closed = true
  }

  #assertOpen(): void {
    if (this.#closed) throw new StorageError('closed', 'the store is closed')
  }
}

/** Pages of such a store. */
export class MemoryPageLog implements PageLog {
  /** Ascending: a map remembers the order in which they came. */
  readonly #pages = new Map<number, Uint8Array>()
  #next: number | undefined

  get(id: number): Uint8Array | undefined {
    return this.#pages.get(id)
  }

  all(): StoredPage[] {
    return Array.from(this.#pages, ([id, bytes]) => ({ id, bytes }))
  }

  from(id: number): readonly StoredPage[] {
    const bytes = this.#pages.get(id)
    return bytes === undefined ? [] : [{ id, bytes }]
  }

  async append(piece: PagePiece): Promise<void> {
    if (piece.bytes.length === 0) return
    assertNext(piece, this.#next)
    for (const { id, bytes } of pagesOf(piece)) this.#pages.set(id, new Uint8Array(bytes))
    this.#next = piece.firstId + piece.bytes.length
  }

  async sync(): Promise<void> {}

  async release(first: number): Promise<void> {
    for (const id of this.#pages.keys()) {
      if (id >= first) return
      this.#pages.delete(id)
    }
  }

  async cut({ first, next }: PageRange): Promise<boolean> {
    let end = first
    for (const [id, bytes] of this.#pages) {
      if (id >= next) this.#pages.delete(id)
      else if (id === end) end = nextPageId({ id, bytes })
    }
    const isWhole = end === next
    if (!isWhole) this.#pages.clear()
    this.#next = this.#pages.size === 0 ? undefined : next
    return isWhole
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}

function firstNotBelow(keys: readonly string[], wanted: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((keys[middle] ?? '') < wanted) low = middle + 1
    else high = middle
  }
  return low
}
