// At startup, replaces the node's database with the one that state sync downloaded (state-sync.ts). Pending messages,
// evidence and the number of the validator's latest signature are carried over, because peers cannot supply them. The
// sequence is crash-safe: the new database is moved into place only when complete, and the old one is deleted last.
import { rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { HomePaths } from '../../../state/home/home-paths.ts'
import type { Log } from '../../replica/ports.ts'
import { ChainStore, carryToJoined, isDamage, LevelStore } from '../../../state/storage/index.ts'
import { exists, syncDirectory } from '../../../state/storage/whole-file.ts'
import type { Genesis } from '../../../core/types/index.ts'

export async function takeJoinedDatabase({
  paths,
  genesis,
  keepsAllBlocks,
  log,
}: {
  readonly paths: Pick<HomePaths, 'database' | 'joiningDatabase' | 'leftDatabase' | 'damagedDatabase'>
  readonly genesis: Genesis
  /** Whether the node has `history: all`, which its operator may have set since the download. */
  readonly keepsAllBlocks?: boolean | undefined
  readonly log: Log
}): Promise<void> {
  const { database, joiningDatabase, leftDatabase } = paths
  if (exists(leftDatabase) && !exists(database)) {
    // A crash came between the two renames. The switch starts over.
    await rename(leftDatabase, database)
  }
  if (exists(joiningDatabase)) {
    // Opening the old database acquires the home's lock.
    const level = await LevelStore.open(database)
    try {
      // The repair of a pruned database also uses state sync, whatever the setting.
      const isWanted = !keepsAllBlocks || exists(paths.damagedDatabase)
      if (!(isWanted && (await complete(level, paths, genesis))))
        return await rm(joiningDatabase, { recursive: true, force: true })
      await rm(leftDatabase, { recursive: true, force: true })
      await rename(database, leftDatabase)
    } finally {
      await level.close()
    }
    await rename(joiningDatabase, database)
    await syncDirectory(dirname(database))
    log.info({}, 'state sync: switched to the database that starts at the latest era')
  }
  await rm(leftDatabase, { recursive: true, force: true })
}

/** Copies local-only data into the new database. @returns false if that is incomplete or damaged. */
async function complete(
  old: LevelStore,
  { joiningDatabase }: Pick<HomePaths, 'joiningDatabase'>,
  genesis: Genesis,
): Promise<boolean> {
  let joined: LevelStore | undefined
  try {
    try {
      joined = await LevelStore.open(joiningDatabase)
      await ChainStore.open({ store: joined, genesis, isReadOnly: true })
    } catch (error) {
      // Thrown, it would start a repair of the old database.
      if (isDamage(error)) return false
      throw error
    }
    const isIntact = joined.findings.length === 0 && !joined.hasLostWrites
    return isIntact && (await carryToJoined({ old, joined, genesis }))
  } finally {
    await joined?.close()
  }
}
