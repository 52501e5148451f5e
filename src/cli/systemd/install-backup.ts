// The part of an installation that sets up encrypted backups: daily, and after each change of keys, accounts or settings.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { type LastBackup, lastBackupPath } from '../../state/home/backup/last-backup.ts'
import { otherOwnerOf } from '../../state/home/owner.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { execLines, program, unitWord } from './drop-ins.ts'
import { readVariables, variablesIn, withVariable } from './environment-file.ts'
import type { Installer } from './installer.ts'
import { isHidden, isInside, units } from './layout.ts'
import { ifThere, isSymlink, namesIn, statsOf, textOf } from './optional-files.ts'
import type { NodeHome, RunTask } from './owner-tasks.ts'
import { closedParentOf, inputsOf, requireReachable, shareFiles } from './ownership.ts'
import { directoryOf, type Password, Repository, repositoryIdOf, withoutPassword } from './restic.ts'
import { listSnapshots, snapshotsOf } from './snapshots.ts'
import { reportingWait, ServiceError, systemdPath, type Variables } from './system.ts'

export interface BackupOptions {
  /** The restic repository. Defaults to the one in backup.env. */
  readonly repository?: string | undefined
  /** Whether a new repository may be on a file system that it should outlive. */
  readonly allowsSameDisk?: boolean | undefined
  /** Returns the password of an existing repository. */
  readonly readPassword?: (() => Password) | undefined
}

/** Backs up at once, unless nothing has changed since a backup that was read back from this repository.
 *  @throws ServiceError */
export async function installBackups(
  installer: Installer,
  node: NodeHome,
  runTask: RunTask,
  options: BackupOptions,
): Promise<void> {
  const { system, layout, notes } = installer
  const { home } = node
  const { repository, readPassword } = options
  const path = layout.backupVariables
  const old = presentVariables(installer, options)
  if (repository === undefined && !old.RESTIC_REPOSITORY && !old.RESTIC_REPOSITORY_FILE) {
    if (readPassword !== undefined)
      throw new ServiceError('--restic-password-file requires --restic-repository')
    notes.push(
      'This node has no backups. Set them up with: diseq service install --restic-repository REPOSITORY',
    )
    return
  }
  const restic = system.find('restic')
  if (restic === undefined)
    throw new ServiceError(
      'restic is not installed, and backups need it; on Debian or Ubuntu, run "apt-get install restic"',
    )
  for (const name of [units.backup, units.timer]) installer.requireUnedited(name)
  let text = withVariable(textOf(path) ?? '', 'BACKUP_ID', old.BACKUP_ID || randomBytes(8).toString('hex'))
  if (repository !== undefined) text = withVariable(text, 'RESTIC_REPOSITORY', repository)
  const variables = variablesIn(text)
  const copy = variables.BACKUP_DIR ?? copyDirectoryOf(installer, home)
  requireOutside([copy, layout.settings], repository)
  const accountsFile = await shareInputs(installer, node, runTask)

  const last = await runTask('readLastBackup', home)
  // A restored home has no record. An installation writes BACKUP_ID only after it has opened the repository.
  const isInUse = (last?.repositoryId ?? (old.BACKUP_ID && repositoryIdOf(old))) === repositoryIdOf(variables)
  const changes: boolean[] = []
  const setsUp = repository !== undefined || readPassword !== undefined
  if (setsUp && !isInUse && !options.allowsSameDisk)
    requireOtherDisk(variables, [home, homePaths(home).database, layout.settings])
  if (setsUp)
    changes.push(
      await setUpRepository(installer, variables, readPassword?.(), {
        isInUse,
        peerIdsOf: () => runTask('peerIdsOf', node),
      }),
    )
  // From now on the node raises its alarm if the job never runs. The record of another repository is dropped before the
  // job's files are written, because a repeated installation no longer sees the change.
  if (last === undefined || variables.RESTIC_REPOSITORY !== old.RESTIC_REPOSITORY)
    await installer.step(`write ${lastBackupPath(home)}`, () =>
      runTask('writeLastBackup', home, { time: Date.now(), hasSucceeded: false }),
    )
  changes.push(await installer.write(path, text, { isSecret: true }))
  await makePrivate(installer, [path, variables.RESTIC_PASSWORD_FILE ?? layout.password])
  if (copy !== layout.backupCopy && namesIn(layout.backupCopy).length > 0)
    notes.push(`The backup's copy is now in ${copy}. Delete the old one, ${layout.backupCopy}.`)

  const used = [homePaths(home).database, home, copy, accountsFile, restic, variables.RESTIC_REPOSITORY ?? '']
  changes.push(await installUnits(installer, home, restic, used))
  if (changes.includes(true) || !isInUse || !isProven(last))
    await installer.step(`back up now: systemctl restart ${units.backup}`, () =>
      backUpNow(installer, home, runTask),
    )
}

