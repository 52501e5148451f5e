// The job of the backup unit: a backup on the local disk, a snapshot of it that has been read back from the repository,
// and the record of both. The home's owner makes the backup and the record. Root has the secrets, and runs restic.
import { readdirSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isBackup } from '../../state/home/backup/contents.ts'
import { nodeVariablesIn } from '../../state/home/owner-process.ts'
import { otherOwnerOf } from '../../state/home/owner.ts'
import { workName } from '../../state/home/backup/destination.ts'
import { digestOfBackup } from '../../state/home/backup/digest.ts'
import { type LastBackup, runningHere } from '../../state/home/backup/last-backup.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { filesOfCopy, Room } from '../../state/storage/index.ts'
import { behindLinks, exists, makeFolderSync } from '../../state/storage/whole-file.ts'
import { toError } from '../../util/errors.ts'
import { suggestion } from '../../util/spelling.ts'
import { type Attempt, digestOfSettings, writeAttempt } from './backup-trigger.ts'
import { canReplacePath } from '../../state/home/root-paths.ts'
import { readVariables } from './environment-file.ts'
import { units } from './layout.ts'
import { isSymlink, namesIn, statsOf } from './optional-files.ts'
import { type NodeHome, type RunTask, withOwnerOf } from './owner-tasks.ts'
import { chownCommand } from './ownership.ts'
import { directoryOf, Repository, repositoryIdOf } from './restic.ts'
import { readSettingFiles, type SettingFiles, stageSettings } from './saved-settings.ts'
import { checkedParts, checkRepository, lastKeyFiles, verifySnapshot } from './snapshot-files.ts'
import { listSnapshots, removeOldSnapshots, snapshotsOf, storeSnapshot } from './snapshots.ts'
import { inPrivateDirectory, outputOf, ServiceError, type System, type Variables } from './system.ts'
import { settingsOfUnit, unsavedSettingOf, variablesOfNode } from './unit-settings.ts'

interface Job {
  readonly system: System
  /** The unit's variables. The settings files override them. */
  readonly env: Variables
  readonly home: string
  /** Of the local copy, unless BACKUP_DIR names another. */
  readonly directory: string
  /** Stored in the snapshot beside the backup: the settings directory, and any further paths. */
  readonly others: readonly string[]
  readonly print: (text: string) => void
  /** Returns the sentence that the record gives for an error. */
  readonly explain: (error: Error) => string
}

interface Run extends Job {
  readonly runTask: RunTask
  /** A directory that only root can enter. */
  readonly state: string
}

/** @throws the error that it has recorded in the home. */
export function runScheduledBackup(job: Job): Promise<void> {
  const run = (state: string) =>
    withOwnerOf(job.home, (runTask) => backUpAndRecord({ ...job, runTask, state }), { onWarning: job.print })
  return job.env.STATE_DIRECTORY ? run(job.env.STATE_DIRECTORY) : inPrivateDirectory(run)
}

async function backUpAndRecord(run: Run): Promise<void> {
  const { home, runTask, print, explain } = run
  const running = runningHere()
  const {
    failure,
    note,
    running: _,
    ...earlier
  } = (await runTask('readLastBackup', home)) ?? { time: running.since, hasSucceeded: false }
  let stored: LastBackup = earlier
  // A failure to write the record must not stop the backup, which matters most when the home's disk is failing. The node
  // raises its alarm once the backup is overdue.
  const tryToRecord = (record: LastBackup) => runTask('writeLastBackup', home, record).catch(() => undefined)
  await tryToRecord({ ...stored, ...(failure && { failure }), ...(note && { note }), running })
  try {
    const remark = await backUp(run, stored.checkedPart ?? 0, (record) => {
      stored = record
      return tryToRecord({ ...record, running })
    })
    if (remark !== undefined) print(`Note: ${remark}.`)
    await runTask('writeLastBackup', home, { ...stored, ...(remark !== undefined && { note: remark }) })
  } catch (error) {
    await tryToRecord({ ...stored, failure: explain(toError(error)) })
    throw error
  }
}

