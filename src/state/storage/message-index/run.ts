// A sorted run of the message index: pages of entries in the order of their ids, and a last page with the run's summary.
// The summary stays in memory:
//
// prefix of each page's first id · Bloom filter (filter.ts)
import { hashOrder } from '../../../util/hash-order.ts'
import type { WriteOperation } from '../key-value.ts'
import { bytesOf, countOf, type Entries, entryBytes, prefixAt, prefixBytes, viewOf } from './entries.ts'
import { addToFilter, filterBytes } from './filter.ts'
import { pageKey, type Segment } from './manifest.ts'

/** A lookup that passes the filter reads 5 KiB. */
export const pageEntries = 128

/** Describes the run that results from merging these segments (oldest first), one level above them. */
export function runOf(inputs: readonly Segment[]): Segment {
  const { level = 0, number = 0 } = inputs[0] ?? {}
  const entryCount = inputs.reduce((sum, input) => sum + input.entryCount, 0)
  const lastHeight = Math.max(...inputs.map((input) => input.lastHeight))
  const pageCount = Math.ceil(entryCount / pageEntries) + 1
  return { level: level + 1, number, pageCount, entryCount, lastHeight }
}

/** Number of a segment's pages that hold entries. In a run it is also the number of the summary's page. */
export function entryPageCount({ level, pageCount }: Segment): number {
  return level === 0 ? pageCount : pageCount - 1
}

export class Run {
  readonly segment: Segment
  readonly summary: Uint8Array
  readonly filter: Uint8Array
  readonly #prefixes: Entries

  /** @param summary by default an empty one, for a `RunWriter` to fill. */
  constructor(segment: Segment, summary?: Uint8Array) {
    const prefixesBytes = entryPageCount(segment) * prefixBytes
    this.segment = segment
    this.summary = summary ?? new Uint8Array(prefixesBytes + filterBytes(segment.entryCount))
    this.filter = this.summary.subarray(prefixesBytes)
    this.#prefixes = viewOf(this.summary.subarray(0, prefixesBytes))
  }

  /** Pages that may contain ids with this prefix: almost always one. */
  pagesWith(prefix: number): number[] {
    const firstOf = (page: number) => prefixAt(this.#prefixes, page * prefixBytes)
    const pageCount = entryPageCount(this.segment)
    let [low, high] = [0, pageCount]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (firstOf(middle) < prefix) low = middle + 1
      else high = middle
    }
    const pages = low === 0 ? [] : [low - 1]
    for (let page = low; page < pageCount && firstOf(page) === prefix; page += 1) pages.push(page)
    return pages
  }
}

export class RunWriter {
  readonly run: Run
  #operations: WriteOperation[] = []
  #page: Entries = viewOf(new Uint8Array())
  #count = 0

  constructor(segment: Segment) {
    this.run = new Run(segment)
  }

  get isComplete(): boolean {
    return this.#count === this.run.segment.entryCount
  }

  /** Appends an entry. Prefixes must be non-decreasing. */
  add(entries: Entries, at: number): void {
    const { segment, summary, filter } = this.run
    const number = Math.floor(this.#count / pageEntries)
    const start = (this.#count % pageEntries) * entryBytes
    if (start === 0) {
      const length = Math.min(pageEntries, segment.entryCount - this.#count)
      this.#page = viewOf(new Uint8Array(length * entryBytes))
      summary.set(bytesOf(entries).subarray(at, at + prefixBytes), number * prefixBytes)
    }
    const page = this.#page
    for (let word = 0; word < entryBytes; word += 4) page.setInt32(start + word, entries.getInt32(at + word))
    addToFilter(filter, entries, at)
    this.#count += 1
    if (start + entryBytes < page.byteLength) return
    this.#operations.push({ type: 'put', key: pageKey(segment, number), value: bytesOf(page) })
    if (this.isComplete)
      this.#operations.push({ type: 'put', key: pageKey(segment, number + 1), value: summary })
  }

  /** Returns and clears the writes for the pages completed since the last call. */
  takeOperations(): WriteOperation[] {
    return this.#operations.splice(0)
  }
}

/** The entries' byte offsets, in the order of their prefixes. */
export function sortedOffsets(entries: Entries): Uint32Array {
  const order = hashOrder(
    countOf(entries),
    (at) => entries.getUint32(at * entryBytes),
    (a, b) => prefixAt(entries, a * entryBytes) - prefixAt(entries, b * entryBytes),
  )
  return order.map((at) => at * entryBytes)
}

/** Sorts the entries of a full log into a run. */
export function sortLog(log: Segment, entries: Entries): RunWriter {
  const writer = new RunWriter(runOf([log]))
  for (const at of sortedOffsets(entries)) writer.add(entries, at)
  return writer
}