/** Once the job is installed, a missing backup.env was lost, unless the command names a repository. @throws ServiceError */
function presentVariables({ layout }: Installer, { repository }: BackupOptions): Record<string, string> {
  const path = layout.backupVariables
  const isRequired = repository === undefined && statsOf(layout.unit(units.backup)) !== undefined
  return isRequired || statsOf(path) || isSymlink(path) ? readVariables(path) : {}
}

async function makePrivate(installer: Installer, paths: readonly string[]): Promise<void> {
  for (const path of paths) if ((statsOf(path)?.mode ?? 0) & 0o077) await installer.run('chmod', 'go=', path)
}

function isProven(last: LastBackup | undefined): boolean {
  return last?.digest !== undefined && last.failure === undefined
}

/** The local copy is on the database's disk, so that it can consist of hard links. */
function copyDirectoryOf({ layout }: Installer, home: string): string {
  const { database } = homePaths(home)
  return diskOf(layout.backupCopy) === diskOf(database) ? layout.backupCopy : `${database}.backup`
}

/** The file system that a path is on, or would be created on. */
function diskOf(path: string): number {
  return statsOf(path)?.dev ?? diskOf(dirname(path))
}

/** The mount point of an unmounted share is an ordinary directory, in which restic would create a repository. One that exists is
 *  accepted wherever it is. @param originals what the backups must outlive. @throws ServiceError */
function requireOtherDisk(variables: Variables, originals: readonly string[]): void {
  const directory = directoryOf(variables)
  if (directory === undefined || statsOf(join(directory, 'config')) !== undefined) return
  const original = originals.find((path) => diskOf(path) === diskOf(directory))
  if (original !== undefined)
    throw new ServiceError(
      `${directory}: a new repository there would be on the same file system as ${original}, and be lost with it; mount its share, choose another machine, or accept that risk with --allow-same-disk`,
    )
}

/** @param backedUp the directories that a snapshot holds. @throws ServiceError */
function requireOutside(backedUp: readonly string[], repository = ''): void {
  const path = repository.replace(/^local:/, '')
  const outer = backedUp.find((each) => path.startsWith('/') && isInside(resolve(path), resolve(each)))
  if (outer !== undefined)
    throw new ServiceError(`${path}: the repository would back itself up; choose one outside ${outer}`)
}

/** The home's owner makes the local copy, without the mounts that a container or the node's sandbox has.
 *  @returns the accounts file. @throws ServiceError if that user cannot reach it, or the home. */
async function shareInputs(installer: Installer, node: NodeHome, runTask: RunTask): Promise<string> {
  const { settings, nodeVariables } = installer.layout
  const ids = otherOwnerOf(node.home)
  if (ids === undefined) return runTask('accountsFileOf', node)
  const user = { name: ids.name ?? String(ids.uid), ids }
  requireReachable(installer, node.home, user)
  const accountsFile = await runTask('accountsFileOf', node)
  await shareFiles(installer, inputsOf(installer, node, accountsFile, user), user)
  const closed = closedParentOf(accountsFile, user)
  if (closed !== undefined && !isInside(closed, settings))
    throw new ServiceError(
      `${accountsFile}: the backups run as the user ${user.name}, who cannot enter ${closed}; move this file to ${settings}, set DISEQ_ACCOUNTS_FILE to it in ${nodeVariables}, and repeat this command`,
    )
  return accountsFile
}

/** The repository is tested before an existing password is replaced, so that a mistake cannot break a working backup.
 *  @returns whether the password changes. @throws ServiceError */
