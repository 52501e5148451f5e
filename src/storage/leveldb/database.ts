// LevelDB itself: opens it, reads it, and translates its errors.
import { randomInt } from 'node:crypto'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { errorMessage } from '../../util/errors.ts'
import { lostValue } from '../checksummed.ts'
import { likelyCause, StorageError } from '../errors.ts'
import { lockFailure } from '../home-lock.ts'
import type { KeyRange, KeyValueEntry } from '../key-value.ts'
import type { RawStore } from './copies.ts'
import { type Finding, type Inspection, inspectFiles } from './inspection.ts'

export type Database = Level<Uint8Array, Uint8Array>

/** Entries that an iterator fetches at a time. */
const iterationStep = 256

/** Memtable size, randomized at each start. All validators write the same bytes, so with a fixed size they would all
 *  flush at the same block and delay every quorum. At 1,000 messages/s, that made the slowest messages take three times
 *  as long. The size is about four times LevelDB's default, so short-lived entries such as mempool batches go through
 *  fewer compactions. This makes a message 14% cheaper at full load. In return, startup replays up to two memtables,
 *  because the write-ahead log is not flushed to tables on exit. */
const writeBufferBytes = { min: 10 * 1024 * 1024, max: 20 * 1024 * 1024 } as const

/** Bytes of the newest tables that are verified before LevelDB reads or compacts them. This bounds the delay at
 *  startup; the scrub verifies the rest. */
const tableBytesAtOpen = 128 * 1024 * 1024

/** Damage to an older table can kill the process at every start. An empty file of this name exists for the first
 *  minutes of a run that left tables out. If the next start finds it, it verifies all of them. */
const probation = { name: 'starting', ms: 5 * 60_000 }

interface OpenOptions {
  readonly maxOpenFiles: number
  /** The database was given up, and its files are as repaired as they can be. */
  readonly isSalvaged?: boolean
  /** Only tests set it. */
  readonly tableBytesMax?: number
}

/** Repairs LevelDB's files, and opens it. @throws StorageError `home-locked`, `corrupted` or `open-failed`. */
export async function openLevel(
  directory: string,
  { maxOpenFiles, isSalvaged = false, tableBytesMax = tableBytesAtOpen }: OpenOptions,
): Promise<{ readonly database: Database; readonly isNew: boolean; readonly findings: readonly Finding[] }> {
  try {
    await mkdir(directory, { recursive: true })
    const isNew = !existsSync(join(directory, 'CURRENT'))
    const marker = join(directory, probation.name)
    let isOnProbation = existsSync(marker)
    const onPartial = () => {
      isOnProbation = true
    }
    const limit = isOnProbation ? {} : { tableBytesMax, onPartial }
    const findings = isSalvaged ? [] : await findingsIn(directory, { repairs: true, ...limit })
    const lost = findings.find(({ isLost }) => isLost)
    if (lost !== undefined) throw lostError(lost)
    const database: Database = new Level(directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      writeBufferSize: randomInt(writeBufferBytes.min, writeBufferBytes.max),
      // A cached block would outlive its repair. The kernel caches the files anyway.
      cacheSize: 0,
      maxOpenFiles,
    })
    await database.open()
    if (isOnProbation) markUntilStable(database, marker)
    return { database, isNew, findings }
  } catch (error) {
    throw openFailure(error, directory)
  }
}

function markUntilStable(database: Database, marker: string): void {
  const unmark = () => rmSync(marker, { force: true })
  writeFileSync(marker, '')
  const timer = setTimeout(unmark, probation.ms).unref()
  database.once('closed', () => {
    clearTimeout(timer)
    unmark()
  })
}

/** Verifies the files of a database that is not open. @throws StorageError `home-locked`. */
export async function findingsIn(
  directory: string,
  { repairs, ...limit }: { readonly repairs: boolean } & Pick<Inspection, 'tableBytesMax' | 'onPartial'>,
): Promise<Finding[]> {
  const mayWrite = async () => repairs && (await requireUnused(directory))
  const findings = (await Array.fromAsync(inspectFiles(directory, { ...limit, mayWrite }))).flatMap(
    (finding) => finding ?? [],
  )
  if (findings.length > 0) await requireUnused(directory)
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
          if (isUnreadable(causeOf(error))) return lostValue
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
      try {
        for (;;) {
          const entries = await iterator.nextv(Math.min(limit, iterationStep))
          if (entries.length === 0) return
          yield* entries
        }
      } finally {
        await iterator.close()
      }
    },
  }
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
  const [code, message] = isUnreadable(cause)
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
  const code = isUnreadable(cause) ? 'corrupted' : 'read-failed'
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

function isUnreadable(error: unknown): boolean {
  return (
    isCorruption(error) || /\.ldb: (No such file|Input\/output error|I\/O error)/.test(errorMessage(error))
  )
}
