// Verifies and repairs LevelDB's own files. LevelDB checksums them all, but its binding never verifies a table, and
// recovery skips a damaged or missing log without an error. It also maps tables into memory, so an unreadable sector
// kills the process unless a plain read finds it first, and it aborts if a compaction meets keys out of order.
import { type FileHandle, open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isBadSector } from '../errors.ts'
import { writeAll } from '../whole-file.ts'
import { type LiveFiles, liveFilesOf, repairLog } from './log.ts'
import { repairTable, type Verdict } from './table.ts'

/** Damage to one of LevelDB's files. */
export interface Finding extends Verdict {
  readonly path: string
  readonly fault: string
  /** Set for a write-ahead log that lacks writes: their size, or 0 if it is unknown. */
  readonly droppedBytes?: number
}

export interface Inspection {
  /** Tables are verified newest first, until this many bytes were read. Default: all. */
  readonly tableBytesMax?: number
  /** Called if that leaves tables out. */
  readonly onPartial?: () => void
  /** Called before a repair is written; false leaves the file as it is. */
  readonly mayWrite: () => Promise<boolean>
  /** Has a running database rewrite the table with this key, if it still has the missing file open. */
  readonly rewriteTable?: (firstKey: Uint8Array) => Promise<void>
  /** Called if a log is empty or ends within a write. That is normal after a crash. */
  readonly onShortLog?: (sizeBytes: number) => void
}

/** The unit in which a disk fails and in which the kernel writes without reading first. */
const sectorBytes = 4_096
const missing = 'it is missing'

/** Verifies the files of a database, which may be running. Yields findings, and undefined between steps. Ends with the
 *  first finding that `isLost`. */
export async function* inspectFiles(
  directory: string,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  const names = await readdir(directory)
  // LevelDB creates its first log after CURRENT. It would take a database without that file for a new one.
  if (!names.some((name) => /^CURRENT$|\.(log|ldb)$/.test(name))) return
  const current = await FileImage.read(join(directory, 'CURRENT'))
  const name = /^(MANIFEST-\d+)\n$/.exec(current?.bytes.toString() ?? '')?.[1]
  const path = join(directory, name ?? 'CURRENT')
  if (name === undefined) return yield { path, fault: 'it is missing or corrupted', isLost: true }
  const manifest = await FileImage.read(path)
  if (manifest === undefined) return yield { path, fault: missing, isLost: true }
  const edits = yield* repairLog(manifest.bytes)
  if (edits.droppedBytes > 0 || manifest.hasBadSector || edits.records.length === 0)
    return yield { path, fault: 'it is corrupted', isLost: true }
  if (edits.isCorrected) yield await manifest.repaired('a bit was flipped', inspection)
  const live = { ...liveFilesOf(edits), refresh }
  async function refresh(): Promise<void> {
    const steps = repairLog((await FileImage.read(path))?.bytes ?? Buffer.of())
    let step = steps.next()
    while (step.done !== true) step = steps.next()
    Object.assign(live, liveFilesOf(step.value))
  }
  for (const inspect of [inspectLogs, inspectTables])
    for await (const finding of inspect(directory, live, inspection)) {
      yield finding
      if (finding?.isLost === true) return
    }
}

/** A running database deletes files after it has appended to its manifest, so a file is missing only if the manifest
 *  still lists it after a refresh. */
type Live = LiveFiles & { refresh(): Promise<void> }

async function* inspectLogs(
  directory: string,
  live: Live,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  const { firstLog } = live
  const later = (await readdir(directory))
    .flatMap((name) => (/^\d+\.log$/.test(name) ? Number.parseInt(name, 10) : []))
    .filter((number) => number > firstLog)
  for (const number of firstLog === 0 ? later : [firstLog, ...later]) {
    const path = pathOf(directory, number, 'log')
    const file = await FileImage.read(path)
    if (file === undefined) {
      await live.refresh()
      if (live.firstLog > number) continue
      // Without its only log, the database is merely older. Otherwise it has a gap, or the manifest lost its end and
      // LevelDB would delete the tables that it no longer lists.
      yield { path, fault: missing, droppedBytes: 0, isLost: later.length > 0 }
      continue
    }
    const { isCorrected, droppedBytes, isTorn } = yield* repairLog(file.bytes)
    if (droppedBytes > 0 || file.hasBadSector)
      yield { ...(await file.repaired('writes in it are corrupted', inspection)), droppedBytes }
    else if (isCorrected) yield await file.repaired('a bit was flipped', inspection)
    if (isTorn || file.bytes.length === 0) inspection.onShortLog?.(file.bytes.length)
  }
}

