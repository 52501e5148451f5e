// Rebuilds the damaged pages of one segment of the message index from the blocks. The segment keeps its keys and its
// size, so the manifest is unaffected.
import type { Height, MessageId } from '../../../core/types/index.ts'
import type { CheckedStore } from '../checked-store.ts'
import { unlessDamaged } from '../errors.ts'
import type { WriteOperation } from '../key-value.ts'
import type { Repairs } from '../repairs.ts'
import {
  bytesOf,
  countOf,
  type Entries,
  entriesOfBlock,
  entryBytes,
  joinEntries,
  prefixAt,
  prefixBytes,
  viewOf,
} from './entries.ts'
import { pageKey, type Segment } from './manifest.ts'
import { entryPageCount, pageEntries, RunWriter, sortedOffsets } from './run.ts'

export interface IndexSource {
  readonly repairs: Pick<Repairs, 'run' | 'pause'>
  /** A block's sequenced messages; undefined if they were pruned. @throws StorageError `corrupted`. */
  idsAt(height: Height): Promise<readonly MessageId[] | undefined>
  /** Called if a segment does not consist of whole blocks, as after a migration. Only a new database restores it. */
  onLost(reason: string): void
}

interface Task {
  readonly store: CheckedStore
  readonly source: IndexSource
  readonly segment: Segment
  /** The last height of the preceding segment. */
  readonly after: Height
}

/** Consecutive damaged pages of a run. */
interface Gap {
  readonly first: number
  end: number
  /** Bounds of their prefixes, inclusive. */
  readonly low: number
  high: number
  /** Entries within the bounds that belong to the neighboring pages, in hex. */
  readonly taken: Set<string>
  readonly found: Entries[]
}

/** Pages between two pauses. */
const stepPages = 64

/** The writes that restore a segment; undefined if the blocks do not add up to it.
 *  @throws StorageError `corrupted` if one of the blocks is. */
export function restoreSegment(task: Task): Promise<WriteOperation[] | undefined> {
  return task.segment.level === 0 ? restoreLog(task) : restoreRun(task)
}

/** The order of a log's entries and their division into pages do not matter, so it is written anew. */
async function restoreLog(task: Task): Promise<WriteOperation[] | undefined> {
  const { segment } = task
  const found: Entries[] = []
  const isPruned = await scanBlocks(task, (entries) => found.push(entries))
  const all = padded(joinEntries(found), { count: segment.entryCount, prefix: 0, isPruned })
  const startOf = (page: number) => Math.floor((page * segment.entryCount) / segment.pageCount) * entryBytes
  if (all === undefined) return undefined
  return Array.from({ length: segment.pageCount }, (_, page) => ({
    type: 'put',
    key: pageKey(segment, page),
    value: bytesOf(all).subarray(startOf(page), startOf(page + 1)),
  }))
}

async function restoreRun(task: Task): Promise<WriteOperation[] | undefined> {
  const { segment, source } = task
  const gaps = await gapsOf(task)
  const isPruned = gaps.length > 0 && (await scanBlocks(task, (entries) => distribute(entries, gaps)))
  const restored = new Map<number, Entries>()
  for (const { first, end, low, found } of gaps) {
    const count = Math.min(end * pageEntries, segment.entryCount) - first * pageEntries
    const entries = padded(joinEntries(found.splice(0)), { count, prefix: low, isPruned })
    if (entries === undefined) return undefined
    const offsets = sortedOffsets(entries)
    for (let page = first; page < end; page += 1) {
      const own = offsets.subarray((page - first) * pageEntries, (page - first + 1) * pageEntries)
      restored.set(page, joinEntries(Array.from(own, (at) => entryAt(entries, at))))
      if (page % stepPages === 0) await source.repairs.pause()
    }
  }
  // The summary may be damaged too, and padding changes it.
  const writer = new RunWriter(segment)
  const operations: WriteOperation[] = []
  for (let page = 0; page < entryPageCount(segment); page += 1) {
    const entries = restored.get(page) ?? readPage(task, page) ?? viewOf(new Uint8Array())
    for (let at = 0; at < entries.byteLength; at += entryBytes) writer.add(entries, at)
    operations.push(...writer.takeOperations().slice(restored.has(page) ? 0 : 1))
    if (page % stepPages === 0) await source.repairs.pause()
  }
  return writer.isComplete ? operations : undefined
}

