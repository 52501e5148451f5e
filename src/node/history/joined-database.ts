// At startup, replaces the node's database with the one that state sync downloaded (state-sync.ts). Pending messages,
// evidence and the number of the validator's latest signature are carried over, because peers cannot supply them. The
// sequence is crash-safe: the new database is moved into place only when complete, and the old one is deleted last.
import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { HomePaths } from '../../home/home-paths.ts'
import type { Log } from '../../replica/ports.ts'
import { carryToJoined, LevelStore } from '../../storage/index.ts'
import { syncDirectory } from '../../storage/whole-file.ts'
import type { Genesis } from '../../types/index.ts'

export async function takeJoinedDatabase({
  paths,
  genesis,
  log,
}: {
  readonly paths: Pick<HomePaths, 'database' | 'joiningDatabase' | 'leftDatabase'>
  readonly genesis: Genesis
  readonly log: Log
}): Promise<void> {
  const { database, joiningDatabase, leftDatabase } = paths
  const isInterrupted = existsSync(leftDatabase) && !existsSync(database) && existsSync(joiningDatabase)
  if (!isInterrupted && existsSync(joiningDatabase)) {
    // Opening the old database acquires the home's lock.
    const level = await LevelStore.open(database)
    try {
      if (!(await complete(level, paths, genesis))) {
        await rm(joiningDatabase, { recursive: true, force: true })
        return
      }
      await rm(leftDatabase, { recursive: true, force: true })
      await rename(database, leftDatabase)
    } finally {
      await level.close()
    }
  }
  if (existsSync(joiningDatabase)) {
    await rename(joiningDatabase, database)
    await syncDirectory(dirname(database))
    log.info({}, 'state sync: switched to the database that starts at the latest era')
  }
  await rm(leftDatabase, { recursive: true, force: true })
}

/** Copies local-only data into the new database. @returns false if the new database is incomplete. */
async function complete(
  old: LevelStore,
  { joiningDatabase }: Pick<HomePaths, 'joiningDatabase'>,
  genesis: Genesis,
): Promise<boolean> {
  const level = await LevelStore.open(joiningDatabase)
  try {
    return await carryToJoined({ old, joined: level, genesis })
  } finally {
    await level.close()
  }
}
