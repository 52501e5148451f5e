// The part of a plan that sets up encrypted backups: daily, and after each change of keys, accounts or lists.
import { dirname, resolve } from 'node:path'
import { accountsPathOf } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { variablesIn, withVariable } from './environment-file.ts'
import { units } from './layout.ts'
import { generatedNotice, type PlanBuilder } from './plan-builder.ts'
import { execLines, isHidden } from './plan-node.ts'
import { type Password, repositoryIdOf } from './restic.ts'
import { watchedFiles } from './scheduled-backup.ts'
import { isInside } from './snapshot-files.ts'
import type { Server } from './survey.ts'
import { ServiceError, systemdPath } from './system.ts'
import { directivesOf, unitPath, unitWord, variablesOfUnit } from './unit-syntax.ts'

export interface BackupOptions {
  /** The restic repository. Defaults to the one in the backup's environment file. */
  readonly repository?: string | undefined
  /** The password of an existing repository. */
  readonly password?: Password | undefined
}

/** @returns `unchanged` if a backup has been read back from this repository before. @throws ServiceError */
export function planBackup(builder: PlanBuilder, options: BackupOptions): 'none' | 'unchanged' | 'untested' {
  const { server } = builder
  const { layout, files, home, lastBackup } = server
  const before = files.get(layout.backupVariables) ?? ''
  const old = variablesIn(before)
  if (options.repository === undefined && !old.RESTIC_REPOSITORY && !old.RESTIC_REPOSITORY_FILE) {
    if (options.password !== undefined)
      throw new ServiceError('--restic-password-file requires --restic-repository')
    builder.notes.push(
      'This node has no backups. Set them up with: diseq service install --restic-repository REPOSITORY',
    )
    return 'none'
  }
  if (server.restic === undefined)
    throw new ServiceError(
      'restic is not installed, and backups need it; on Debian or Ubuntu, run "apt-get install restic"',
    )
  const identified = withVariable(before, 'BACKUP_ID', old.BACKUP_ID || server.newId)
  const text =
    options.repository === undefined
      ? identified
      : withVariable(identified, 'RESTIC_REPOSITORY', options.repository)
  const variables = variablesIn(text)
  const overrides = overridesOf(server)
  requireSameAccounts(server, overrides.DISEQ_ACCOUNTS_FILE)
  const copy = variables.BACKUP_DIR ?? copyDirectoryOf(server)
  requireOutside([copy, layout.settings], options.repository)
  // A restored home has no record. An installation writes BACKUP_ID only after it has opened the repository.
  const usedId = lastBackup?.repositoryId ?? (old.BACKUP_ID && repositoryIdOf(old))
  const isInUse = usedId === repositoryIdOf(variables)
  const isChanged = [planRepository(builder, variables, options, { mayCreate: !isInUse })]
  // From now on the node raises its alarm if the job never runs. The record of another repository or home is dropped
  // before the job's files are written, because a repeated installation no longer sees the change.
  const jobHome = variablesOfUnit(directivesOf(files.get(layout.generated(units.backup)))).DISEQ_HOME
  const isSameRepository = variables.RESTIC_REPOSITORY === old.RESTIC_REPOSITORY
  // The check of the repository goes on where it was, so that damage that it has found is found again.
  const checkedPart = isSameRepository ? (lastBackup?.checkedPart ?? 0) : 0
  if (lastBackup === undefined || !isSameRepository || jobHome !== home)
    builder.steps.push({ kind: 'expect-backups', home, checkedPart })
  isChanged.push(builder.write(layout.backupVariables, text, { isSecret: true }))

  if (server.hasUsualCopy && copy !== layout.backupCopy)
    builder.notes.push(`The backup's copy is now in ${copy}. Delete the old one, ${layout.backupCopy}.`)
  isChanged.push(
    builder.writeUnit(
      units.backup,
      dropInOf(server, [variables.RESTIC_REPOSITORY ?? '', overrides.BACKUP_DIR ?? copy]),
    ),
  )
  builder.writeUnit(units.timer)
  planWatches(builder)
  // Release 0.8.0 recorded a success without reading anything back.
  const isProven =
    isInUse && checkedPart > 0 && lastBackup?.hasSucceeded === true && lastBackup.failure === undefined
  // Another path may lead to the same home, which only a backup can show.
  const isSameHome = (overrides.DISEQ_HOME ?? home) === home
  return isProven && isSameHome && !isChanged.includes(true) ? 'unchanged' : 'untested'
}

/** The variables that the operator gives the job. They override those of its generated drop-in. */
function overridesOf({ layout, files, unitSources, backupFiles }: Server): Record<string, string> {
  const dropIns = [...(unitSources.get(units.backup)?.dropIns ?? [])].flatMap(([path, text]) =>
    path === layout.generated(units.backup) ? [] : directivesOf(text),
  )
  return Object.assign(variablesOfUnit(dropIns), ...backupFiles.map((path) => variablesIn(files.get(path))))
}

/** @throws ServiceError */
function requireSameAccounts({ layout, home, accountsFile }: Server, ofJob: string | undefined): void {
  if (ofJob && accountsPathOf(home, { accountsFile: ofJob }) !== accountsFile)
    throw new ServiceError(
      `the backups would hold ${ofJob}, but the node reads ${accountsFile}; set DISEQ_ACCOUNTS_FILE to the right file, only in ${layout.nodeVariables}, and repeat this command`,
    )
}

