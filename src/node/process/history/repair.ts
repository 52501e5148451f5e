// The repairs that need the node stopped, for damage to no part that a running node repairs alone. All trie pages are
// rebuilt from the blocks, or LevelDB's tables are repaired in place. For any other damage, a new database is built
// from the old one's blocks, each verified as if received from a peer; only damaged blocks are fetched from peers.
// Damaged data is moved aside, and deleted only once it is replaced. The signing record is never touched.
import { rename, rm, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import { homePaths } from '../../../state/home/home.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import {
  type ChainStore,
  type FullCheck,
  OldDatabase,
  pagesDirectory,
  repairAllFiles,
  sizeOfFolder,
  StorageError,
} from '../../../state/storage/index.ts'
import { exists, freeName, syncDirectory } from '../../../state/storage/whole-file.ts'
import type { Height } from '../../../core/types/index.ts'
import type { LocalIdentity } from '../signing/own-keys.ts'

/** LevelDB has skipped a block in its write-ahead log. The next start would not notice, because the log is gone. */
export class LogGap extends StorageError {
  constructor(height: Height) {
    super('corrupted', `the write-ahead log is corrupted: it lacks block ${height}, but has later ones`)
  }
}

/** The damaged part, by the code of a StorageError or TrieError. No other error is a sign of damage. */
const damagedParts = new Map<unknown, 'pages' | 'database'>([
  ['missing-page', 'pages'],
  ['bad-page', 'pages'],
  ['bad-trie', 'pages'],
  ['bad-checkpoint', 'database'],
  ['missing-data', 'database'],
  ['corrupted', 'database'],
])

/** How often a finished rebuild looks for a peer. */
const pollMs = 500

/** Prepares a stopped node's home for repair on the next start.
 *  @returns false if the error is not damage, or if repair needs the operator, in which case the reason is logged.
 *  @throws an I/O error. */
export async function prepareRepair({
  home,
  error,
  log,
  ...check
}: FullCheck & {
  readonly home: string
  readonly error: unknown
  readonly log: Log
}): Promise<boolean> {
  const { code, message = '' } = (error ?? {}) as { code?: unknown; message?: string }
  const part = damagedParts.get(code)
  if (part === undefined) return false
  const paths = homePaths(home)
  if (!exists(paths.database)) return false
  const pages = pagesDirectory(paths.database)
  if (part === 'pages' && exists(pages) && !exists(damagedPages(paths.database))) {
    log.warn({ reason: message }, 'trie pages are corrupted; rebuilding them from the blocks')
    await rename(pages, damagedPages(paths.database))
    return true
  }
  if (!(error instanceof LogGap) && (await repairTables(paths.database, check))) {
    log.warn({ reason: message }, "LevelDB's files were corrupted and are repaired; restarting")
    return true
  }
  if (exists(paths.damagedDatabase)) {
    const about = { reason: message, path: paths.damagedDatabase }
    log.error(about, 'the database was corrupted again during repair; the disk may be failing')
    return false
  }
  const [neededBytes, { bavail, bsize }] = [await sizeOfFolder(paths.database), await statfs(paths.database)]
  if (neededBytes > bavail * bsize) {
    const about = { reason: message, neededBytes, freeBytes: bavail * bsize }
    log.error(about, 'the database is corrupted, and there is not enough disk space to repair it')
    return false
  }
  try {
    await rename(paths.database, paths.damagedDatabase)
  } catch (error) {
    const about = { reason: message, path: paths.database, cause: (error as Error).message }
    log.error(
      about,
      'the database is corrupted and cannot be moved aside; its directory must not be a mount point',
    )
    return false
  }
  await syncDirectory(dirname(paths.database))
  log.warn(
    { reason: message, path: paths.damagedDatabase },
    'the database is corrupted; rebuilding it from its readable blocks and fetching the rest from peers',
  )
  return true
}

function damagedPages(database: string): string {
  return `${pagesDirectory(database)}.damaged`
}

