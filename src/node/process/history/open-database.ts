// Opens a node's database, first completing any pending state sync switch, and resumes repair if one is in progress.
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type HomePaths, homePaths } from '../../../state/home/home-paths.ts'
import type { Log } from '../../replica/ports.ts'
import {
  ChainStore,
  type FullCheck,
  heightKey,
  LevelStore,
  movePeers,
  NamespaceIndex,
  type OldDatabase,
  PeerFile,
  Repairs,
  StorageError,
} from '../../../state/storage/index.ts'
import { exists } from '../../../state/storage/whole-file.ts'
import { type OnWrite, type OnWriteStart, timedStore } from '../metrics/timed-storage.ts'
import type { LocalIdentity } from '../signing/own-keys.ts'
import { takeJoinedDatabase } from './joined-database.ts'
import { LogGap, openOldDatabase } from './repair.ts'
import { noteFinding } from './scrub.ts'

/** Two logs of 20 MiB hold fewer blocks than this. */
const loggedBlocksMax = 50_000

interface OpenDatabaseOptions extends Pick<FullCheck, 'onProgress'> {
  readonly home: string
  readonly localIdentity: LocalIdentity
  readonly log: Log
  readonly maxOpenFiles: number
  /** Whether the node has `history: all`. */
  readonly keepsAllBlocks?: boolean
  /** Called after each write. */
  readonly onWrite: OnWrite
  readonly onWriteStart?: OnWriteStart
  /** Called when the first write fails, and for anything else that must stop the node. */
  readonly onFailure: (error: StorageError) => void
  /** Registers a function that closes the resource just opened. */
  readonly onOpen: (close: () => Promise<void>) => void
}

/** @returns `old`: the damaged database under repair, if any. @throws StorageError. */
export async function openDatabase(options: OpenDatabaseOptions): Promise<{
  readonly level: LevelStore
  readonly store: ChainStore
  readonly old: OldDatabase | undefined
  readonly peerFile: PeerFile
  readonly namespaces: NamespaceIndex
}> {
  const { home, localIdentity, log, maxOpenFiles, onWrite, onFailure, onOpen, onProgress } = options
  const { genesis } = localIdentity
  const paths = homePaths(home)
  requireDisk(home, paths)
  await takeJoinedDatabase({ paths, genesis, keepsAllBlocks: options.keepsAllBlocks, log })
  const level = await LevelStore.open(paths.database, onFailure, { maxOpenFiles, onProgress })
  onOpen(() => level.close())
  const repairs = new Repairs({
    pause: nextTurn,
    onOutcome: ({ part, reason }, isRepaired) => {
      if (isRepaired) log.warn({ part, reason }, 'repaired a corrupted part of the database')
      else log.error({ part, reason }, 'a part of the database is corrupted and cannot be repaired yet')
    },
  })
  for (const finding of level.findings)
    if (finding.droppedBytes === undefined) noteFinding({ repairs }, finding)
    else
      log.warn(
        { path: finding.path, bytes: finding.droppedBytes },
        'discarded corrupted writes at the end of the database; the blocks will be fetched from peers',
      )
  const database = timedStore(level, onWrite, options.onWriteStart)
  const store = await ChainStore.open({
    store: database,
    genesis,
    repairs,
    onMigration: (percent) => log.info({ percent }, 'migrating the database; it resumes if interrupted'),
  })
  if (level.hasLostWrites) {
    await NamespaceIndex.discard(level)
    requireNoGap(level, store)
  }
  // Damage of no part that can be repaired alone stops the node. The next start rebuilds the database from its blocks.
  store.onLost = onFailure
  const old = await openOldDatabase({ home, localIdentity, store, log, onFailure })
  if (old !== undefined) onOpen(() => old.close())
  const peerFile = new PeerFile(paths.peers)
  await movePeers(database, peerFile).catch((error: unknown) =>
    log.warn({ error }, 'could not migrate the known peers to their own file'),
  )
  return { level, store, old, peerFile, namespaces: new NamespaceIndex(level, store) }
}

/** LevelDB skips a damaged write in its log and applies the later ones. If that write was a block, its validator
 *  changes and convictions are lost too. @throws LogGap */
function requireNoGap(level: LevelStore, { tip, firstHeight }: ChainStore): void {
  for (let height = Math.max(firstHeight, tip.height - loggedBlocksMax); height < tip.height; height += 1)
    if (level.get(heightKey('header', height)) === undefined) throw new LogGap(height)
}

/** Refuses a symlink to an unmounted disk, which would otherwise start a new chain on the underlying file system.
 *  @throws StorageError 'open-failed'. */
function requireDisk(home: string, paths: HomePaths): void {
  const { database, damagedDatabase, joiningDatabase } = paths
  const link = join(home, 'database')
  if (database === link || [database, damagedDatabase, joiningDatabase].some(exists)) return
  throw new StorageError(
    'open-failed',
    `${link}: the symlink target ${database} does not exist; mount its disk, or create that directory for a new database`,
  )
}
