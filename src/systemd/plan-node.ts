// The part of a plan that runs the node: its user, the owners and modes of its files, and its units.
import { dirname, join } from 'node:path'
import { variablesIn } from './environment-file.ts'
import { subdirectoriesTo, units } from './layout.ts'
import { type Account, chownCommand } from './owners.ts'
import { generatedNotice, type PlanBuilder } from './plan-builder.ts'
import type { Step } from './steps.ts'
import type { Access, Server } from './survey.ts'
import { ServiceError } from './system.ts'
import { unitWord } from './unit-syntax.ts'

export const serviceUser = 'diseq'

/** time-sync.target waits only if the operator has enabled a service for it, and systemd's own may wait for ever. */
const clockUnit = `${generatedNotice}[Unit]
Description=Wait up to a minute for a synchronized clock before DISEQ starts
Before=${units.node}
ConditionVirtualization=!container

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-/usr/bin/env timeout 60 /lib/systemd/systemd-time-wait-sync

[Install]
WantedBy=multi-user.target
`

export function userSteps({ name, ids, hasGroup }: Account, home: string): Step[] {
  if (ids !== undefined) return []
  const group = hasGroup ? ['--gid', name] : ['--user-group']
  const command = ['useradd', '--system', ...group, '--home-dir', home, '--shell', '/usr/sbin/nologin', name]
  return [{ kind: 'run', command }]
}

/** Whether the unit's sandbox (`ProtectHome=` and `PrivateTmp=`) hides this path from the service. */
export function isHidden(path: string): boolean {
  return /^\/(home|root|run\/user|tmp|var\/tmp)(\/|$)/.test(path)
}

/** Replaces the shipped `ExecStart=`, if that would not run this program. */
export function execLines({ program }: Server, args: string): string[] {
  const { node, main, isOnPath } = program
  if (isOnPath && ![node, main].some(isHidden)) return []
  return ['ExecStart=', `ExecStart=${unitWord(node)} ${unitWord(main)} ${args}`]
}

/** @returns whether the node's units change. @throws ServiceError */
export function planNode(builder: PlanBuilder): boolean {
  const { server } = builder
  const { layout, user, home } = server
  requireOwnDirectory(builder)
  requireUsable(server)
  requireReadableAccounts(server, { hasNode: true })
  builder.steps.push(...userSteps(user, home))
  planOwners(builder)
  const isChanged = builder.writeUnit(units.node, dropInOf(server))
  builder.write(layout.unit(units.clock), clockUnit)
  if (server.variablesOnVolume !== undefined)
    builder.notes.push(
      `Warning: ${server.variablesOnVolume} is not on the root file system, and the node starts without its settings if that volume is mounted late. Move it there, or add RequiresMountsFor= with "systemctl edit diseq".`,
    )
  return isChanged
}

/** Refuses a home that holds unrelated files, or is another user's home directory, because the node's user will own
 *  everything in it. @throws ServiceError */
function requireOwnDirectory({ server, notes }: PlanBuilder): void {
  const { home, user, otherUse } = server
  const remedy = `move the node's files to a directory of their own, such as ${server.layout.home}, and name that with --home`
  const listOf = (entries: typeof otherUse.entries) =>
    `${entries
      .slice(0, 3)
      .map(({ name }) => name)
      .join(', ')}${entries.length > 3 ? ` and ${entries.length - 3} more` : ''}`
  if (otherUse.userName !== undefined)
    throw new ServiceError(
      `${home}: the home directory of ${otherUse.userName} must not belong to the user ${user.name}; ${remedy}`,
    )
  const ofOthers = otherUse.entries.filter(({ isGiven }) => !isGiven)
  if (ofOthers.length > 0)
    throw new ServiceError(
      `${home} holds ${listOf(ofOthers)}, which the user ${user.name} would get with it; move those away, or ${remedy}`,
    )
  if (otherUse.entries.length > 0)
    notes.push(
      `Warning: ${home} holds ${listOf(otherUse.entries)}, which the node does not use, but can read and change.`,
    )
}

