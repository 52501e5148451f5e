// LevelDB itself: opens it, reads it, and translates its errors.
import { randomInt } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { errorMessage } from '../../../util/errors.ts'
import type { Scan } from '../../../util/progress.ts'
import { lostValue } from '../checksummed.ts'
import { ioError, isIoError, likelyCause, ReadFailure, StorageError } from '../errors.ts'
import { lockFailure } from '../home-lock.ts'
import type { KeyRange, KeyValueEntry } from '../key-value.ts'
import { exists } from '../whole-file.ts'
import type { RawStore } from './copies.ts'
import { type FullCheck, finishCheck, hasUnfinishedCheck, uncheckedTables } from './full-check.ts'
import {
  type Finding,
  type Inspection,
  inspectFiles,
  isUnused,
  logNames,
  newestFirst,
  pathOf,
  readLiveFiles,
} from './inspection.ts'
import { namesIn } from './listing.ts'
import type { Log } from './log.ts'
import { finishRecovery, hasGap, keepLogs } from './recovery.ts'

export type Database = Level<Uint8Array, Uint8Array>

/** Entries that an iterator fetches at a time. */
const iterationStep = 256

/** Memtable size, randomized at each start. All validators write the same bytes, so with a fixed size they would all
 *  flush at the same block and delay every quorum. At 1,000 messages/s, that made the slowest messages take three times
 *  as long. The size is about four times LevelDB's default, so short-lived entries such as mempool batches go through
 *  fewer compactions. This makes a message 14% cheaper at full load. In return, startup replays up to two memtables,
 *  because the write-ahead log is not flushed to tables on exit. */
const writeBufferBytes = { min: 10 * 1024 * 1024, max: 20 * 1024 * 1024 } as const

/** Size of the tables that a compaction writes. After each compaction, LevelDB lists its directory while reads and writes
 *  wait, so an old database needs few files. For small blocks, this size has a quarter of the default's files and writes
 *  1.4 times the bytes. 16 MiB would write 2.6 times the bytes. */
export const tableBytes = 8 * 1024 * 1024

/** Bytes of the newest tables that are verified before LevelDB reads or compacts them. This bounds the delay at
 *  startup; the scrub verifies the rest. */
const tableBytesAtOpen = 128 * 1024 * 1024

/** Damage to an older table can kill the process at every start. An empty file of this name exists for the first
 *  minutes of a run that left tables out. If the next start finds it, it verifies all of them. */
const probation = { name: 'starting', ms: 5 * 60_000 }

interface OpenOptions extends FullCheck {
  readonly maxOpenFiles: number
  /** The database was given up, and its files are as repaired as they can be. */
  readonly isSalvaged?: boolean
  /** Only tests set it. */
  readonly tableBytesMax?: number
}

interface Opened {
  readonly database: Database
  readonly isNew: boolean
  readonly findings: readonly Finding[]
  /** Whether the write-ahead logs lacked a write, and had later ones. Without its last writes, a database is merely older. */
  readonly hasLostWrites: boolean
}

/** Repairs LevelDB's files, and opens it.
 *  @throws StorageError `home-locked`, `corrupted`, `read-failed` or `open-failed`. */
