// Merges runs into one of the next level, a few pages with each write. Its progress is not stored: after a restart the
// same inputs give the same pages under the same keys.
import { type Entries, entryBytes, prefixAt, viewOf } from './entries.ts'
import type { Segment } from './manifest.ts'
import { entryPageCount, RunWriter, runOf } from './run.ts'

/** Runs of one level that become one of the next. */
const fanIn = 8
/** Runs of this level have 8 million entries and are not merged. That bounds what pruning has to keep and the size of a
 *  filter. A hundred million messages are in at most 30 runs. */
const topLevel = 3

/** Groups of runs that are due to be merged, the lowest level first: the oldest runs of each level that has enough. */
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

/** The next entry of an input. */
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