/** @param onStored is called once the snapshot has been read back.
 *  @returns why no old snapshot was removed, if that is no failure. */
async function backUp(
  run: Run,
  checkedPart: number,
  onStored: (record: LastBackup) => Promise<void>,
): Promise<string | undefined> {
  const { system, home, runTask, state, print } = run
  const [settings, ...further] = run.others
  const files: SettingFiles = settings === undefined ? new Map() : readSettingFiles(settings)
  const settingsDigest = await digestOfSettings(system, files)
  const attemptWith = async (accountsFile: string): Promise<Attempt> => {
    const homeDigest = await runTask('digestOfHome', home, accountsFile)
    const attempt = {
      time: Date.now(),
      isStored: false,
      home,
      accountsFile,
      settings,
      homeDigest,
      settingsDigest,
    }
    writeAttempt(state, attempt)
    return attempt
  }
  // Invalid settings count as an attempt too, or the timer would start the job every minute.
  await attemptWith(homePaths(home).accounts)
  const { env, node, unsaved } = await readSettings(run)
  const attempt = await attemptWith(await runTask('accountsFileOf', node))

  const copy = await prepareCopy(run, env.BACKUP_DIR || run.directory)
  const contents = await runTask('copyHome', node, copy)
  requireRoom(directoryOf(env), home, copy)
  const repository = new Repository({ system, variables: env, note: print })
  const source = { id: env.BACKUP_ID || undefined, ...(await runTask('peerIdsOf', node)) }
  const earlier = snapshotsOf(source, await listSnapshots(repository))
  // A part that fails is checked again, so the alarm stays until the damage is repaired.
  const part = (checkedPart % checkedParts) + 1
  // The local copy notices a lost key only while it has that key itself.
  const saved = await lastKeyFiles(repository, earlier).catch(async (error: unknown) => {
    // If the cause is damage, the check describes it better.
    await checkRepository(repository, part)
    throw error
  })
  if (saved) await runTask('requireKeysOf', node, copy, `snapshot ${saved.id.slice(0, 8)}`, saved.files)

  const staged = stageSettings(state, files, copy)
  const paths = [copy, staged, ...further.filter(exists).map((path) => realpathSync(path))]
  const { snapshot, all, summary } = await storeSnapshot(repository, source, {
    paths,
    height: contents.database?.height ?? 0,
    last: earlier[0],
  })
  print(summary.trim())
  const digest = digestOfBackup(contents)
  // If a check fails, each repeat would add a snapshot, and remove none.
  writeAttempt(state, { ...attempt, isStored: true, homeDigest: digest })
  await checkRepository(repository, part)
  await verifySnapshot(repository, snapshot.id, { copy, staged, contents })
  await onStored({
    time: contents.time,
    hasSucceeded: true,
    checkedPart: part,
    repositoryId: repositoryIdOf(env),
    digest,
  })

  const dangling = [...files]
    .filter(([, file]) => file === undefined)
    .map(([name]) => join(settings ?? '', name))
  const [missing] = [...dangling, ...further.filter((path) => !exists(path))]
  if (missing !== undefined)
    throw new ServiceError(`the snapshot is stored, but lacks ${missing}, which leads to no file`)
  if (unsaved !== undefined) throw new ServiceError(`the snapshot is stored, but ${unsaved}`)
  // The operator may have turned the removal off since the job began.
  return isRemovalWanted(env) && isRemovalWanted((await readSettings(run)).env)
    ? removeOldSnapshots(repository, source, { verified: snapshot, all })
    : undefined
}

