// The job of the backup unit: a backup on the local disk, a snapshot of it that has been read back from the repository,
// and the record of both.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { backUp } from '../home/backup/backup.ts'
import { type LastBackup, readLastBackup, runningHere, writeLastBackup } from '../home/backup/last-backup.ts'
import { accountsPathOf, loadSettings } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { peerIdOfHome } from '../home/keys.ts'
import { quietly, restrictRoot } from '../home/root-access.ts'
import { inDirectory } from '../home/root-directories.ts'
import { asOwner, isRestricted, withoutAliases } from '../storage/identity.ts'
import { filesOfCopy, Room } from '../storage/index.ts'
import { behindLinks, exists } from '../storage/whole-file.ts'
import { toError } from '../util/errors.ts'
import { suggestion } from '../util/spelling.ts'
import { firstFaultIn, variablesIn } from './environment-file.ts'
import { units } from './layout.ts'
import { ifThere, statsOf } from './optional-files.ts'
import { addressOf, Repository, repositoryIdOf } from './restic.ts'
import { checkedParts, checkRepository, prepareFiles, verifySnapshot } from './snapshot-files.ts'
import { removeOldSnapshots, storeSnapshot } from './snapshots.ts'
import { mountsFor } from './survey.ts'
import { ServiceError, type System, type Variables } from './system.ts'

interface Job {
  readonly system: System
  /** The unit's variables. */
  readonly env: Variables
  readonly home: string
  readonly directory: string
  /** Stored in the snapshot beside the backup: the settings directory, and any further paths. */
  readonly others: readonly string[]
  readonly print: (text: string) => void
  /** Returns the sentence that the record gives for an error. */
  readonly explain: (error: Error) => string
}

const roundsMax = 10
/** In the local copy, which is the job's only directory that the node's user cannot change. */
const lockAgesName = 'locks.json'

/** The files whose change starts a backup, besides the keys and /etc/diseq, by the unit that watches each. */
export function watchedFiles(home: string, accountsFile: string): Record<string, string> {
  const { config, guards, denials } = homePaths(home)
  return {
    [units.configChanges]: config,
    [units.guardChanges]: guards,
    [units.denialChanges]: denials,
    [units.accountChanges]: accountsFile,
  }
}

/** systemd ignores changes while the job runs, so the job repeats itself after one. @throws its last round's error */
export async function runScheduledBackup(job: Job): Promise<void> {
  const release = restrictRoot(
    job.home,
    'root',
    [job.env.DISEQ_ACCOUNTS_FILE ?? ''],
    mountsFor(job.system, job.home),
  )
  try {
    const atStart = variablesInFiles(job)
    for (let round = 1; ; round += 1) {
      const current = { ...job, env: withEdits(job.env, atStart, variablesInFiles(job)) }
      const before = versionsOf(current)
      const hasChanged = () => versionsOf(current) !== before
      const error = await backUpOnce(current, () => round === roundsMax && hasChanged()).catch(toError)
      if (round < roundsMax && hasChanged()) continue
      if (error !== undefined) throw error
      return
    }
  } finally {
    release()
  }
}

/** @param missesChange whether a file has changed that no further round will store. */
async function backUpOnce(job: Job, missesChange: () => boolean): Promise<undefined> {
  const { system, env, home, print, explain } = job
  const running = runningHere()
  const earlier = await asOwner(home, readLastBackup)
  const { time = running.since, hasSucceeded = false, checkedPart = 0, repositoryId } = earlier ?? {}
  let stored: LastBackup = { time, hasSucceeded, checkedPart, ...(repositoryId && { repositoryId }) }
  // A failure to write the record must not stop the backup, which matters most when the home's disk is failing.
  const tryToRecord = (record: LastBackup) => {
    try {
      writeLastBackup(home, record)
    } catch {
      // The node raises its alarm once the backup is overdue.
    }
  }
  tryToRecord({ ...earlier, ...stored, running })
  try {
    if (!env.RESTIC_REPOSITORY && !env.RESTIC_REPOSITORY_FILE)
      throw new ServiceError(
        faultInVariables(job) ??
          'RESTIC_REPOSITORY is not set; set it in /etc/diseq/backup.env, and run "systemctl start diseq-backup"',
      )
    const note = await inCopy(job, async (copy) => {
      const { files, source } = await copyHome(job, copy)
      const repository = new Repository({
        system,
        variables: env,
        note: print,
        lockAgesFile: join(copy, lockAgesName),
      })
      const { snapshot, all, summary } = await storeSnapshot(repository, source, files.paths)
      print(summary.trim())
      // A part that fails is checked again, so the alarm stays until the damage is repaired.
      const part = (checkedPart % checkedParts) + 1
      await checkRepository(repository, part)
      await verifySnapshot(repository, snapshot.id, files)
      stored = {
        time: files.contents.time,
        hasSucceeded: true,
        checkedPart: part,
        repositoryId: repositoryIdOf(env),
      }
      tryToRecord({ ...stored, running })

      const [missing] = files.missing
      if (missing !== undefined)
        throw new ServiceError(`the snapshot is stored, but lacks ${missing}, which leads to no file`)
      const outdated = outdatedVariable(job)
      if (outdated !== undefined)
        return `no snapshot is removed, because the job ran with another ${outdated} than /etc/diseq has; run "systemctl start diseq-backup", and check for a drop-in that overrides it`
      return isRemovalWanted(job)
        ? removeOldSnapshots(repository, source, { verified: snapshot, all })
        : undefined
    })
    if (missesChange())
      throw new ServiceError(
        `the last snapshot lacks a change, because files changed during ${roundsMax} backups in a row; run "systemctl start diseq-backup"`,
      )
    if (note !== undefined) print(`Note: ${note}.`)
    writeLastBackup(home, { ...stored, ...(note !== undefined && { note }) })
  } catch (error) {
    tryToRecord({ ...stored, failure: withoutAliases(explain(toError(error))) })
    throw error
  }
}

