// Verifies and repairs LevelDB's own files. LevelDB checksums them all, but its binding never verifies a table, and
// recovery skips a damaged or missing log without an error. It also maps tables into memory, so an unreadable sector
// kills the process unless a plain read finds it first, and it aborts if a compaction meets keys out of order.
// An I/O error ends the inspection, and is never a finding.
import { join } from 'node:path'
import { type Scan, wholeScan } from '../../../util/progress.ts'
import { exists, readIfThere } from '../whole-file.ts'
import { FileImage } from './file-image.ts'
import { listInSteps, namesIn } from './listing.ts'
import { type LiveFiles, type Log, liveFilesOf, Manifest, parseLog, repairLog } from './log.ts'
import { repairTable, type Verdict } from './table.ts'

/** Damage to one of LevelDB's files. */
export interface Finding extends Verdict {
  readonly path: string
  readonly fault: string
  /** The repair is in a new file, which takes effect when the database is next opened. */
  readonly isReplaced?: true
  /** Set for a write-ahead log that lacks writes: their size, or 0 if it is unknown. */
  readonly droppedBytes?: number
}

export type Tables = LiveFiles['tables']

export interface Inspection {
  /** Selects the tables to verify, and their order. Default: newest first. */
  readonly select?: (tables: Tables) => Iterable<number> | AsyncIterable<number>
  /** The directory's names that match `logNames`, if the caller has just listed it. */
  readonly names?: readonly string[]
  /** Tables are verified until this many bytes were read. Default: all. */
  readonly tableBytesMax?: number
  /** Called if that leaves tables out. */
  readonly onPartial?: () => void
  /** Called before a repair is written; false leaves the file as it is. */
  readonly mayWrite: () => Promise<boolean>
  /** Has a running database rewrite the table with this key, if it still has the missing file open. */
  readonly rewriteTable?: (firstKey: Uint8Array) => Promise<void>
  /** Called if a log is empty or ends within a write. That is normal after a crash. */
  readonly onShortLog?: (sizeBytes: number) => void
  /** Called with each write-ahead log whose writes are in no table, oldest first. */
  readonly onLog?: (number: number, log: Log) => void
}

/** Matches the write-ahead logs, and their second names (recovery.ts). */
export const logNames = /\.log/

const missing = 'it is missing'
const flippedBit = { fault: 'a bit was flipped', isLossy: false }

/** Verifies the files of a database, which may be running. Yields findings, and undefined between steps. Ends with the
 *  first finding that `isLost`. @throws ReadFailure, or the system error. */
export async function* inspectFiles(
  directory: string,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  if (await isUnused(directory)) return
  const name = await manifestName(directory)
  const path = join(directory, name ?? 'CURRENT')
  if (name === undefined) return yield { path, fault: 'it is missing or corrupted', isLost: true }
  const manifest = await FileImage.read(path)
  if (manifest === undefined) return yield { path, fault: missing, isLost: true }
  const edits = yield* repairLog(manifest.bytes)
  if (edits.droppedBytes > 0 || edits.records.length === 0)
    return yield { path, fault: 'it is corrupted', isLost: true }
  if (edits.isCorrected) yield await repaired(manifest, flippedBit, inspection)
  const live = new Live(path, edits.lastBlockAt)
  yield* live.apply(edits)
  for (const inspect of [inspectLogs, inspectTables])
    for await (const finding of inspect(directory, live, inspection)) {
      yield finding
      if (finding?.isLost === true) return
    }
}

/** Whether no database was ever created in a directory. LevelDB creates its first log after CURRENT. It would take a
 *  database without that file for a new one, and delete its tables. */
export async function isUnused(directory: string): Promise<boolean> {
  if (exists(join(directory, 'CURRENT'))) return false
  return (await namesIn(directory, /^CURRENT$|\.(log|ldb)$/)).length === 0
}

async function manifestName(directory: string): Promise<string | undefined> {
  const current = await readIfThere(join(directory, 'CURRENT'))
  return /^(MANIFEST-\d+)\n$/.exec(current?.toString() ?? '')?.[1]
}

/** What the manifest lists; nothing if it is missing. */
export async function readLiveFiles(directory: string): Promise<LiveFiles> {
  const name = await manifestName(directory)
  const bytes = name === undefined ? undefined : await readIfThere(join(directory, name))
  return liveFilesOf(parseLog(bytes ?? Buffer.of()))
}