export async function openLevel(
  directory: string,
  { maxOpenFiles, isSalvaged = false, tableBytesMax = tableBytesAtOpen, ...check }: OpenOptions,
): Promise<Opened> {
  let opened: Database | undefined
  try {
    await mkdir(directory, { recursive: true })
    const isNew = await isUnused(directory)
    const marker = join(directory, probation.name)
    let isOnProbation = exists(marker) || hasUnfinishedCheck(directory)
    const onPartial = () => {
      isOnProbation = true
    }
    const logs = new Map<number, Log>()
    const onLog = (number: number, log: Log) => void logs.set(number, log)
    const names = await namesIn(directory, logNames)
    const inspect = () =>
      isOnProbation
        ? repairAllFiles(directory, { ...check, names, onLog })
        : findingsIn(directory, { repairs: true, names, onLog, tableBytesMax, onPartial })
    const findings = isSalvaged ? [] : await inspect()
    const lost = findings.find(({ isLost }) => isLost)
    if (lost !== undefined) throw lostError(lost)
    const due =
      logs.size > 0 && (await requireUnused(directory))
        ? await keepLogs(directory, logs, names)
        : { logs, paths: [] }
    const database: Database = new Level(directory, {
      // LevelDB takes any error in looking for CURRENT for its absence, and would then delete all tables.
      createIfMissing: isNew,
      keyEncoding: 'view',
      valueEncoding: 'view',
      writeBufferSize: randomInt(writeBufferBytes.min, writeBufferBytes.max),
      // A cached block would outlive its repair. The kernel caches the files anyway.
      cacheSize: 0,
      maxOpenFiles,
      maxFileSize: tableBytes,
    })
    await database.open().catch((error: unknown) => rethrowOpen(error, directory))
    opened = database
    await finishRecovery(directory, due, (operations) => database.batch(operations, { sync: true }))
    if (isOnProbation) markUntilStable(database, marker)
    const hasLostWrites = hasGap(logs) || [...logs.values()].some(({ hasHole }) => hasHole)
    return { database, isNew, findings, hasLostWrites }
  } catch (error) {
    await opened?.close()
    throw openFailure(error, directory)
  }
}

/** If listing the directory fails halfway, LevelDB reports the remaining tables as missing. */
async function rethrowOpen(error: unknown, directory: string): Promise<never> {
  if (!/^Corruption: \d+ missing files/.test(errorMessage(causeOf(error)))) throw error
  const { tables } = await readLiveFiles(directory)
  if (![...tables.keys()].every((number) => exists(pathOf(directory, number, 'ldb')))) throw error
  throw ioError('LevelDB did not see all of its files')
}

function markUntilStable(database: Database, marker: string): void {
  const unmark = () => {
    try {
      rmSync(marker, { force: true })
    } catch {
      // The next start merely verifies all tables.
    }
  }
  writeFileSync(marker, '')
  // The node is running by then, and a frozen file system must not block its main thread.
  const timer = setTimeout(() => rm(marker, { force: true }).catch(() => undefined), probation.ms).unref()
  database.once('closed', () => {
    clearTimeout(timer)
    unmark()
  })
}

/** Verifies the files of a database that is not open. @throws StorageError `home-locked`. */
export async function findingsIn(
  directory: string,
  {
    repairs,
    scan,
    ...limit
  }: { readonly repairs: boolean; readonly scan?: Scan } & Pick<
    Inspection,
    'names' | 'select' | 'tableBytesMax' | 'onPartial' | 'onLog'
  >,
): Promise<Finding[]> {
  const mayWrite = async () => repairs && (await requireUnused(directory))
  const inspection: Inspection = { select: (tables) => newestFirst(tables, scan), ...limit, mayWrite }
  const findings: Finding[] = []
  for await (const finding of inspectFiles(directory, inspection))
    if (finding !== undefined) findings.push(finding)
  if (findings.length > 0) await requireUnused(directory)
  return findings
}

/** Verifies and repairs all files of a database that is not open. Resumes a check that was interrupted.
 *  @throws StorageError `home-locked`. */
export async function repairAllFiles(
  directory: string,
  check: FullCheck & Pick<Inspection, 'names' | 'onLog'>,
): Promise<Finding[]> {
  await requireUnused(directory)
  const findings = await findingsIn(directory, {
    ...check,
    repairs: true,
    select: (tables) => uncheckedTables(directory, tables, check),
  })
  await finishCheck(directory)
  return findings
}

/** Tries LevelDB's lock. With these options it refuses to open any database, before it reads or changes one. */
async function requireUnused(directory: string): Promise<true> {
  const error = await new Level(directory, { createIfMissing: false, errorIfExists: true })
    .open()
    .catch(causeOf)
  const locked = lockFailure(error, directory)
  if (locked !== undefined) throw locked
  return true
}

export function lostError({ path, fault }: Finding): StorageError {
  return new StorageError('corrupted', `the database is corrupted: ${path}: ${fault}`)
}