async function* inspectTables(
  directory: string,
  live: Live,
  inspection: Inspection,
): AsyncGenerator<Finding | undefined, void> {
  let leftBytes = inspection.tableBytesMax ?? Number.POSITIVE_INFINITY
  for (const [number, { sizeBytes, firstKey }] of [...live.tables].sort(([a], [b]) => b - a)) {
    if (leftBytes <= 0) return inspection.onPartial?.()
    if (!live.tables.has(number)) continue
    leftBytes -= sizeBytes
    const path = pathOf(directory, number, 'ldb')
    const file = await FileImage.read(path)
    if (file === undefined || file.bytes.length < sizeBytes) {
      await live.refresh()
      if (!live.tables.has(number)) continue
      if (file === undefined) await inspection.rewriteTable?.(firstKey).then(live.refresh)
      yield { path, fault: file === undefined ? missing : 'it is truncated', isLost: live.tables.has(number) }
      continue
    }
    const { fault, isLost } = yield* repairTable(file.bytes.subarray(0, sizeBytes))
    if (isLost === true) yield { path, fault: fault ?? '', isLost }
    else if (fault !== undefined || file.hasBadSector) yield await file.repaired(fault ?? '', inspection)
    else yield undefined
  }
}

/** Repairs what can be repaired in each table and log of a database that was given up, whatever its manifest says, so
 *  that its remaining data can be read. */
export async function salvageFiles(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    const repair = name.endsWith('.ldb') ? repairTable : name.endsWith('.log') ? repairLog : undefined
    const file = repair && (await FileImage.read(join(directory, name)))
    if (repair === undefined || file === undefined) continue
    const before = Buffer.from(file.bytes)
    Array.from(repair(file.bytes))
    if (file.hasBadSector || !before.equals(file.bytes)) await file.writeBack()
  }
}

function pathOf(directory: string, number: number, extension: string): string {
  return join(directory, `${String(number).padStart(6, '0')}.${extension}`)
}

/** A file in memory, with zeros in place of unreadable sectors. */
class FileImage {
  readonly path: string
  readonly bytes: Buffer
  /** Offsets of the unreadable sectors. */
  readonly #badSectors: number[] = []

  private constructor(path: string, sizeBytes: number) {
    this.path = path
    this.bytes = Buffer.alloc(sizeBytes)
  }

  /** Undefined if there is no such file. */
  static read(path: string): Promise<FileImage | undefined> {
    return withFile(path, 'r', async (file) => {
      const image = new FileImage(path, (await file.stat()).size)
      if (await fill(file, image.bytes, 0)) return image
      for (let at = 0; at < image.bytes.length; at += sectorBytes)
        if (!(await fill(file, image.bytes.subarray(at, at + sectorBytes), at))) image.#badSectors.push(at)
      return image
    })
  }

  get hasBadSector(): boolean {
    return this.#badSectors.length > 0
  }

  async repaired(fault: string, { mayWrite }: Inspection): Promise<Finding> {
    if (await mayWrite()) await this.writeBack()
    return { path: this.path, fault: this.hasBadSector ? 'a sector was unreadable' : fault }
  }

  /** Overwrites the sectors that differ or are unreadable, which makes a disk remap them. The file is not replaced,
   *  because LevelDB may have it open. */
  async writeBack(): Promise<void> {
    await withFile(this.path, 'r+', async (file) => {
      // The error was transient, as from a loose cable, and zeros would destroy the sector's data.
      for (const at of this.#badSectors) if (await fill(file, Buffer.alloc(sectorBytes), at)) return
      for (let at = 0; at < this.bytes.length; at += sectorBytes) {
        const due = this.bytes.subarray(at, at + sectorBytes)
        const found = Buffer.alloc(due.length)
        if (!(await fill(file, found, at)) || !found.equals(due)) await writeAll(file, due, at)
      }
      await file.datasync()
    })
  }
}

async function withFile<T>(
  path: string,
  flags: string,
  use: (file: FileHandle) => Promise<T>,
): Promise<T | undefined> {
  const file = await open(path, flags).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' || isBadSector(error)) return undefined
    throw error
  })
  return file && use(file).finally(() => file.close())
}

/** @returns false if the disk cannot read the range. */
async function fill(file: FileHandle, into: Buffer, position: number): Promise<boolean> {
  try {
    for (let [at, read] = [0, 1]; at < into.length && read > 0; at += read)
      read = (await file.read(into, at, into.length - at, position + at)).bytesRead
    return true
  } catch (error) {
    if (isBadSector(error)) return false
    throw error
  }
}