/** @param backedUp the directories that a snapshot holds. @throws ServiceError */
function requireOutside(backedUp: readonly string[], repository = ''): void {
  const path = repository.replace(/^local:/, '')
  const outer = backedUp.find((each) => path.startsWith('/') && isInside(resolve(path), resolve(each)))
  if (outer !== undefined)
    throw new ServiceError(`${path}: the repository would back itself up; choose one outside ${outer}`)
}

/** Plans the restic repository and its password. The repository is tested before an existing password is replaced, so that
 *  a mistake cannot break a working backup. @returns whether the password changes. */
function planRepository(
  builder: PlanBuilder,
  variables: Record<string, string>,
  { repository, password }: BackupOptions,
  { mayCreate }: { readonly mayCreate: boolean },
): boolean {
  const { layout, files } = builder.server
  if (repository === undefined && password === undefined) return false
  const hasOwn = ['RESTIC_PASSWORD_FILE', 'RESTIC_PASSWORD_COMMAND'].find((name) => name in variables)
  if (hasOwn !== undefined && password !== undefined)
    throw new ServiceError(
      `${layout.backupVariables} sets ${hasOwn}; remove that line, or omit --restic-password-file`,
    )
  if (hasOwn === undefined && 'RESTIC_PASSWORD' in variables)
    builder.notes.push(
      `Warning: restic ignores RESTIC_PASSWORD in ${layout.backupVariables}, because the job gives it a password file.`,
    )
  const isNew = password === undefined && hasOwn === undefined && !files.has(layout.password)
  if (isNew) builder.steps.push({ kind: 'password', path: layout.password })
  builder.steps.push({
    kind: 'repository',
    variables: { RESTIC_PASSWORD_FILE: layout.password, ...variables },
    password,
    mayCreate,
  })
  if (hasOwn === undefined)
    builder.notes.push(
      `Keep a copy of ${layout.password} on another machine: no backup can be restored without it.`,
    )
  const old = builder.server.password
  if (password === undefined || (old !== undefined && Buffer.compare(old, password.bytes) === 0)) return isNew
  if (old !== undefined) builder.steps.push({ kind: 'keep', path: layout.password })
  builder.steps.push({ kind: 'password', path: layout.password, bytes: password.bytes })
  return true
}

/** Returns the directory for the backup's local copy. It is on the database's disk, so that the copy can consist of
 *  hard links. */
function copyDirectoryOf({ layout, database, isCopyBesideDatabase }: Server): string {
  return isCopyBesideDatabase ? layout.backupCopy : `${database}.backup`
}

/** @param destinations the repository and the local copy. */
function dropInOf(server: Server, destinations: readonly string[]): string {
  const { layout, home, database, program, restic = '', variables } = server
  const used = [home, database, program.node, program.folder, restic, ...destinations, server.accountsFile]
  const assignments = [
    `DISEQ_HOME=${home}`,
    `BACKUP_DIR=${copyDirectoryOf(server)}`,
    // The backup's unit does not inherit the variables of the node's unit, so the accounts file is passed on here.
    ...(variables.DISEQ_ACCOUNTS_FILE ? [`DISEQ_ACCOUNTS_FILE=${variables.DISEQ_ACCOUNTS_FILE}`] : []),
  ]
  const lines = [
    '[Service]',
    ...assignments.map((assignment) => `Environment=${unitWord(assignment)}`),
    ...(systemdPath.includes(dirname(restic))
      ? []
      : [`Environment="PATH=${[...systemdPath, unitPath(dirname(restic))].join(':')}"`]),
    ...(used.some(isHidden) ? ['PrivateTmp=no'] : []),
    ...execLines(server, `service backup \${BACKUP_DIR} ${unitWord(layout.settings)}`),
  ]
  return `${generatedNotice}${lines.join('\n')}\n`
}

/** Each file that may be absent gets a path unit of its own. For an absent file, systemd watches its directory, and any
 *  event there makes it renew all of the unit's watches, which discards their events. */
function planWatches(builder: PlanBuilder): void {
  const { layout, home, accountsFile, linkedSettings } = builder.server
  const files = Object.entries(watchedFiles(home, accountsFile))
  const unitOf = (dependency: string, paths: readonly string[]) => `${generatedNotice}[Unit]
Description=DISEQ backup after a change of keys, accounts or lists
${dependency}
# By default a path unit starts before basic.target, which makes a cycle if it watches a network volume.
DefaultDependencies=no
After=sysinit.target
Conflicts=shutdown.target
Before=shutdown.target

[Path]
${paths.map((path) => `PathChanged=${unitPath(path)}`).join('\n')}
Unit=${units.backup}
`
  for (const [name, path] of files)
    builder.write(layout.unit(name), unitOf(`PartOf=${units.changes}`, [path]))
  // A watch on a directory misses changes behind its symlinks.
  const paths = [homePaths(home).keys, layout.settings, ...linkedSettings]
  const main = unitOf(`Wants=${files.map(([name]) => name).join(' ')}`, paths)
  builder.write(layout.unit(units.changes), `${main}\n[Install]\nWantedBy=multi-user.target\n`)
}