/** Runs work in the directory of the local copy. The node's user must not be able to change what the job stores and
 *  compares, so the job refuses a directory in which it would have to work as that user. @throws ServiceError */
function inCopy<T>({ directory }: Job, work: (copy: string) => Promise<T>): Promise<T> {
  const target = behindLinks(directory)
  if (target !== directory && !exists(target))
    throw new ServiceError(`${directory}: the symlink target ${target} does not exist; mount its disk`)
  return inDirectory(directory, async (copy) => {
    // Where root runs the node, no restriction applies, but the owner of the parent could still exchange the directory.
    const isParents = (uid = statsOf(copy)?.uid ?? 0) =>
      uid !== 0 && uid !== process.geteuid?.() && uid === statsOf(dirname(directory))?.uid
    if (isRestricted(copy) || isParents())
      throw new ServiceError(
        `${directory}: the backup's copy must belong to root, and be closed to the node's user; move it away, or correct its share's mount options`,
      )
    return work(copy)
  })
}

/** Replaces the backup on the local disk. */
async function copyHome({ env, home, others, print }: Job, directory: string) {
  const settings = loadSettings({ home, env })
  const options = { hasKeys: true, hasDatabase: true, onProgress: () => undefined, onWarning: print }
  const contents = await backUp({ home, directory, settings, ...options })
  requireRoom(addressOf(env), home, directory)
  const [id, formerPeerIds] = [env.BACKUP_ID || undefined, settings.config.denylist]
  return {
    files: prepareFiles(directory, contents, others),
    source: { id, peerId: peerIdOfHome(directory), formerPeerIds, height: contents.database?.height ?? 0 },
  }
}

/** In the order in which the unit loads them. */
function environmentFilesOf({ others: [settings] }: Job): string[] {
  return settings === undefined ? [] : ['diseq.env', 'backup.env'].map((name) => join(settings, name))
}

function variablesInFiles(job: Job): Variables {
  const files = environmentFilesOf(job).map((path) => variablesIn(quietly(() => readFileSync(path, 'utf8'))))
  return Object.assign({}, ...files)
}

/** systemd reads the environment files only when it starts the job, so a later round must apply their edits itself. */
function withEdits(env: Variables, before: Variables, after: Variables): Variables {
  const edited = Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name])
  const edits = Object.fromEntries(edited.map((name) => [name, after[name]]))
  return Object.fromEntries(Object.entries({ ...env, ...edits }).filter(([, value]) => value !== undefined))
}

/** A variable that the files set to another value than the job has, as after an edit while the job was starting or
 *  running. The node's own variables do not matter to the repository. */
function outdatedVariable(job: Job): string | undefined {
  const variables = Object.entries(variablesInFiles(job))
  return variables.find(([name, value]) => !name.startsWith('DISEQ_') && job.env[name] !== value)?.[0]
}

/** The first line of the job's environment files that systemd has misread. */
function faultInVariables(job: Job): string | undefined {
  return environmentFilesOf(job)
    .map((path) =>
      firstFaultIn(
        path,
        ifThere(() => readFileSync(path, 'utf8')),
      ),
    )
    .find((fault) => fault !== undefined)
}

/** @throws ServiceError if a setting is not understood, because it may have been meant to keep every snapshot. */
function isRemovalWanted(job: Job): boolean {
  const { BACKUP_FORGET = 'on', ...others } = job.env
  const isOff = /^(off|no|false|0)$/i.test(BACKUP_FORGET)
  const misspelt = Object.keys(others).find((name) => /^backup.?for|forget/i.test(name))
  const doubt =
    faultInVariables(job) ??
    (misspelt && !isOff
      ? `${misspelt}: unknown variable${suggestion(misspelt, ['BACKUP_FORGET'])}`
      : undefined) ??
    (isOff || /^(on|yes|true|1)$/i.test(BACKUP_FORGET)
      ? undefined
      : `BACKUP_FORGET: expected on or off, got ${JSON.stringify(BACKUP_FORGET)}`)
  if (doubt !== undefined) throw new ServiceError(`the snapshot is stored, but none was removed: ${doubt}`)
  return !isOff
}

/** Refuses a snapshot that would fill one of the node's disks. A local repository may be on such a disk, and restic
 *  does not check the free space. The snapshot's size is estimated from the database files that are newer than the
 *  repository's last snapshot. @throws StorageError */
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
    const paths = [homePaths(home).keys, ...Object.values(watchedFiles(home, accountsFile)), ...others]
    return JSON.stringify(paths.map((path) => versionOf(path)))
  } catch {
    return ''
  }
}
