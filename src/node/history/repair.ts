// The repairs that need the node stopped, for damage to no part that a running node repairs alone. All trie pages are
// rebuilt from the blocks, or LevelDB's tables are repaired in place. For any other damage, a new database is built
// from the old one's blocks, each verified as if received from a peer; only damaged blocks are fetched from peers.
// The signing record is never touched.
import { existsSync } from 'node:fs'
import { rename, rm, statfs } from 'node:fs/promises'
import { homePaths } from '../../home/home.ts'
import type { Replica } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import { type ChainStore, findingsIn, OldDatabase, pagesDirectory } from '../../storage/index.ts'
import { sizeOfFolder } from '../metrics/node-metrics.ts'
import type { LocalIdentity } from '../signing/own-keys.ts'

/** Storage and trie error codes that indicate damage. The signing record uses different codes. */
const damageCodes: readonly unknown[] = [
  'corrupted',
  'missing-page',
  'bad-page',
  'bad-trie',
  'bad-checkpoint',
  'missing-data',
]

/** Prepares a stopped node's home for repair on the next start.
 *  @returns false if the error is not damage, or if repair needs the operator, in which case the reason is
 *  logged. */
export async function prepareRepair({
  home,
  error,
  log,
}: {
  readonly home: string
  readonly error: unknown
  readonly log: Log
}): Promise<boolean> {
  const { code, message = '' } = (error ?? {}) as { code?: unknown; message?: string }
  const paths = homePaths(home)
  if (!damageCodes.includes(code) || !existsSync(paths.database)) return false
  const pages = pagesDirectory(paths.database)
  // Match on the message, because errors from the trie thread arrive as text.
  if (/\btrie page \d+/.test(message) && existsSync(pages)) {
    log.warn({ reason: message }, 'trie pages are corrupted; rebuilding them from the blocks')
    await rm(pages, { recursive: true })
    return true
  }
  // The next start would not notice a gap in the log, which LevelDB has discarded by now.
  if (!message.includes('write-ahead log') && (await repairTables(paths.database))) {
    log.warn({ reason: message }, "LevelDB's files were corrupted and are repaired; restarting")
    return true
  }
  if (existsSync(paths.damagedDatabase)) {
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
  log.warn(
    { reason: message, path: paths.damagedDatabase },
    'the database is corrupted; rebuilding it from its readable blocks and fetching the rest from peers',
  )
  return true
}

/** A compaction that meets one flipped bit stops all writes until LevelDB is opened again.
 *  @returns whether any file was repaired, and none is lost. */
async function repairTables(database: string): Promise<boolean> {
  const findings = await findingsIn(database, { repairs: true })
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
}): Promise<OldDatabase | undefined> {
  const { home, localIdentity, store, log } = options
  const path = homePaths(home).damagedDatabase
  if (!existsSync(path)) return undefined
  const old = await OldDatabase.open(path, localIdentity.genesis)
  // Carry over the number of the latest signature, against which the signing record is checked. If the old database is
  // unreadable, assume that this validator has signed before.
  await store.noteSigningNumber(old?.signingNumber ?? 1, { sync: true })
  if (old === undefined) {
    log.warn({ path }, 'the corrupted database is unreadable; syncing the chain from peers')
    await rm(path, { recursive: true, force: true })
    return undefined
  }
  const batches = await old.carryOver(store)
  log.info({ blocks: old.tipHeight, batches }, 'recovering blocks from the corrupted database')
  return old
}

/** Removes the old database when the new one has all of its blocks. */
export function endRepairWhenDone(
  old: OldDatabase,
  { replica, log }: { readonly replica: Pick<Replica, 'head' | 'onFinal'>; readonly log: Log },
): void {
  const finish = () => {
    old.remove().then(
      () => log.info({ height: old.tip.height }, 'database repaired'),
      (error: unknown) => log.warn({ error }, 'could not remove the corrupted database; delete it manually'),
    )
  }
  if (replica.head.state.height >= old.tip.height) {
    finish()
    return
  }
  const end = replica.onFinal(({ height }) => {
    if (height < old.tip.height) return
    end()
    finish()
  })
}