async function setUpRepository(
  installer: Installer,
  variables: Variables,
  password: Password | undefined,
  {
    isInUse,
    peerIdsOf,
  }: {
    readonly isInUse: boolean
    readonly peerIdsOf: () => Promise<{ peerId: string; formerPeerIds: readonly string[] }>
  },
): Promise<boolean> {
  const { system, layout, notes, note } = installer
  const own = ['RESTIC_PASSWORD_FILE', 'RESTIC_PASSWORD_COMMAND'].find((name) => name in variables)
  if (own !== undefined && password !== undefined)
    throw new ServiceError(
      `${layout.backupVariables} sets ${own}; remove that line, or omit --restic-password-file`,
    )
  if (own === undefined)
    notes.push(`Keep a copy of ${layout.password} on another machine: no backup can be restored without it.`)
  if (own === undefined && 'RESTIC_PASSWORD' in variables)
    notes.push(
      `Warning: restic ignores RESTIC_PASSWORD in ${layout.backupVariables}, because the job gives it a password file.`,
    )
  const isNew = password === undefined && own === undefined && statsOf(layout.password) === undefined
  if (isNew)
    await installer.write(layout.password, `${randomBytes(24).toString('base64')}\n`, { isSecret: true })

  const address = withoutPassword(variables.RESTIC_REPOSITORY ?? '')
  await installer.step(`${isInUse ? 'open' : 'open or create'} the repository ${address}`, async () => {
    const repository = new Repository({
      system,
      variables: { RESTIC_PASSWORD_FILE: layout.password, ...variables },
      password,
      note,
    })
    if (isInUse) return repository.open()
    if (await repository.openOrCreate())
      note(
        `Created a new, empty repository at ${address}. If it should have existed, or be on a share, check that its disk is mounted.`,
      )
    else snapshotsOf({ id: variables.BACKUP_ID, ...(await peerIdsOf()) }, await listSnapshots(repository))
  })
  if (password === undefined) return isNew
  if (ifThere(() => readFileSync(layout.password))?.equals(password.bytes) === false)
    await installer.keep(layout.password)
  return installer.write(layout.password, password.bytes, { isSecret: true })
}

/** @param used the paths that the job needs. @returns whether the job's unit changes. */
async function installUnits(
  installer: Installer,
  home: string,
  restic: string,
  used: readonly string[],
): Promise<boolean> {
  const { layout } = installer
  const path = [...systemdPath, unitWord(dirname(restic)).replaceAll('"', '')].join(':')
  const isChanged = await installer.writeUnit(units.backup, [
    '[Service]',
    `Environment=${unitWord(`DISEQ_HOME=${home}`)}`,
    `Environment=${unitWord(`BACKUP_DIR=${copyDirectoryOf(installer, home)}`)}`,
    ...(systemdPath.includes(dirname(restic)) ? [] : [`Environment="PATH=${path}"`]),
    ...([program.node, program.folder, ...used].some(isHidden) ? ['PrivateTmp=no'] : []),
    ...execLines(`service backup \${BACKUP_DIR} ${unitWord(layout.settings)}`),
  ])
  await installer.writeUnit(units.changes, ['[Service]', ...execLines('service changes')])
  const timers = [units.timer, units.changesTimer]
  for (const name of timers) await installer.writeUnit(name)
  await installer.run('systemctl', 'daemon-reload')
  await installer.run('systemctl', 'enable', '--now', ...timers)
  return isChanged
}

/** The job's exit code is no evidence, because a drop-in can give it another home or command. @throws ServiceError */
async function backUpNow(installer: Installer, home: string, runTask: RunTask): Promise<void> {
  const startedMs = Date.now()
  // `start` would join a job that is still running with earlier settings.
  const job = installer.system.run(['systemctl', 'restart', units.backup])
  if (
    (await reportingWait(job, () => 'the backup (see "journalctl -u diseq-backup")', installer.note)).code !==
    0
  )
    throw await installer.failureOf(units.backup, 'the backup failed')
  const last = await runTask('readLastBackup', home)
  if (last?.hasSucceeded !== true || last.time < startedMs)
    throw new ServiceError(
      `the job has recorded no backup of ${home}; look for another DISEQ_HOME or command in "systemctl cat diseq-backup"`,
    )
}
