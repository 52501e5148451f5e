// Maps message ids to positions in the chain. Ids are uniformly distributed, so as LevelDB keys they would be
// compacted over and over. Instead this is a small log-structured merge (LSM) tree whose pages are ordinary values in
// the store:
//
// - New entries are appended to a log, mirrored by an in-memory hash table (log-table.ts).
// - A full log is sorted into a run (run.ts), and runs are merged (merge.ts), so that a lookup checks few filters.
//
// A damaged page is rebuilt from the blocks (repair.ts), while the lookups that need it wait.
//
// There is no background task. Each change, its share of merging and deletion, and the new manifest are part of the
// caller's atomic write, so the index is consistent with the chain after any crash.
import { packIds } from '../../../core/crypto/native/index.ts'
import type { Height, MessageId } from '../../../core/types/index.ts'
import { type Scan, wholeScan } from '../../../util/progress.ts'
import { type CheckedStore, checked } from '../checked-store.ts'
import { corrupted, isDamage, unlessDamaged } from '../errors.ts'
import { describeKey } from '../key-names.ts'
import type { KeyValueStore, WriteOperation } from '../key-value.ts'
import { allOf, metaKeys } from '../keys.ts'
import type { MessagePosition } from '../records.ts'
import {
  bytesOf,
  countOf,
  type Entries,
  entryBytes,
  heightAt,
  idBytes,
  isSameId,
  joinEntries,
  positionAt,
  prefixAt,
  viewOf,
} from './entries.ts'
import { mayHave } from './filter.ts'
import { LogTable } from './log-table.ts'
import {
  decodeManifest,
  emptyLog,
  encodeManifest,
  isPageOf,
  type Manifest,
  pageKey,
  type Segment,
} from './manifest.ts'
import { dueMerges, Merge } from './merge.ts'
import { type IndexSource, restoreSegment } from './repair.ts'
import { entryPageCount, Run, runOf, sortLog } from './run.ts'

/** Number of entries at which the log is full, including the write that reaches it. The log is read at startup. */
export const defaultPartMessages = 2 ** 17

/** Entries merged per new entry. Each entry is merged twice on its way to the top level, so at this rate merging keeps
 *  up while running at most half the time. */
const mergedPerEntry = 4
/** Minimum work per write, so that even with small blocks a merge finishes within a few thousand blocks. */
const mergedMin = 1_024
const deletedMin = 64
/** Pages that pruning deletes in one write. */
const deletedByPruning = 2_000
/** Pages per read, so that other tasks can run in between. */
const readPagesMax = 64

/** Writes the operations atomically, together with any of the caller's own. */
type Write = (operations: readonly WriteOperation[]) => Promise<void>

/** A change that takes effect when it is written. */
interface Change {
  readonly operations: WriteOperation[]
  log: Segment
  runs: readonly Run[]
  garbage: readonly Segment[]
  merge: Merge | undefined
}

/** A page to read, and the offsets of the ids that it may contain. */
interface Candidate {
  readonly run: Run
  readonly key: Uint8Array
  readonly idsAt: number[]
}

export class MessageIndex {
  readonly #store: CheckedStore
  readonly #partMessages: number
  readonly #source: IndexSource | undefined
  readonly #table = new LogTable()
  #log: Segment
  #runs: readonly Run[] = []
  #garbage: readonly Segment[]
  #merge: Merge | undefined
  /** The change being written. Changes are serialized, because each builds on the previous one. */
  #changing: Promise<unknown> | undefined
  /** Runs whose repair is being written, or was. It may move entries to other pages than their summary says. */
  readonly #rewritten = new WeakMap<Run, Promise<void>>()

  private constructor(
    store: CheckedStore,
    { log, garbage }: Manifest,
    partMessages: number,
    source?: IndexSource,
  ) {
    this.#store = store
    this.#partMessages = partMessages
    this.#source = source
    this.#log = log
    this.#garbage = garbage
  }

  /** Reads the log and the summaries of the runs. @throws StorageError `corrupted`.
   *  @param source without one, damage is not repaired. */
  static async open(
    store: KeyValueStore,
    partMessages = defaultPartMessages,
    source?: IndexSource,
  ): Promise<MessageIndex> {
    const manifest = await readManifest(checked(store))
    const index = new MessageIndex(checked(store), manifest, partMessages, source)
    index.#runs = manifest.runs.map((segment) => new Run(segment, new Uint8Array()))
    for (const segment of [...manifest.runs, manifest.log])
      await index.#load(segment).catch(async (error: unknown) => {
        if (!(await index.#repair(segment, error))) throw error
        await index.#load(segment)
      })
    return index
  }

