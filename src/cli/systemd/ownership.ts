// What root gives to the node's user: the home, and outside it only what that user cannot have chosen and cannot replace.
// The rest must be that user's already.
import { chmodSync, lstatSync, readlinkSync, realpathSync, type Stats } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { readAccountsFile } from '../../state/home/accounts-file.ts'
import { lastBackupPath } from '../../state/home/backup/last-backup.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import { canReplacePath, parentsOf } from '../../state/home/root-paths.ts'
import { makeFolderSync } from '../../state/storage/whole-file.ts'
import type { Installer } from './installer.ts'
import { isHidden, isInside } from './layout.ts'
import { ifThere, namesIn, statsOf, textOf } from './optional-files.ts'
import { ServiceError, type System } from './system.ts'

interface User {
  /** For a container's user, its number. */
  readonly name: string
  /** Undefined if the user does not exist yet. */
  readonly ids: { readonly uid: number; readonly gid: number } | undefined
}

const [read, write, enter] = [4, 2, 1]

const quoted = (path: string) => (/^[\w/.-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`)
/** A draft, a lock or a damaged file has the name of its original and a suffix, and a draft also has a leading dot. */
const isVariantOf = (name: string, stem: string) => `${name}.`.replace(/^\./, '').startsWith(`${stem}.`)

/** Whether a file's mode gives the user a right. A missing file denies nothing. */
function allows(stats: Stats | undefined, { ids }: Pick<User, 'ids'>, right: number): boolean {
  if (stats === undefined) return true
  return ((stats.mode >> (stats.uid === ids?.uid ? 6 : stats.gid === ids?.gid ? 3 : 0)) & right) !== 0
}

export async function userOf(system: System, name: string): Promise<User> {
  const [, , uid, gid] = (await system.run(['getent', 'passwd', name])).out.split(':')
  return { name, ids: uid === undefined ? undefined : { uid: Number(uid), gid: Number(gid) } }
}

/** Does nothing if the user exists. */
export async function createUser(installer: Installer, { name, ids }: User, home: string): Promise<void> {
  if (ids !== undefined) return
  const hasGroup = (await installer.system.run(['getent', 'group', name])).code === 0
  const group = hasGroup ? ['--gid', name] : ['--user-group']
  await installer.run(
    'useradd',
    '--system',
    ...group,
    '--home-dir',
    home,
    '--shell',
    '/usr/sbin/nologin',
    name,
  )
}

/** The first directory on the way to a path that the user cannot enter. */
export function closedParentOf(path: string, user: User): string | undefined {
  return parentsOf(path).find((parent) => !allows(statsOf(parent), user, enter))
}

/** @throws ServiceError */
export function requireReachable({ layout }: Installer, home: string, user: User): void {
  const closed = closedParentOf(home, user)
  if (closed !== undefined)
    throw new ServiceError(
      `${home}: the user ${user.name} cannot enter ${closed}; stop the node, run "mv -T ${quoted(home)} ${layout.home}", and repeat this command with --home ${layout.home}`,
    )
}

/** Refuses a home that also serves another purpose, because the user gets everything in it.
 *  @param inputs the files that the node's settings name, which may be in the home. @throws ServiceError */
export async function requireOwnDirectory(
  { system, layout, notes }: Installer,
  home: string,
  user: User,
  inputs: readonly string[],
): Promise<void> {
  const remedy = `move the node's files to a directory of their own, such as ${layout.home}, and name that with --home`
  // A shell or sshd would trust the files that the node creates in a person's home directory.
  for (const [name, , , , , directory] of (await system.run(['getent', 'passwd'])).out
    .split('\n')
    .map((line) => line.split(':')))
    if (name !== user.name && directory && ifThere(() => realpathSync(directory)) === home)
      throw new ServiceError(
        `${home}: the home directory of ${name} must not belong to the user ${user.name}; ${remedy}`,
      )
  const known = [...Object.values(homePaths(home)), lastBackupPath(home), ...inputs]
    .filter((path) => path.startsWith(`${home}/`))
    .map((path) => relative(home, path).replace(/\/.*/s, ''))
  const stems = [...known, 'database', 'signing-record', 'lost+found']
  const unknown = namesIn(home).filter(
    (name) => !name.startsWith('database-left-at-') && !stems.some((stem) => isVariantOf(name, stem)),
  )
  const ofOthers = unknown.filter((name) => ifThere(() => lstatSync(join(home, name)).uid !== user.ids?.uid))
  const listOf = (names: readonly string[]) =>
    names.slice(0, 3).join(', ') + (names.length > 3 ? ` and ${names.length - 3} more` : '')
  if (ofOthers.length > 0)
    throw new ServiceError(
      `${home} holds ${listOf(ofOthers)}, which the user ${user.name} would get with it; move those away, or ${remedy}`,
    )
  if (unknown.length > 0)
    notes.push(
      `Warning: ${home} holds ${listOf(unknown)}, which the node does not use, but can read and change.`,
    )
}

/** The database and the signing record, where a symlink takes them out of the home.
 *  @returns each one's path, and what the user must get of it. @throws ServiceError if only the operator can decide that. */
export function storesOf(
  { notes }: Installer,
  home: string,
  user: User,
): { readonly path: string; readonly given: readonly string[] }[] {
  const { database, signingRecord } = homePaths(home)
  const outside = Object.entries({ database, 'signing-record': signingRecord }).filter(
    ([, path]) => !isInside(path, home),
  )
  return outside.map(([name, path]) => {
    const [link, directory] = [join(home, name), dirname(path)]
    const { uid } = statsOf(path) ?? (name === 'database' ? undefined : statsOf(directory)) ?? {}
    if (uid === undefined)
      throw new ServiceError(`${link}: the symlink target ${path} does not exist; mount its disk`)
    // The user can rename a symlink that root has made for another purpose, so the names must agree.
    const isRootsLink = lstatSync(link).uid === 0 && (basename(path) === name || statsOf(home)?.uid === 0)
    if (isRootsLink && !canReplacePath(resolve(home, readlinkSync(link)), user.ids))
      return { path, given: givenWith(path, user, notes) }
    if (uid === user.ids?.uid) return { path, given: [] }
    const useradd = user.ids === undefined ? `useradd --system ${user.name}; ` : ''
    throw new ServiceError(
      `${link} leads to ${path}, which does not belong to the user ${user.name}; if that path is right, run "${useradd}chown -R ${user.name}: ${quoted(statsOf(path) ? path : directory)}", and repeat this command`,
    )
  })
}

/** A store's directory, if that holds only the store and siblings such as `database.damaged`, and otherwise the store. */
function givenWith(path: string, user: User, notes: string[]): string[] {
  const directory = dirname(path)
  // In a directory such as /tmp, anyone can add a sibling.
  if (!allows(statsOf(directory), user, write)) {
    const isOwn = (name: string) => name === 'lost+found' || isVariantOf(name, basename(path))
    if (namesIn(directory).every(isOwn)) return [realpathSync(directory)]
    notes.push(
      `Warning: ${directory} keeps its owner. The user ${user.name} must be able to write there; or give ${path} a directory of its own.`,
    )
  }
  return statsOf(path) ? [path] : []
}

/** The command that gives directories to a user. It follows no symlink, and changes a directory after its content. The
 *  download of a killed restore stays root's, because earlier releases put the repository's password there.
 *  @param owner as `chown` takes it. */
export function chownCommand(paths: readonly string[], owner: string): string[] {
  const skipped = ['!', '-path', '*/database.download', '!', '-path', '*/database.download/*']
  // A running node deletes files during the walk. Such a file passes the negated test, so `-links` excludes it. The
  // option that hides its error comes last, because `-execdir` turns it off.
  const isOthers = ['!', '-user', owner.replace(/:.*/, ''), '-links', '+0']
  const chown = ['-execdir', 'chown', '-h', owner, '{}', '+']
  return ['find', ...paths, '-depth', ...skipped, ...isOthers, ...chown, '-ignore_readdir_race']
}

/** The files outside the home that root has chosen for the node: those that its variables name, and an accounts file in the
 *  settings directory. The node's user can name any other path in config.yaml, such as the backup's password.
 *  @throws ServiceError if the node could not read its accounts, or HomeError if they are invalid. */
export function inputsOf(
  { layout }: Installer,
  { home, env }: { readonly home: string; readonly env: Readonly<Record<string, string>> },
  accountsFile: string,
  user: User,
): string[] {
  const isInSettings = isInside(accountsFile, layout.settings) && /\.(ya?ml|json)$/.test(accountsFile)
  const isChosen = Boolean(env.DISEQ_ACCOUNTS_FILE) || isInSettings
  const isOutside = (path: string) => path.startsWith('/') && !isInside(path, home)
  if (isOutside(accountsFile) && statsOf(accountsFile) !== undefined) {
    if (!isChosen && (isHidden(accountsFile) || !allows(statsOf(accountsFile), user, read)))
      throw new ServiceError(
        `${accountsFile}: the service cannot read this accounts file; if that path is right, set DISEQ_ACCOUNTS_FILE to it in ${layout.nodeVariables}, and repeat this command`,
      )
    if (isInSettings) readAccountsFile(textOf(accountsFile) ?? '', accountsFile, { acceptsAmbiguous: true })
  }
  return [isChosen ? accountsFile : '', env.DISEQ_PASSPHRASE_FILE ?? ''].filter(isOutside)
}

/** Lets the user read these files, and enter the settings directory on the way to them. */
export async function shareFiles(installer: Installer, paths: readonly string[], user: User): Promise<void> {
  const { settings } = installer.layout
  const share = async (path: string, mode: string) => {
    await installer.run('chown', `root:${user.ids?.gid ?? user.name}`, path)
    await installer.run('chmod', mode, path)
  }
  const files = paths.filter((path) => !canReplacePath(path, user.ids))
  const directories = new Set(
    files.flatMap(parentsOf).filter((path) => isInside(path, settings) && statsOf(path)),
  )
  const closed = [...directories].find((path) => !allows(statsOf(path), user, enter))
  // Once the user can enter a directory, only a file's own mode protects it. `find` skips symlinks, because `chmod` would
  // change their targets.
  if (closed !== undefined)
    await installer.run('find', '-H', closed, '!', '-type', 'l', '-exec', 'chmod', 'go=', '{}', '+')
  const isClosed = (path: string) => closed !== undefined && isInside(path, closed)
  for (const path of files)
    if (statsOf(path) && (isClosed(path) || !allows(statsOf(path), user, read))) await share(path, '640')
  for (const path of [...directories].filter(isClosed)) await share(path, '750')
}

/** Creates the settings directory if it is missing. Only root can enter it until `shareFiles` opens it. */
export async function createSettingsDirectory(installer: Installer): Promise<void> {
  const { settings } = installer.layout
  if (statsOf(settings) === undefined)
    await installer.step(`create the directory ${settings}`, () => {
      makeFolderSync(settings)
      chmodSync(settings, 0o700)
    })
}
