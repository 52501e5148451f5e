// Incremental compaction of the message index: merges runs into one run of the next level, a few pages per write.
// Progress is not persisted: after a restart, the same inputs produce the same pages under the same keys.
import { type Entries, entryBytes, prefixAt, viewOf } from './entries.ts'
import type { Segment } from './manifest.ts'
import { entryPageCount, RunWriter, runOf } from './run.ts'

/** Number of runs that are merged into one run of the next level. */
const fanIn = 8
/** Runs at this level have 8 million entries and are never merged, which bounds the filter size and what pruning must
 *  retain. A hundred million messages need at most 30 runs. */
const topLevel = 3

/** Groups of runs that are due for merging, lowest level first: the oldest runs of each level that has enough. */
export function dueMerges(runs: readonly Segment[]): Segment[][] {
  const levels = Array.from({ length: topLevel - 1 }, (_, at) => runs.filter(({ level }) => level === at + 1))
  return levels.filter(({ length }) => length >= fanIn).map((inputs) => inputs.slice(0, fanIn))
}

type ReadPage = (segment: Segment, page: number) => Entries

export class Merge {
  readonly inputs: readonly Segment[]
  readonly writer: RunWriter
  readonly #cursors: readonly Cursor[]

  constructor(inputs: readonly Segment[], read: ReadPage) {
    this.inputs = inputs
    this.writer = new RunWriter(runOf(inputs))
    this.#cursors = inputs.map((segment) => new Cursor(segment, read))
  }

  /** Moves up to this many entries to the writer. */
  advance(entryCount: number): void {
    for (let left = entryCount; left > 0 && !this.writer.isComplete; left -= 1) {
      const lowest = this.#cursors.reduce(lower)
      this.writer.add(lowest.entries, lowest.at)
      lowest.advance()
    }
  }
}

function lower(a: Cursor, b: Cursor): Cursor {
  return b.prefix < a.prefix ? b : a
}

/** Read position in an input run. */
class Cursor {
  entries: Entries = viewOf(new Uint8Array())
  at = 0
  /** Infinity after the last entry. */
  prefix = 0
  readonly #segment: Segment
  readonly #read: ReadPage
  #nextPage = 0

  constructor(segment: Segment, read: ReadPage) {
    this.#segment = segment
    this.#read = read
    this.advance()
  }

  advance(): void {
    this.at += entryBytes
    if (this.at >= this.entries.byteLength && this.#nextPage < entryPageCount(this.#segment)) {
      this.entries = this.#read(this.#segment, this.#nextPage)
      this.#nextPage += 1
      this.at = 0
    }
    this.prefix =
      this.at < this.entries.byteLength ? prefixAt(this.entries, this.at) : Number.POSITIVE_INFINITY
  }
}