  /** Reads the part of a segment that stays in memory. */
  async #load(segment: Segment): Promise<void> {
    if (segment.level === 0) {
      this.#table.clear()
      for await (const entries of this.#pagesOf(segment)) this.#table.add(entries)
      return
    }
    const loaded = new Run(segment, bytesOf(this.#readPage(segment, entryPageCount(segment))))
    this.#runs = this.#runs.map((run) => (run.segment === segment ? loaded : run))
  }

  /** Adds entries. If `write` fails, the index is unchanged. */
  add(entries: Entries, write: Write): Promise<void> {
    const count = countOf(entries)
    if (count === 0) return write([])
    return this.#inTurn(async () => {
      const change = this.#beginChange()
      // Merge first, because it reads the runs and deletes the pages that earlier writes left.
      this.#advanceMerge(change, Math.max(mergedMin, mergedPerEntry * count))
      this.#append(change, entries)
      await this.#commit(change, deletedMin + Math.ceil(count / 8), write)
      if (change.log.entryCount === 0) this.#table.clear()
      else this.#table.add(entries)
      this.#apply(change)
    })
  }

  /** Deletes the oldest runs whose entries are all below a height. @yields after each write. */
  async *prune(height: Height): AsyncGenerator<void, void> {
    const isPruned = (run: Run | undefined) => run !== undefined && run.segment.lastHeight < height
    while (isPruned(this.#runs[0]) || this.#garbage.length > 0) {
      await this.#inTurn(async () => {
        const change = this.#beginChange()
        if (isPruned(change.runs[0])) dropOldest(change)
        await this.#commit(change, deletedByPruning, (operations) =>
          this.#store.write(operations, { sync: true }),
        )
        this.#apply(change)
      })
      yield
    }
  }

  /** Finds each message's latest position up to a height; undefined if it has none.
   *  @param options.repairs false for a caller that a repair of the index might be waiting for.
   *  @param options.from older positions do not count, so the runs that have only those are not read. */
  async find(
    ids: readonly MessageId[],
    upTo: Height = Number.MAX_SAFE_INTEGER,
    { repairs = true, from = 0 } = {},
  ): Promise<(MessagePosition | undefined)[]> {
    const wanted = viewOf(packIds(ids))
    const positions: (MessagePosition | undefined)[] = ids.map(() => undefined)
    const onFound = (idAt: number, entries: Entries, at: number) => {
      const height = heightAt(entries, at)
      if (height >= from && height <= upTo && height > (positions[idAt / idBytes]?.height ?? -1))
        positions[idAt / idBytes] = positionAt(entries, at)
    }
    this.#table.findAll(wanted, onFound)
    const candidates = this.#runs.flatMap((run) =>
      run.segment.lastHeight < from ? [] : candidatesIn(run, wanted),
    )
    do {
      const some = candidates.splice(-readPagesMax)
      const pages = await this.#store.getMany(some.map(({ key }) => key)).catch((error: unknown) => {
        if (!isDamage(error)) throw error
        return some.map(({ key }) => unlessDamaged(() => this.#store.get(key)))
      })
      for (const [position, { run, key, idsAt }] of some.entries()) {
        const page = pages[position]
        const rewriting = this.#rewritten.get(run)
        if (rewriting !== undefined) return rewriting.then(() => this.find(ids, upTo, { repairs, from }))
        // A concurrent merge or pruning deleted the page, so search again. Pages are deleted only by writes after the
        // one that retires their run, so by then the run is no longer in `#runs`.
        if (page === undefined && !this.#runs.includes(run)) return this.find(ids, upTo, { repairs, from })
        if (page === undefined && repairs && (await this.#repair(run.segment, lostPage(key))))
          return this.find(ids, upTo, { from })
        searchPage(this.#ensure(key, page), { wanted, idsAt, onFound })
      }
    } while (candidates.length > 0)
    return positions
  }

  /** Reads every page, and repairs the damaged ones. Yields between steps, and resumes at the start of a segment. */
  async *scrub(scan: Scan = wholeScan): AsyncGenerator<void, void> {
    const segments = this.#segments
    // A merge may have put that segment into an earlier one.
    const first = segments.findLastIndex(({ number }) => number <= scan.from)
    const total = this.entryCount
    let done = 0
    for (const [at, segment] of segments.entries()) {
      scan.onStep(Math.max(scan.from, segment.number), done, total)
      done += segment.entryCount
      if (at < first) continue
      for (
        let page = 0;
        page < segment.pageCount && (await this.scrubPage(pageKey(segment, page)));
        page += 1
      )
        yield
    }
  }

  get entryCount(): number {
    return this.#segments.reduce((sum, { entryCount }) => sum + entryCount, 0)
  }

  /** Reads a page, and repairs its segment if it is damaged. @returns false if that failed, or the segment is retired. */
  async scrubPage(key: Uint8Array): Promise<boolean> {
    const segment = this.#segments.find((each) => isPageOf(each, key))
    if (segment === undefined) return false
    return unlessDamaged(() => this.#store.get(key)) !== undefined || this.#repair(segment, lostPage(key))
  }

  get #segments(): Segment[] {
    return [...segmentsOf(this.#runs), this.#log]
  }

  /** A segment as it is now, because a log grows; undefined if it was retired. */
  #current({ level, number }: Segment): Segment | undefined {
    return this.#segments.find((each) => each.level === level && each.number === number)
  }

  /** @returns whether the segment is intact or retired now. */
  async #repair(damaged: Segment, error: unknown): Promise<boolean> {
    const source = this.#source
    if (source === undefined || !isDamage(error)) return false
    const part = `segment ${damaged.number} of level ${damaged.level} of the message index`
    return source.repairs.run({ kind: 'message-index', part, reason: error.message }, async () => {
      const segment = this.#current(damaged)
      if (segment === undefined) return true
      const after = this.#segments[this.#segments.indexOf(segment) - 1]?.lastHeight ?? 0
      const operations = await restoreSegment({ store: this.#store, source, segment, after })
      let isRestored = true
      await this.#inTurn(async () => {
        if (this.#current(segment) === undefined) return
        isRestored = operations !== undefined
        if (operations === undefined) return source.onLost(error.message)
        await this.#rewrite(segment, operations)
      })
      return isRestored
    })
  }

  /** Writes a segment's repair. Lookups and the merge that have read some of its pages start over. */
  async #rewrite(segment: Segment, operations: readonly WriteOperation[]): Promise<void> {
    const written = this.#store.write(operations, { sync: true })
    const run = this.#runs.find((each) => each.segment === segment)
    if (run === undefined) return written
    if (this.#merge?.inputs.includes(segment)) this.#merge = undefined
    const rewriting = written.then(() => this.#load(segment))
    this.#rewritten.set(run, rewriting)
    return rewriting
  }

  /** All entries, page by page, in no particular order. The index must not change during iteration. */
  async *pages(): AsyncGenerator<Entries, void> {
    for (const { segment } of this.#runs) yield* this.#pagesOf(segment)
    yield* this.#pagesOf(this.#log)
  }

  async *#pagesOf(segment: Segment): AsyncGenerator<Entries, void> {
    const pageCount = entryPageCount(segment)
    for (let first = 0; first < pageCount; first += readPagesMax) {
      const length = Math.min(readPagesMax, pageCount - first)
      const keys = Array.from({ length }, (_, at) => pageKey(segment, first + at))
      const pages = await this.#store.getMany(keys)
      for (const [at, key] of keys.entries()) yield this.#ensure(key, pages[at])
    }
  }

  #readPage(segment: Segment, page: number): Entries {
    const key = pageKey(segment, page)
    return this.#ensure(key, this.#store.get(key))
  }

  /** A missing page must never be treated as a miss, or the node would sequence a message twice. */
  #ensure(key: Uint8Array, page: Uint8Array | undefined): Entries {
    if (page !== undefined) return viewOf(page)
    throw lostPage(key)
  }

  async #inTurn(action: () => Promise<void>): Promise<void> {
    while (this.#changing !== undefined) await this.#changing
    const running = action().finally(() => {
      this.#changing = undefined
    })
    // The caller gets the error.
    this.#changing = running.catch(() => undefined)
    await running
  }

  /** Moves the merge in progress into the change; `#apply` moves it back. If the write fails, the merge is thus dropped
   *  and later starts over. */
  #beginChange(): Change {
    const merge = this.#merge
    this.#merge = undefined
    return { operations: [], log: this.#log, runs: this.#runs, garbage: this.#garbage, merge }
  }

  #append(change: Change, entries: Entries): void {
    const { log } = change
    let { lastHeight } = log
    for (let at = 0; at < entries.byteLength; at += entryBytes)
      lastHeight = Math.max(lastHeight, heightAt(entries, at))
    const longer = { ...log, entryCount: log.entryCount + countOf(entries), lastHeight }
    if (longer.entryCount < this.#partMessages) {
      change.operations.push({ type: 'put', key: pageKey(log, log.pageCount), value: bytesOf(entries) })
      change.log = { ...longer, pageCount: log.pageCount + 1 }
      return
    }
    const writer = sortLog(longer, joinEntries([this.#table.entries, entries]))
    change.operations.push(...writer.takeOperations())
    change.runs = [...change.runs, writer.run]
    change.garbage = [...change.garbage, log]
    change.log = emptyLog(log.number + 1)
  }

  #advanceMerge(change: Change, entryCount: number): void {
    const [due] = change.merge === undefined ? dueMerges(segmentsOf(change.runs)) : []
    try {
      if (due !== undefined) change.merge = new Merge(due, (segment, page) => this.#readInput(segment, page))
      change.merge?.advance(entryCount)
    } catch (error) {
      if (this.#source === undefined || !isDamage(error)) throw error
      // The block is written without its share of the merge, which starts over.
      change.merge = undefined
    }
    if (change.merge === undefined) return
    const { inputs, writer } = change.merge
    change.operations.push(...writer.takeOperations())
    if (!writer.isComplete) return
    const first = change.runs.findIndex(({ segment }) => segment === inputs[0])
    change.runs = change.runs.toSpliced(first, inputs.length, writer.run)
    change.garbage = [...change.garbage, ...inputs]
    change.merge = undefined
  }

  #readInput(segment: Segment, page: number): Entries {
    try {
      return this.#readPage(segment, page)
    } catch (error) {
      // A failed write is reported by the store.
      this.#repair(segment, error).catch(() => undefined)
      throw error
    }
  }

  /** Writes the change, and deletes up to `deletedMax` pages of the segments that earlier changes retired. */
  #commit(change: Change, deletedMax: number, write: Write): Promise<void> {
    const { operations, log, runs } = change
    let left = deletedMax
    change.garbage = change.garbage.flatMap((segment) => {
      if (!this.#garbage.includes(segment)) return [segment]
      let { pageCount } = segment
      for (; pageCount > 0 && left > 0; left -= 1) {
        pageCount -= 1
        operations.push({ type: 'del', key: pageKey(segment, pageCount) })
      }
      return pageCount === 0 ? [] : [{ ...segment, pageCount }]
    })
    const manifest = encodeManifest({ log, runs: segmentsOf(runs), garbage: change.garbage })
    return write([...operations, { type: 'put', key: metaKeys.indexManifest, value: manifest }])
  }

  #apply({ log, runs, garbage, merge }: Change): void {
    this.#log = log
    this.#runs = runs
    this.#garbage = garbage
    this.#merge = merge
  }
}

/** A store's manifest, or an empty one if there is none. @throws StorageError `corrupted`. */
async function readManifest(store: CheckedStore): Promise<Manifest> {
  const stored = store.get(metaKeys.indexManifest)
  if (stored !== undefined) return decodeManifest(stored)
  for await (const _ of store.keys({ ...allOf('indexPage'), limit: 1 }))
    throw corrupted(describeKey(metaKeys.indexManifest), 'it is missing')
  return { log: emptyLog(0), runs: [], garbage: [] }
}

function lostPage(key: Uint8Array): Error {
  return corrupted(describeKey(key), 'it is missing or unreadable')
}

function segmentsOf(runs: readonly Run[]): Segment[] {
  return runs.map(({ segment }) => segment)
}

/** Retires the oldest run and any partial merge output from it, including output written before a restart. */
function dropOldest(change: Change): void {
  const segments = segmentsOf(change.runs)
  const merges = dueMerges(segments).filter(([first]) => first === segments[0])
  if (change.merge?.inputs[0] === segments[0]) change.merge = undefined
  change.garbage = [...change.garbage, ...segments.slice(0, 1), ...merges.map(runOf)]
  change.runs = change.runs.slice(1)
}

function candidatesIn(run: Run, wanted: Entries): Candidate[] {
  const byPage = new Map<number, Candidate>()
  for (let idAt = 0; idAt < wanted.byteLength; idAt += idBytes) {
    if (!mayHave(run.filter, wanted, idAt)) continue
    for (const page of run.pagesWith(prefixAt(wanted, idAt))) {
      const candidate = byPage.get(page) ?? { run, key: pageKey(run.segment, page), idsAt: [] }
      candidate.idsAt.push(idAt)
      byPage.set(page, candidate)
    }
  }
  return [...byPage.values()]
}

function searchPage(
  page: Entries,
  search: {
    readonly wanted: Entries
    readonly idsAt: readonly number[]
    readonly onFound: (idAt: number, entries: Entries, at: number) => void
  },
): void {
  for (const idAt of search.idsAt)
    for (let at = 0; at < page.byteLength; at += entryBytes)
      if (isSameId(page, at, search.wanted, idAt)) search.onFound(idAt, page, at)
}