/** Refuses a path that the node's user cannot use, and may have chosen. Only the operator can say that it is right.
 *  @throws ServiceError */
function requireUsable({ home, user, stores, database }: Server): void {
  const useradd = user.ids === undefined ? `useradd --system ${user.name}; ` : ''
  const quoted = (path: string) => (/^[\w/.-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`)
  for (const { path, given, uid, directoryUid } of stores) {
    const link = join(home, path === database ? 'database' : 'signing-record')
    if ((path === database ? uid : directoryUid) === undefined)
      throw new ServiceError(`${link}: the symlink target ${path} does not exist; mount its disk`)
    if (given.length > 0 || (uid ?? directoryUid) === user.ids?.uid) continue
    const chown =
      uid === undefined ? `${user.name}: ${quoted(dirname(path))}` : `-R ${user.name}: ${quoted(path)}`
    throw new ServiceError(
      `${link} leads to ${path}, which does not belong to the user ${user.name}; if that path is right, run "${useradd}chown ${chown}", and repeat this command`,
    )
  }
}

/** Refuses an accounts file that the node or the backup job could not read after the installation. @throws ServiceError */
export function requireReadableAccounts(server: Server, { hasNode }: { readonly hasNode: boolean }): void {
  const { layout, accountsFile, accountsState, isAccountsFileDenied } = server
  // Only the node's installation grants access, to a valid file and to the settings directory.
  const isGranted = hasNode && (accountsState === 'valid' || dirname(accountsFile) === layout.settings)
  if ((hasNode && accountsState === 'forbidden') || (isAccountsFileDenied && !isGranted))
    throw new ServiceError(
      `${accountsFile}: the home's owner cannot read this accounts file; if that path is right, set DISEQ_ACCOUNTS_FILE to it in /etc/diseq/diseq.env, and repeat this command`,
    )
}

function planOwners(builder: PlanBuilder): void {
  const { home, user, stores, database, isDatabaseMountPoint } = builder.server
  // The home comes last, because the owners of its symlinks show a repeated installation who has chosen the stores.
  builder.run(...chownCommand([...stores.flatMap(({ given }) => given), home], database, user.name))
  const tooOpen = ['-perm', '/077', '-execdir']
  const chmod = ['chmod', 'go=', '{}', '+']
  builder.run('find', home, '-maxdepth', '0', ...tooOpen, ...chmod)
  // `chmod` runs as the node's user and not as root, because that user can replace a key by a symlink to another
  // user's file at any moment.
  const ownKeys = [join(home, 'keys'), '-user', user.name, '!', '-type', 'l']
  builder.run('find', '-H', ...ownKeys, ...tooOpen, 'runuser', '-u', user.name, '--', ...chmod)
  if (isDatabaseMountPoint)
    builder.notes.push(
      `Warning: ${database} is a mount point, so it cannot be repaired or restored; see docs/run/backup.md.`,
    )
  else
    for (const { path, isDirectoryGiven, directoryUid } of stores)
      if (directoryUid !== user.ids?.uid && !isDirectoryGiven)
        builder.notes.push(
          `Warning: ${dirname(path)} keeps its owner. The user ${user.name} must be able to write there; or give ${path} a directory of its own.`,
        )
}

/** The files outside the home that the node reads. The node's user can name any path in config.yaml, so a missing
 *  accounts file counts only if root's variables name it. */
function inputsOf({ home, accountsFile, accountsState, variables }: Server): string[] {
  const isTrusted = accountsState === 'valid' || Boolean(variables.DISEQ_ACCOUNTS_FILE)
  return [isTrusted ? accountsFile : '', variables.DISEQ_PASSPHRASE_FILE ?? ''].filter(
    (path) => path.startsWith('/') && !path.startsWith(`${home}/`),
  )
}

/** Lets the node read its own files, and keeps the other secrets in the settings directory from it. */
export function planSettings(builder: PlanBuilder, { hasNode }: { readonly hasNode: boolean }): void {
  const { layout, user, access, linkedSettings } = builder.server
  const { uid, gid } = user.ids ?? {}
  const allows = (file: Access, bit: number) =>
    ((file.mode >> (file.uid === uid ? 6 : file.gid === gid ? 3 : 0)) & bit) !== 0
  const folder = access.find(({ path }) => path === layout.settings)
  const isOpening = hasNode && (folder === undefined || !allows(folder, 1))
  const inputs = hasNode ? inputsOf(builder.server) : []
  const onTheWay = inputs
    .filter((input) => access.some(({ path }) => path === input))
    .map((input) => subdirectoriesTo(input, layout))
    .filter((way) => !way.some((path) => linkedSettings.includes(path)))
    .flat()
  const subdirectories = access.filter(({ path }) => onTheWay.includes(path))
  const closed = subdirectories.filter((each) => !allows(each, 1)).map(({ path }) => path)
  const ownPassword = variablesIn(builder.server.files.get(layout.backupVariables)).RESTIC_PASSWORD_FILE
  for (const file of access.filter((each) => each !== folder && !subdirectories.includes(each))) {
    const { path, mode } = file
    if (inputs.includes(path)) {
      if (allows(file, 4)) continue
      builder.run('chown', `root:${gid ?? user.name}`, path)
      builder.run('chmod', '640', path)
    } else if ([layout.settings, ...onTheWay].includes(dirname(path)) && (mode & 0o077) !== 0) {
      // Once the node's group can enter the settings directory, only a file's own mode protects it, so make the file
      // private. Skip symlinks, because chmod would change the target, which may be another program's file. The backup's
      // password and variables are secrets, so they are always made private.
      const isExposed = isOpening || closed.some((each) => path.startsWith(`${each}/`))
      if (
        (isExposed && !linkedSettings.includes(path)) ||
        [layout.password, layout.backupVariables, ownPassword].includes(path)
      )
        builder.run('chmod', 'go=', path)
    }
  }
  planOpening(builder, closed)
  if (folder === undefined || isOpening)
    builder.steps.push({ kind: 'directory', path: layout.settings, mode: 0o750 })
  if (isOpening) builder.run('chown', `root:${gid ?? user.name}`, layout.settings)
}

function planOpening(builder: PlanBuilder, directories: readonly string[]): void {
  const { user } = builder.server
  for (const path of directories) {
    builder.run('chown', `root:${user.ids?.gid ?? user.name}`, path)
    builder.run('chmod', '750', path)
  }
}

function dropInOf(server: Server): string {
  const { layout, home, stores, program } = server
  const writable = [...new Set([home, ...stores.map(({ path }) => dirname(path))])]
  // systemd follows symlinks at each start, and the node could put one on the way to a path below a writable one.
  const isTopmost = (path: string) => !writable.some((above) => path.startsWith(`${above}/`))
  const written = writable.filter(isTopmost)
  const read = [program.node, program.folder, ...inputsOf(server).map(dirname)]
    .filter(isHidden)
    .filter(isTopmost)
  const list = (key: string, paths: readonly string[]) =>
    paths.length === 0 ? [] : [`${key}=${paths.map(unitWord).join(' ')}`]
  const lines = [
    '[Unit]',
    ...list('RequiresMountsFor', [home, ...stores.map(({ path }) => path)]),
    '',
    '[Service]',
    `Environment=${unitWord(`DISEQ_HOME=${home}`)}`,
    ...(home === layout.home ? [] : ['StateDirectory=']),
    ...list(
      'ReadWritePaths',
      written.filter((path) => !isHidden(path)),
    ),
    // Unlike the shipped `ProtectHome=yes`, `tmpfs` lets the bind mounts below expose single directories.
    ...(read.length > 0 || written.some(isHidden) ? ['ProtectHome=tmpfs'] : []),
    ...list('BindPaths', written.filter(isHidden)),
    ...list('BindReadOnlyPaths', read),
    ...execLines(server, 'start'),
  ]
  return `${generatedNotice}${lines.join('\n')}\n`
}
