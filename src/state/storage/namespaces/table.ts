// One table of the namespace index: a sequence of entries for each namespace, in the order of the blocks. New entries are
// buffered in memory and appended in bulk.
import { ByteWriter, decodeAll } from '../../../core/codec/index.ts'
import type { Height, SequencedMessage } from '../../../core/types/index.ts'
import { putChecksummed, stripChecksum } from '../checksummed.ts'
import { corrupted, unlessDamaged } from '../errors.ts'
import type { KeyRange, KeyValueEntry, KeyValueStore, WriteOperation } from '../key-value.ts'

/** The blocks that the stored entries describe. */
interface Coverage {
  /** Entries that end below this height have been deleted. */
  readonly from: Height
  readonly to: Height
}

/** What a table says about a block, and how it stores that. */
export interface Layout<Entry> {
  readonly coverageKey: Uint8Array
  /** The keys of all heads and older segments. */
  readonly range: KeyRange
  headKey(namespace: string): Uint8Array
  namespaceOf(key: Uint8Array): string
  forEachEntry(
    height: Height,
    messages: readonly SequencedMessage[],
    add: (namespace: string, entry: Entry) => void,
  ): void
  /** @param head the namespace's stored head. @throws StorageError `corrupted`. */
  append(
    namespace: string,
    head: KeyValueEntry | undefined,
    entries: readonly Entry[],
  ): Iterable<WriteOperation>
  /** @throws StorageError `corrupted`. */
  entriesOf(segment: KeyValueEntry): readonly Entry[]
}

/** The state of a table at the start of a query. Entries move from memory to the head to older segments, and a query
 *  reads in the same order, so it may see an entry twice but never misses one. */
export interface TableView<Entry> {
  readonly store: Pick<KeyValueStore, 'get' | 'iterate'>
  readonly recent: ReadonlyMap<string, readonly Entry[]>
  /** The blocks that it covers. */
  readonly firstHeight: Height
  readonly height: Height
}

/** Stored entries that one step of a deletion examines. */
const sweptMax = 1_000
/** Each append rewrites the head, so it is kept small. */
const headEntriesMax = 8
const segmentEntriesMax = 256
const what = 'namespace index'

export class Table<Entry extends { readonly height: Height }> {
  readonly #store: KeyValueStore
  readonly #layout: Layout<Entry>
  /** Undefined while the stored entries cannot be trusted. */
  #stored: Coverage | undefined
  #height: Height
  /** Entries above the stored coverage. A flush replaces the map, so a query that holds the old one misses nothing. */
  #recent = new Map<string, Entry[]>()
  #unflushed = { entries: 0, messages: 0 }
  /** A deletion in progress: it removes entries that end below a height, and resumes at a key. */
  #sweep: { readonly below: Height; readonly gte: Uint8Array } | undefined

  /** @param tipHeight stored entries that claim to cover more are not trusted. */
  constructor(store: KeyValueStore, layout: Layout<Entry>, tipHeight: Height) {
    this.#store = store
    this.#layout = layout
    const stored = unlessDamaged(() => readCoverage(store, layout.coverageKey))
    this.#stored = stored !== undefined && stored.to <= tipHeight ? stored : undefined
    this.#height = this.#stored?.to ?? 0
  }

  get stored(): Coverage | undefined {
    return this.#stored
  }

  /** The last block that queries cover. */
  get height(): Height {
    return this.#height
  }