async function gapsOf(task: Task): Promise<Gap[]> {
  const gaps: Gap[] = []
  let previous: Entries | undefined
  for (let page = 0; page < entryPageCount(task.segment); page += 1) {
    const entries = readPage(task, page)
    const open = gaps.at(-1)?.end === page ? gaps.at(-1) : undefined
    if (entries === undefined && open === undefined) {
      const low = previous === undefined ? 0 : prefixAt(previous, previous.byteLength - entryBytes)
      const taken = new Set(previous && hexEntries(previous))
      gaps.push({ first: page, end: page + 1, low, high: Number.POSITIVE_INFINITY, taken, found: [] })
    } else if (open !== undefined && entries === undefined) open.end += 1
    else if (open !== undefined && entries !== undefined) {
      open.high = prefixAt(entries, 0)
      for (const entry of hexEntries(entries)) open.taken.add(entry)
    }
    previous = entries
    if (page % stepPages === 0) await task.source.repairs.pause()
  }
  return gaps
}

/** Adds each of a block's entries to the gap that it falls in, if any. */
function distribute(entries: Entries, gaps: readonly Gap[]): void {
  const own = new Map<Gap, Entries[]>()
  for (let at = 0; at < entries.byteLength; at += entryBytes) {
    const prefix = prefixAt(entries, at)
    const gap = gaps.find(({ low, high }) => prefix >= low && prefix <= high)
    if (gap === undefined) continue
    const entry = entryAt(entries, at)
    if ((prefix === gap.low || prefix === gap.high) && gap.taken.has(hexEntries(entry)[0] ?? '')) continue
    if (own.get(gap)?.push(entry) === undefined) own.set(gap, [entry])
  }
  for (const [gap, found] of own) gap.found.push(joinEntries(found))
}

/** Visits the entries of each of the segment's blocks. @returns whether the oldest were pruned. */
async function scanBlocks(
  { source, segment, after }: Task,
  visit: (entries: Entries) => void,
): Promise<boolean> {
  for (let height = segment.lastHeight; height > after; height -= 1) {
    const ids = await source.idsAt(height)
    if (ids === undefined) return true
    visit(entriesOfBlock(height, ids))
    await source.repairs.pause()
  }
  return false
}

/** Exactly `count` entries. Those of pruned blocks no longer matter, and are replaced by entries whose id is a prefix
 *  followed by zeros, which no message has. */
function padded(
  entries: Entries,
  {
    count,
    prefix,
    isPruned,
  }: { readonly count: number; readonly prefix: number; readonly isPruned: boolean },
): Entries | undefined {
  const missing = count - countOf(entries)
  if (missing < 0 || (missing > 0 && !isPruned)) return undefined
  const filler = Buffer.alloc(entryBytes)
  filler.writeUIntBE(prefix, 0, prefixBytes)
  return joinEntries([viewOf(Buffer.alloc(missing * entryBytes, filler)), entries])
}

function readPage({ store, segment }: Task, page: number): Entries | undefined {
  const bytes = unlessDamaged(() => store.get(pageKey(segment, page)))
  return bytes && viewOf(bytes)
}

function entryAt(entries: Entries, at: number): Entries {
  return new DataView(entries.buffer, entries.byteOffset + at, entryBytes)
}

function hexEntries(entries: Entries): string[] {
  const { buffer, byteOffset } = entries
  return Array.from({ length: countOf(entries) }, (_, at) =>
    Buffer.from(buffer, byteOffset + at * entryBytes, entryBytes).toString('hex'),
  )
}