/** Call when the trie has reached the last block, which checks each of its roots against a header. */
export async function removeDamagedPages(database: string): Promise<void> {
  await rm(damagedPages(database), { recursive: true, force: true })
}

/** A compaction that meets one flipped bit stops all writes until LevelDB is opened again.
 *  @returns whether any file was repaired, and none is lost. */
async function repairTables(database: string, check: FullCheck): Promise<boolean> {
  const findings = await repairAllFiles(database, check)
  return (
    findings.some(({ droppedBytes }) => droppedBytes === undefined) && !findings.some(({ isLost }) => isLost)
  )
}

/** Opens the database under repair, if any, and salvages the data that peers cannot supply. */
export async function openOldDatabase(options: {
  readonly home: string
  readonly localIdentity: LocalIdentity
  readonly store: ChainStore
  readonly log: Log
  /** Called if a later read of it fails. The rebuild would take the data for lost, so the node must stop. */
  readonly onFailure?: (error: StorageError) => void
}): Promise<OldDatabase | undefined> {
  const { home, localIdentity, store, log, onFailure } = options
  const path = homePaths(home).damagedDatabase
  if (!exists(path)) return undefined
  const old = await OldDatabase.open(path, localIdentity.genesis, onFailure).catch(async (error: unknown) => {
    // The operator may go on without it. Assume that this validator has signed before.
    if (error instanceof StorageError && error.code === 'open-failed')
      await store.noteSigningNumber(1, { sync: true })
    throw error
  })
  try {
    // Carry over the number of the latest signature, against which the signing record is checked.
    await store.noteSigningNumber(old.signingNumber, { sync: true })
    const batches = await old.carryOver(store)
    log.info({ blocks: old.tipHeight, batches }, 'recovering blocks from the corrupted database')
    return old
  } catch (error) {
    await old.close()
    throw error
  }
}

interface RebuildEnd {
  readonly path: string
  readonly store: Pick<ChainStore, 'tip' | 'recordedIdAt'>
  readonly replica: Pick<ChainReplica, 'onFinal' | 'bestKnownHeight'>
  /** The last block that the node is known to have had, from the old database and its signing record. */
  readonly hadHeight: Height
  readonly hasPeer: () => boolean
  readonly log: Log
}

/** Ends the rebuild when the new database has all blocks of the old one. It deletes the old one only if that could be
 *  read completely. Otherwise its last block is unknown, so the rebuild ends when the node has caught up with a peer or
 *  has a later block, and the old database is kept under another name. @returns a function that stops waiting. */
export function endRepairWhenDone(old: OldDatabase, options: RebuildEnd): () => Promise<void> {
  const { path, store, replica, hadHeight, hasPeer, log } = options
  async function end(): Promise<void> {
    const { height, blockId } = old.tip
    // A node that prunes may have joined at a later era.
    if (old.isWhole && (store.recordedIdAt(height) ?? blockId) === blockId) {
      await old.remove()
      return log.info({ height }, 'database repaired')
    }
    const kept = freeName(`${path}-${height}`)
    await old.close()
    await rename(path, kept)
    log.warn(
      { height, path: kept },
      'database rebuilt; the old one is kept, because parts of it could not be copied. Delete it if no message is missing',
    )
  }
  let ending: Promise<void> | undefined
  function check(): void {
    const { height } = store.tip
    const isUpToDate = height > hadHeight || (hasPeer() && height >= replica.bestKnownHeight)
    if (height < hadHeight || !(old.isWhole || isUpToDate)) return
    stop()
    ending = end().catch((error: unknown) =>
      log.warn({ error, path }, 'could not remove the corrupted database; the next start tries again'),
    )
  }
  const timer = setInterval(check, pollMs)
  const unsubscribe = replica.onFinal(check)
  function stop(): void {
    clearInterval(timer)
    unsubscribe()
  }
  if (!old.isWhole)
    log.warn(
      { path },
      'parts of the corrupted database cannot be read; it may have blocks that only peers can supply',
    )
  check()
  return async () => {
    stop()
    await ending
  }
}