/** A running database deletes files after it has appended to its manifest, so a file is missing only if the manifest
 *  still lists it after a refresh. */
class Live extends Manifest {
  readonly #path: string
  /** No edit that is still to be applied begins before this offset. */
  #offset: number

  constructor(path: string, offset: number) {
    super()
    this.#path = path
    this.#offset = offset
  }

  /** Reads only what was appended. Yields between steps. */
  async *refresh(): AsyncGenerator<undefined, void> {
    const appended = await readIfThere(this.#path, this.#offset)
    if (appended === undefined) return this.tables.clear()
    const edits = yield* repairLog(appended)
    yield* this.apply(edits)
    this.#offset += edits.lastBlockAt
  }
}

async function* inspectLogs(
  directory: string,
  live: Live,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  const { firstLog } = live
  const later = (inspection.names ?? (yield* listInSteps(directory, logNames)))
    .flatMap((name) => (/^\d+\.log$/.test(name) ? Number.parseInt(name, 10) : []))
    .filter((number) => number > firstLog)
    .sort((a, b) => a - b)
  for (const number of firstLog === 0 ? later : [firstLog, ...later]) {
    const path = pathOf(directory, number, 'log')
    const file = await FileImage.read(path)
    if (file === undefined) {
      yield* live.refresh()
      if (live.firstLog > number) continue
      // Without its only log, the database is merely older. Otherwise it has a gap, or the manifest lost its end and
      // LevelDB would delete the tables that it no longer lists.
      yield { path, fault: missing, droppedBytes: 0, isLost: later.length > 0 }
      continue
    }
    const log = yield* repairLog(file.bytes)
    const { isCorrected, droppedBytes, isTorn } = log
    const damage = { fault: 'writes in it are corrupted', isLossy: true }
    if (droppedBytes > 0) yield { ...(await repaired(file, damage, inspection)), droppedBytes }
    else if (isCorrected) yield await repaired(file, flippedBit, inspection)
    if (isTorn || file.bytes.length === 0) inspection.onShortLog?.(file.bytes.length)
    inspection.onLog?.(number, log)
  }
}

async function* inspectTables(
  directory: string,
  live: Live,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  let leftBytes = inspection.tableBytesMax ?? Number.POSITIVE_INFINITY
  const { select = newestFirst } = inspection
  for await (const number of select(live.tables)) {
    if (leftBytes <= 0) return inspection.onPartial?.()
    const table = live.tables.get(number)
    if (table === undefined) continue
    const { sizeBytes } = table
    leftBytes -= sizeBytes
    const path = pathOf(directory, number, 'ldb')
    const file = await FileImage.read(path)
    if (file === undefined || file.bytes.length < sizeBytes) {
      yield* live.refresh()
      if (!live.tables.has(number)) continue
      if (file === undefined) await inspection.rewriteTable?.(table.firstKey)
      yield* live.refresh()
      yield { path, fault: file === undefined ? missing : 'it is truncated', isLost: live.tables.has(number) }
      continue
    }
    const { fault, isLost, isLossy } = yield* repairTable(file.bytes.subarray(0, sizeBytes))
    if (isLost === true) yield { path, fault: fault ?? '', isLost }
    else yield fault === undefined ? undefined : await repaired(file, { fault, isLossy }, inspection)
  }
}

/** Yields the tables' numbers. One counts as verified when the caller asks for the next. */
export function* newestFirst(tables: Tables, scan: Scan = wholeScan): Generator<number, void> {
  const numbers = Float64Array.from(tables.keys()).sort().reverse()
  for (const [at, number] of numbers.entries()) {
    if (scan.from > 0 && number >= scan.from) continue
    yield number
    scan.onStep(number, at + 1, numbers.length)
  }
}

async function repaired(
  file: FileImage,
  { fault, isLossy }: { readonly fault: string; readonly isLossy: boolean },
  { mayWrite }: Inspection,
): Promise<Finding> {
  const isReplaced = (await mayWrite()) && (await file.writeBack({ isLossy }))
  return { path: file.path, fault, ...(isReplaced && { isReplaced }) }
}

export function pathOf(directory: string, number: number, extension: string): string {
  return join(directory, `${String(number).padStart(6, '0')}.${extension}`)
}