/** @returns the job's variables, the node's, and what a drop-in sets instead of the files. @throws ServiceError */
async function readSettings({ system, env: ofUnit, home, others: [settings] }: Job) {
  const [nodeFile, backupFile] = [join(settings ?? '', 'diseq.env'), join(settings ?? '', 'backup.env')]
  const [ofNode = {}, ofBackup = {}] =
    settings === undefined ? [] : [readVariables(nodeFile), readVariables(backupFile)]
  const env: Variables = { ...ofUnit, ...ofNode, ...ofBackup }
  if (!env.RESTIC_REPOSITORY && !env.RESTIC_REPOSITORY_FILE)
    throw new ServiceError(
      'RESTIC_REPOSITORY is not set; set it in /etc/diseq/backup.env, and run "systemctl start diseq-backup"',
    )
  const [nodeUnit, backupUnit] = [
    await settingsOfUnit(system, units.node),
    await settingsOfUnit(system, units.backup),
  ]
  const node: NodeHome = { home, env: nodeVariablesIn({ ...env, ...variablesOfNode(nodeUnit, ofNode) }) }
  const { DISEQ_HOME: served = home } = node.env
  if (statsOf(served)?.ino !== statsOf(home)?.ino)
    throw new ServiceError(
      `the node runs ${served}, but the job backs up ${home}; run "diseq service install"`,
    )
  const unsaved =
    unsavedSettingOf(units.node, nodeUnit, nodeFile) ?? unsavedSettingOf(units.backup, backupUnit, backupFile)
  return { env, node, unsaved }
}

/** Creates the directory of the local copy, and gives it to the home's owner.
 *  @returns its real path. @throws ServiceError */
async function prepareCopy({ system, home }: Job, directory: string): Promise<string> {
  const owner = otherOwnerOf(home)
  const isLink = isSymlink(directory)
  if (isLink && !exists(behindLinks(directory)))
    throw new ServiceError(
      `${directory}: the symlink target ${behindLinks(directory)} does not exist; mount its disk`,
    )
  if (isLink && owner !== undefined && canReplacePath(directory, owner))
    throw new ServiceError(
      `${directory}: the node's user can redirect this symlink; remove it, or name its target as BACKUP_DIR`,
    )
  // The job's umask must not close a new parent to the owner.
  const umask = process.umask(0o022)
  try {
    makeFolderSync(dirname(directory))
    makeFolderSync(directory, 0o700)
  } finally {
    process.umask(umask)
  }
  // Beside the database, the owner can put a symlink here at any moment. Neither `chown` nor restic follows it.
  const copy = isLink ? realpathSync(directory) : join(realpathSync(dirname(directory)), basename(directory))
  if (owner === undefined || statSync(copy).uid === owner.uid) return copy
  const names = namesIn(copy).filter((name) => name !== 'lost+found')
  if (names.length > 0 && !names.includes(workName) && !isBackup(copy))
    throw new ServiceError(
      `${directory}: it is neither empty nor a backup; set BACKUP_DIR to another directory`,
    )
  outputOf(await system.run(chownCommand([copy], `${owner.uid}:${owner.gid}`)), `chown of ${directory}`)
  return copy
}

/** @throws ServiceError if a setting is not understood, because it may have been meant to keep every snapshot. */
function isRemovalWanted({ BACKUP_FORGET = 'on', ...others }: Variables): boolean {
  if (/^(off|no|false|0)$/i.test(BACKUP_FORGET)) return false
  const misspelt = Object.keys(others).find((name) => /^backup.?for|forget/i.test(name))
  if (misspelt === undefined && /^(on|yes|true|1)$/i.test(BACKUP_FORGET)) return true
  const doubt =
    misspelt === undefined
      ? `BACKUP_FORGET: expected on or off, got ${JSON.stringify(BACKUP_FORGET)}`
      : `${misspelt}: unknown variable${suggestion(misspelt, ['BACKUP_FORGET'])}`
  throw new ServiceError(`the snapshot is stored, but none was removed: ${doubt}`)
}

/** Refuses a snapshot that would fill one of the node's disks. A local repository may be on such a disk, and restic
 *  does not check the free space. The snapshot's size is estimated from the database files that are newer than the
 *  repository's last snapshot. @throws StorageError */
function requireRoom(path: string | undefined, home: string, directory: string): void {
  if (path === undefined) return
  const snapshots = join(path, 'snapshots')
  if (!exists(snapshots)) return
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