export function rawStoreOf(database: Database): RawStore {
  const get: RawStore['get'] = (keys, { isAtomic } = { isAtomic: false }) => {
    const snapshot = isAtomic ? database.snapshot() : undefined
    try {
      return keys.map((key) => {
        try {
          return snapshot === undefined ? database.getSync(key) : database.getSync(key, { snapshot })
        } catch (error) {
          if (isDamaged(causeOf(error))) return lostValue
          throw error
        }
      })
    } finally {
      void snapshot?.close()
    }
  }
  return {
    get,
    // LevelDB does not say which of the keys it could not read.
    getMany: (keys) => database.getMany([...keys]).catch(() => get(keys)),
    async *iterate({ limit = iterationStep, ...range }): AsyncGenerator<KeyValueEntry, void> {
      const iterator = database.iterator(range)
      let isLeftEarly = false
      try {
        for (;;) {
          isLeftEarly = false
          const entries = await iterator.nextv(Math.min(limit, iterationStep))
          if (entries.length === 0) return
          isLeftEarly = true
          yield* entries
        }
      } finally {
        await (isLeftEarly ? skipToEnd(iterator, range) : Promise.resolve()).finally(() => iterator.close())
      }
    },
  }
}

/** An iterator skips the tables that it cannot read, and reports the error only at the end of its range. */
async function skipToEnd(
  iterator: { seek(key: Uint8Array): void; nextv(size: number): Promise<unknown[]> },
  { gte, lt, reverse }: KeyRange,
): Promise<void> {
  const last = lt.at(-1) ?? 0
  const below = Uint8Array.of(
    ...lt.subarray(0, -1),
    ...(last === 0 ? [] : [last - 1, 0xff, 0xff, 0xff, 0xff]),
  )
  iterator.seek(reverse === true || Buffer.compare(below, gte) < 0 ? gte : below)
  while ((await iterator.nextv(iterationStep)).length > 0);
}

/** Also writes the memtable to a table, and starts a new log. */
export function compactRange(database: Database, { gte, lt }: Pick<KeyRange, 'gte' | 'lt'>): Promise<void> {
  // The types of `level` omit methods that browsers lack.
  const classic = database as unknown as {
    compactRange(start: Uint8Array, end: Uint8Array, options: { keyEncoding: 'view' }): Promise<void>
  }
  return classic.compactRange(gte, lt, { keyEncoding: 'view' })
}

export function openFailure(error: unknown, directory: string): StorageError {
  if (error instanceof StorageError) return error
  const cause = causeOf(error)
  if (isIoError(cause)) return new ReadFailure(directory, cause)
  const [code, message] = isDamaged(cause)
    ? (['corrupted', `the database in ${directory} is corrupted`] as const)
    : (['open-failed', `${directory} cannot be opened`] as const)
  return (
    lockFailure(cause, directory) ?? new StorageError(code, `${message}: ${errorMessage(cause)}`, { cause })
  )
}

/** LevelDB also rejects all writes once a compaction has hit a damaged table. */
export function writeFailure(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const [code, question] = isCorruption(causeOf(error))
    ? (['corrupted', ''] as const)
    : (['write-failed', `; ${likelyCause(error)}`] as const)
  return new StorageError(code, `the database could not be written (${errorMessage(error)})${question}`, {
    cause: error,
  })
}

export function readFailure(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const cause = causeOf(error)
  const path = /^IO error: (.+\.ldb): /.exec(errorMessage(cause))?.[1]
  if (path !== undefined && !isDamaged(cause)) return new ReadFailure(path, cause)
  const code = isDamaged(cause) ? 'corrupted' : 'read-failed'
  return new StorageError(code, `the database could not be read: ${errorMessage(cause)}`, { cause: error })
}

/** The error that Level wrapped. */
function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error
}

/** LevelDB reports a read past the end of a truncated table as an invalid argument. */
function isCorruption(error: unknown): boolean {
  const { code } = (error ?? {}) as { code?: unknown }
  return code === 'LEVEL_CORRUPTION' || /\.ldb: Invalid argument/.test(errorMessage(error))
}

function isDamaged(error: unknown): boolean {
  return isCorruption(error) || /\.ldb: No such file/.test(errorMessage(error))
}