  get unflushed(): { readonly entries: number; readonly messages: number; readonly blocks: number } {
    return { ...this.#unflushed, blocks: this.#height - (this.#stored?.to ?? 0) }
  }

  view(firstHeight: Height): TableView<Entry> {
    return { store: this.#store, recent: this.#recent, firstHeight, height: this.#height }
  }

  /** Ignores any block but the next one. */
  add(height: Height, messages: readonly SequencedMessage[]): void {
    if (this.#stored === undefined || height !== this.#height + 1) return
    this.#layout.forEachEntry(height, messages, (namespace, entry) => {
      const entries = this.#recent.get(namespace)
      if (entries === undefined) this.#recent.set(namespace, [entry])
      else entries.push(entry)
      this.#unflushed.entries += 1
    })
    this.#unflushed.messages += messages.length
    this.#height = height
  }

  /** Skips the blocks that were pruned before they could be added. */
  skipTo(firstHeight: Height): void {
    this.#height = Math.max(this.#height, firstHeight - 1)
  }

  /** Writes the buffered entries atomically. @throws StorageError `corrupted`. */
  async flush(): Promise<void> {
    if (this.#stored === undefined || this.#stored.to === this.#height) return
    const layout = this.#layout
    const coverage = { from: this.#stored.from, to: this.#height }
    const { entries, messages } = this.#unflushed
    const added = [...this.#recent].map(([name, own]) => ({ name, key: layout.headKey(name), own: [...own] }))
    const heads = await this.#store.getMany(added.map(({ key }) => key))
    function* operations(): Generator<WriteOperation, void> {
      for (const [at, { name, key, own }] of added.entries()) {
        const head = heads[at]
        yield* layout.append(name, head && [key, head], own)
      }
      yield putCoverage(coverage, layout.coverageKey)
    }
    await this.#store.write(operations(), { sync: true })
    // Blocks may have been added during the write.
    const later = new Map<string, Entry[]>()
    for (const [name, own] of this.#recent) {
      const left = own.filter(({ height }) => height > coverage.to)
      if (left.length > 0) later.set(name, left)
    }
    this.#recent = later
    this.#unflushed = {
      entries: this.#unflushed.entries - entries,
      messages: this.#unflushed.messages - messages,
    }
    this.#stored = coverage
  }

  /** One step of deleting untrusted entries. The last one starts an empty table. */
  async clear(firstHeight: Height): Promise<void> {
    if (!(await this.#sweepOn(Number.POSITIVE_INFINITY, () => true))) return
    await this.#cover({ from: firstHeight, to: firstHeight - 1 })
    this.#height = firstHeight - 1
  }

  /** One step of deleting the entries of pruned blocks. @throws StorageError `corrupted`. */
  async prune(firstHeight: Height): Promise<void> {
    const from = this.#sweep?.below ?? firstHeight
    const isDone = await this.#sweepOn(from, (segment) =>
      this.#layout.entriesOf(segment).every(({ height }) => height < from),
    )
    if (isDone && this.#stored !== undefined) await this.#cover({ from, to: this.#stored.to })
  }

  /** Stops trusting the stored entries. */
  reset(): void {
    this.#stored = undefined
    this.#sweep = undefined
    this.#height = 0
    this.#recent = new Map()
    this.#unflushed = { entries: 0, messages: 0 }
  }

  async #cover(coverage: Coverage): Promise<void> {
    await this.#store.write([putCoverage(coverage, this.#layout.coverageKey)], { sync: true })
    this.#stored = coverage
  }

  /** Continues a deletion. @returns whether it is complete. */
  async #sweepOn(below: Height, isGone: (entry: KeyValueEntry) => boolean): Promise<boolean> {
    const { range, coverageKey } = this.#layout
    const rest = { ...range, gte: this.#sweep?.gte ?? range.gte, limit: sweptMax }
    const entries = await Array.fromAsync(this.#store.iterate(rest))
    const gone = entries.filter(isGone).map(([key]) => key)
    if (gone.length > 0)
      await deleteKeys(this.#store, this.#stored === undefined ? [coverageKey, ...gone] : gone)
    const last = entries[sweptMax - 1]
    this.#sweep = last && { below, gte: Uint8Array.of(...last[0], 0) }
    return last === undefined
  }
}

/** If a head has grown too long, all entries but the last move to separate segments. */
export function splitHead<Entry>(entries: readonly Entry[]): { older: Entry[][]; kept: Entry[] } {
  const moved = entries.length > headEntriesMax ? entries.length - 1 : 0
  const older: Entry[][] = []
  for (let at = 0; at < moved; at += segmentEntriesMax)
    older.push(entries.slice(at, Math.min(at + segmentEntriesMax, moved)))
  return { older, kept: entries.slice(moved) }
}

function putCoverage({ from, to }: Coverage, coverageKey: Uint8Array): WriteOperation {
  return putChecksummed(coverageKey, new ByteWriter(16).u64(from).u64(to).finish())
}

/** Undefined if there is no such table. @throws StorageError `corrupted`. */
export function readCoverage(
  store: Pick<KeyValueStore, 'get'>,
  coverageKey: Uint8Array,
): Coverage | undefined {
  const checksummed = store.get(coverageKey)
  if (checksummed === undefined) return undefined
  const bytes = stripChecksum(what, coverageKey, checksummed)
  const decoded = decodeAll(bytes, (reader) => ({ from: reader.u64(), to: reader.u64() }))
  if (!decoded.ok) throw corrupted(what, decoded.reason)
  return decoded.value
}

export function deleteKeys(store: KeyValueStore, keys: readonly Uint8Array[]): Promise<void> {
  return store.write(
    keys.map((key): WriteOperation => ({ type: 'del', key })),
    { sync: true },
  )
}
