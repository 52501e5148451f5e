// The job of the backup unit: a backup on the local disk, a snapshot of it in the repository, and the record of both.
import { lstatSync, readdirSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { backUp } from '../home/backup/backup.ts'
import { settingNames } from '../home/backup/contents.ts'
import { type LastBackup, readLastBackup, runningHere, writeLastBackup } from '../home/backup/last-backup.ts'
import { accountsPathOf, loadSettings } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { peerIdOfHome } from '../home/keys.ts'
import { filesOfCopy, Room } from '../storage/index.ts'
import { exists } from '../storage/whole-file.ts'
import { toError } from '../util/errors.ts'
import { forgetSnapshots, storeSnapshot } from './restic.ts'
import { ServiceError, type System, type Variables } from './system.ts'

interface Job {
  readonly system: System
  /** The unit's variables. */
  readonly env: Variables
  readonly home: string
  readonly directory: string
  /** Stored in the snapshot beside the backup. */
  readonly others: readonly string[]
  readonly print: (text: string) => void
  /** Words an error for the record. */
  readonly explain: (error: Error) => string
}

const roundsMax = 10

/** The paths whose change starts a backup: keys, lists and accounts. */
export function watchedPaths(home: string, accountsFile: string): string[] {
  return [homePaths(home).keys, ...settingNames.map((name) => join(home, name)), accountsFile]
}

/** systemd ignores changes while the job runs, so the job repeats itself after one. @throws its last round's error */
export async function runScheduledBackup(job: Job): Promise<void> {
  for (let round = 1; ; round += 1) {
    const before = versionsOf(job)
    const error = await backUpOnce(job).catch(toError)
    if (round < roundsMax && versionsOf(job) !== before) continue
    if (error !== undefined) throw error
    return
  }
}

async function backUpOnce(job: Job): Promise<undefined> {
  const { home, explain } = job
  const running = runningHere()
  const earlier = await readLastBackup(home)
  let stored = { time: earlier?.time ?? running.since, hasSucceeded: earlier?.hasSucceeded ?? false }
  // The backup matters most when the home's disk is failing.
  const tryToRecord = (record: LastBackup) => {
    try {
      writeLastBackup(home, record)
    } catch {
      // The node raises its alarm once the backup is overdue.
    }
  }
  tryToRecord({ ...earlier, ...stored, running })
  try {
    const { time, number } = await storeBackup(job)
    stored = { time, hasSucceeded: true }
    tryToRecord({ ...stored, running })
    await forgetSnapshots(job.system, job.env, number)
    writeLastBackup(home, stored)
  } catch (error) {
    tryToRecord({ ...stored, failure: explain(toError(error)) })
    throw error
  }
}

/** @returns the backup's time, and its snapshot's number. */
async function storeBackup(job: Job): Promise<{ readonly time: number; readonly number: number }> {
  const { system, env, home, directory, others, print } = job
  requireOwnCopy(directory)
  const settings = loadSettings({ home, env })
  const { time } = await backUp({
    home,
    directory,
    settings,
    hasKeys: true,
    hasDatabase: true,
    onProgress: () => undefined,
    onWarning: print,
  })
  requireRoom(env.RESTIC_REPOSITORY ?? '', home, directory)
  const { number, summary } = await storeSnapshot(system, env, {
    paths: [directory, ...others],
    peerId: peerIdOfHome(directory),
    formerPeerIds: settings.config.denylist,
  })
  print(summary.trim())
  return { time, number }
}

/** Beside the database, the node's user can put a directory in the copy's place, whose symlinks would choose what root
 *  deletes. @throws ServiceError */
function requireOwnCopy(directory: string): void {
  const uid = lstatSync(directory, { throwIfNoEntry: false })?.uid ?? 0
  if (uid !== 0 && uid !== process.geteuid?.() && uid === statSync(dirname(directory)).uid)
    throw new ServiceError(`${directory}: the backup's copy must belong to root; move it away`)
}

/** restic checks for no space, and a local repository may be on a disk of the node. The estimate is the size of the
 *  files that are newer than the repository's last snapshot. @throws StorageError */
function requireRoom(repository: string, home: string, directory: string): void {
  const path = repository.replace(/^local:/, '')
  const snapshots = join(path, 'snapshots')
  if (!isAbsolute(path) || !exists(snapshots)) return
  const { database, signingRecord } = homePaths(home)
  const room = new Room(path, [home, database, dirname(signingRecord)])
  if (!room.isShared) return
  const sinceMs = Math.max(
    0,
    ...readdirSync(snapshots).map((name) => statSync(join(snapshots, name)).mtimeMs),
  )
  const copy = join(directory, 'database')
  let sizeBytes = 0
  for (const name of filesOfCopy(copy)) {
    const { size, mtimeMs } = statSync(join(copy, name))
    if (mtimeMs > sinceMs) sizeBytes += size
  }
  room.require(sizeBytes, 'a repository on another machine')
}

/** Changes whenever a watched file does. A file that cannot be read fails the backup itself. */
function versionsOf({ home, env, others }: Job): string {
  const versionOf = (path: string, depth = 0): unknown => {
    const stats = statSync(path, { throwIfNoEntry: false })
    if (stats?.isDirectory() !== true) return [path, stats?.ino, stats?.size, stats?.mtimeMs]
    return depth > 0 ? path : readdirSync(path).map((name) => versionOf(join(path, name), 1))
  }
  try {
    const accountsFile = accountsPathOf(home, loadSettings({ home, env }).config)
    return JSON.stringify([...watchedPaths(home, accountsFile), ...others].map((path) => versionOf(path)))
  } catch {
    return ''
  }
}
