// Restores a home and the server's settings from a snapshot in a restic repository. It starts nothing.
import { randomUUID } from 'node:crypto'
import { chmodSync, chownSync, lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { readAccountsFile } from '../home/accounts-file.ts'
import { contentsName, isBackup, verifiedContents } from '../home/backup/contents.ts'
import { type Restored, requireSameNode, requireVacant, restore } from '../home/backup/restore.ts'
import { beginRestore } from '../home/backup/unfinished-restore.ts'
import { accountsPathOf, loadConfig } from '../home/config.ts'
import { homePaths } from '../home/home-paths.ts'
import { quietly, restrictRoot } from '../home/root-access.ts'
import { StagingDirectory } from '../home/root-directories.ts'
import { forChildProcess } from '../storage/identity.ts'
import type { CopyProgress } from '../storage/index.ts'
import { exists, makeFolderSync, realPathOf, replaceFileSync } from '../storage/whole-file.ts'
import { variablesIn, withMissingVariables, withVariable } from './environment-file.ts'
import { subdirectoriesTo } from './layout.ts'
import { namesIn } from './optional-files.ts'
import { accountOf } from './owners.ts'
import { serviceUser, userSteps } from './plan-node.ts'
import { type Password, Repository } from './restic.ts'
import {
  downloadPaths,
  hasSettingsIndex,
  isInside,
  type Setting,
  settingsIn,
  settingsIndexName,
} from './snapshot-files.ts'
import { describeSnapshot, isRootOf, type Snapshot, snapshotToRestore } from './snapshots.ts'
import { takeStep } from './steps.ts'
import { servedHomeOf, surveyInstalled } from './survey.ts'
import { inPrivateDirectory, ServiceError, type System, type Variables } from './system.ts'

interface Options {
  readonly system: System
  /** The shell's environment variables, which may hold the repository's credentials. */
  readonly env: Variables
  readonly home: string
  readonly repository: string
  readonly password: Password
  readonly snapshot?: string | undefined
  /** The directory to restore the database into. The home gets a symlink to the database. */
  readonly databaseDir?: string | undefined
  readonly note: (text: string) => void
  readonly onProgress: (progress: CopyProgress) => void
}

interface Saved {
  readonly id: string
  /** The path of the backup's directory in the snapshot. */
  readonly backup: string
  /** The content of each file, by its name in /etc/diseq. Undefined if the snapshot lacks it. */
  readonly settings: ReadonlyMap<string, Buffer | undefined>
  /** Whether the node certainly has no later snapshot. */
  readonly isLast: boolean
}

/** These admit peers, and `diseq access` neither shows nor edits them before the node runs. */
const peerVariables = ['DISEQ_ALLOWLIST', 'DISEQ_PERSISTENT_PEERS', 'DISEQ_PRIVATE_PEER_IDS']

/** @throws ServiceError, HomeError, StorageError or the system error, leaving nothing of the download. */
export async function restoreServer(options: Options): Promise<Restored> {
  const { system, env, home, password, databaseDir, note } = options
  const variables = { ...env, RESTIC_REPOSITORY: options.repository, RESTIC_REPOSITORY_FILE: undefined }
  const repository = new Repository({ system, variables, password, note })
  requireVacant(home, { hasDatabase: true })
  const { snapshot, isLast } = await snapshotToRestore(repository, options.snapshot)
  makeFolderSync(dirname(home))
  makeFolderSync(home, 0o700)
  if (databaseDir !== undefined) linkDatabase(home, databaseDir)
  requireVacant(home, { hasDatabase: true })

  note(`Downloading snapshot ${describeSnapshot(snapshot)}.`)
  const found = await inPrivateDirectory((path) =>
    readSettings(repository, snapshot, join(path, 'files'), note),
  )
  const saved = { ...found, isLast }
  const release = restrictRoot(home, 'root', [])
  // On the database's disk, the restore takes the downloaded files by hard links.
  const staging = new StagingDirectory(home, '.download')
  // The restic of a killed restore may still be running, and must not write to the files of this one.
  const name = randomUUID()
  let unmark: (() => Promise<void>) | undefined
  try {
    // Before the download, during which a reboot would start the node without its database.
    unmark = beginRestore(home)
    return await staging.fill(async (path) => {
      const directory = await downloadBackup(repository, saved, join(path, name), options)
      unmark = undefined
      return restoreDownload(directory, saved, options)
    })
  } catch (error) {
    await unmark?.()
    throw error
  } finally {
    await staging.remove().finally(release)
  }
}

/** Finds the snapshot's backup, and reads its settings. These hold root's secrets, so they must not be downloaded beside
 *  the database, where the node's user can rename a directory. @param download a directory that only root can reach. */
async function readSettings(
  repository: Repository,
  snapshot: Snapshot,
  download: string,
  note: Options['note'],
): Promise<Omit<Saved, 'isLast'>> {
  const storedPathOf = (path: string) => join('/', relative(download, path))
  mkdirSync(download)
  // These patterns match at any depth.
  await downloadPaths(repository, snapshot.id, [contentsName, settingsIndexName, 'etc/diseq'], download)
  const roots = [...foldersIn(download)].filter((path) => isRootOf(snapshot, storedPathOf(path)))
  const directory = backupAmong(roots, snapshot, download)
  const sources = settingsIn(download, directory, note) ?? unindexedSettings(roots, note)
  const paths = [...sources.values()].flatMap((setting) => setting?.path ?? [])
  const elsewhere = paths.filter((path) => !exists(path)).map(storedPathOf)
  if (elsewhere.length > 0) await downloadPaths(repository, snapshot.id, elsewhere, download)

  const used = [directory, ...paths].map(storedPathOf)
  const holdsUsed = (path: string) => used.some((each) => isInside(each, path))
  const usedRoots = roots.map(storedPathOf).filter(holdsUsed)
  for (const path of snapshot.paths ?? [])
    if (!holdsUsed(path) && !usedRoots.some((root) => path.endsWith(root) && !snapshot.paths?.includes(root)))
      note(`Nothing is restored from the snapshot's ${path}. If you need it, use "restic restore".`)
  const settings = new Map<string, Buffer | undefined>()
  for (const [name, setting] of sources) {
    const content = setting !== null && exists(setting.path) ? readFileSync(setting.path) : undefined
    if (content !== undefined && content.length !== (setting?.sizeBytes ?? content.length))
      note(
        `Warning: the snapshot's /etc/diseq${name} has ${content.length} bytes instead of ${setting?.sizeBytes}. Check it before the start.`,
      )
    settings.set(name, content)
  }
  return { id: snapshot.id, backup: storedPathOf(directory), settings }
}

/** @returns the backup's directory. */
async function downloadBackup(
  repository: Repository,
  { id, backup }: Saved,
  download: string,
  { system, home, note }: Options,
): Promise<string> {
  mkdirSync(download)
  await downloadPaths(repository, id, [backup], forChildProcess(download))
  const directory = join(download, backup)
  const contents = await verifiedContents(directory)
  requireSameNode(directory, home, contents)
  // Create the service's user before the restore, or the keys would go to whoever has that user's former uid on this
  // machine.
  if (contents.source?.owner.name === serviceUser)
    for (const step of userSteps(await accountOf(system, serviceUser), home))
      await takeStep(step, system, note)
  return directory
}

async function restoreDownload(directory: string, saved: Saved, options: Options): Promise<Restored> {
  const { system, home, note, onProgress } = options
  // The settings are restored first, because a failed restore cannot be repeated once the home has its database.
  const hasSettings = restoreSettings(saved, options)
  const variables = hasSettings ? surveyInstalled(system).variables : {}
  const accountsFile = variables.DISEQ_ACCOUNTS_FILE
  for (const name of peerVariables)
    if (variables[name])
      note(
        `Warning: the service sets ${name}=${variables[name]}. Remove any peer that you have revoked from it, before "diseq access confirm".`,
      )
  const listedPeers = peerVariables.flatMap((name) => variables[name]?.match(/(?<!@)12D3KooW\w+/g) ?? [])
  const restored = await restore({ directory, home, accountsFile, listedPeers, onProgress })
  if (hasSettings && restored.owner !== undefined) shareAccountsFile(options, restored.owner.gid)
  const edited = quietly(() => accountsPathOf(home, loadConfig({ home, env: {} })))
  if (
    accountsFile &&
    edited !== undefined &&
    resolve(edited) !== resolve(accountsPathOf(home, { accountsFile }))
  )
    note(
      `Warning: the service reads ${accountsFile}, but "diseq accounts" would edit another file. Remove accountsFile from ${join(home, 'config.yaml')}.`,
    )
  return restored
}

/** Lets the node's group read an accounts file in the settings directory. Root reads that file as the home's owner, and
 *  must be able to revoke an account before the node starts. */
function shareAccountsFile({ system, home }: Options, gid: number): void {
  const { layout, variables } = surveyInstalled(system)
  const path = quietly(() => resolve(accountsPathOf(home, loadConfig({ home, env: variables }))))
  if (path === undefined || !path.startsWith(`${layout.settings}/`)) return
  const subdirectories = subdirectoriesTo(path, layout)
  // A symlink, or a directory that another user can change, could lead to any file.
  const isRoots = (each: string) => {
    const stats = quietly(() => lstatSync(each))
    return stats?.uid === 0 && stats.isDirectory() && (stats.mode & 0o022) === 0
  }
  if (!subdirectories.every(isRoots)) return
  // The node's user can name any file in config.yaml, such as the backup's password.
  if (
    quietly(() => readAccountsFile(readFileSync(path, 'utf8'), path, { acceptsAmbiguous: true })) ===
    undefined
  )
    return
  const isPrivate = (each: string) => (lstatSync(each).mode & 0o077) === 0
  const share = (each: string, mode: number) => {
    if (!isPrivate(each)) return
    chownSync(each, 0, gid)
    chmodSync(each, mode)
  }
  // A file that only the directory protects must stay protected.
  share(path, 0o640)
  for (const directory of [layout.settings, ...subdirectories].reverse()) {
    const entries = readdirSync(directory).map((name) => join(directory, name))
    if (!entries.every((each) => each === path || subdirectories.includes(each) || isPrivate(each))) return
    share(directory, 0o750)
  }
}

/** The job's own backup. The settings and any further paths may hold other backups. @throws ServiceError */
function backupAmong(roots: readonly string[], snapshot: Snapshot, download: string): string {
  const backups = roots.filter(isBackup)
  const found = backups.some(hasSettingsIndex) ? backups.filter(hasSettingsIndex) : backups
  const [only, other] = found
  if (only !== undefined && other === undefined) return only
  const names = found.map((path) => join('/', relative(download, path))).join(' and ')
  throw new ServiceError(
    only === undefined
      ? `snapshot ${describeSnapshot(snapshot)} holds no complete backup; choose another with --snapshot`
      : `snapshot ${describeSnapshot(snapshot)} holds several backups, ${names}; download it with "restic restore", and name one to "diseq restore"`,
  )
}

function linkDatabase(home: string, directory: string): void {
  const [link, target] = [join(home, 'database'), resolve(directory, 'database')]
  if (homePaths(home).database === target) return
  if (!exists(dirname(resolve(directory))))
    throw new ServiceError(`${dirname(resolve(directory))}: no such directory; mount its disk`)
  if (namesIn(target).length > 0)
    throw new ServiceError(
      `${target}: already holds files; choose another --database-dir, or move them aside`,
    )
  if (lstatSync(link, { throwIfNoEntry: false }) !== undefined)
    throw new ServiceError(`${link}: already exists; remove it, or omit --database-dir`)
  makeFolderSync(target, 0o700)
  symlinkSync(target, link)
}

/** Follows no symlink, and does not look inside a backup. */
function* foldersIn(directory: string): Generator<string, void> {
  yield directory
  if (isBackup(directory)) return
  for (const entry of readdirSync(directory, { withFileTypes: true }))
    if (entry.isDirectory()) yield* foldersIn(join(directory, entry.name))
}

/** The settings in a snapshot of 0.8.0 or earlier, by name. */
function unindexedSettings(roots: readonly string[], note: Options['note']): Map<string, Setting | null> {
  // A longer path with this ending is a further path, such as a copy of another server's settings.
  const [from] = roots.filter((path) => path.endsWith('/etc/diseq')).sort((a, b) => a.length - b.length)
  const settings = new Map<string, Setting>()
  if (from === undefined)
    note('Warning: the snapshot lacks /etc/diseq. Recreate any settings that were there.')
  else
    for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      const name = join('/', relative(from, path))
      if (entry.isFile()) settings.set(name, { path })
      else if (entry.isSymbolicLink())
        note(
          `Warning: the snapshot lacks /etc/diseq${name}, which was a symlink. Recreate it before the start.`,
        )
    }
  return settings
}

/** Restores the settings files that this server lacks, and names those that it keeps. Only root may read the restored
 *  ones, until `diseq service install` lets the node read its own.
 *  @returns false if the server's settings are another home's. */
function restoreSettings({ settings: sources, isLast }: Saved, options: Options): boolean {
  const { system, home, repository, password, note } = options
  const installed = surveyInstalled(system)
  const { layout, files } = installed
  const { settings, backupVariables } = layout
  const served = servedHomeOf(installed)
  if (served !== undefined && exists(homePaths(served).genesis) && realPathOf(served) !== realPathOf(home)) {
    note(`${settings} stays as it is, because this server's service runs ${served}.`)
    return false
  }
  const add = (path: string, content: Uint8Array, origin: string) => {
    makeFolderSync(dirname(path), 0o700)
    if (!exists(path)) replaceFileSync(path, content, { mode: 0o600 })
    else if (!readFileSync(path).equals(content))
      note(`Warning: this server's ${path} stays, and differs from ${origin}. Check it before the start.`)
  }
  makeFolderSync(dirname(settings))
  // The password and the address may have changed since the snapshot, and the given ones have just worked.
  add(layout.password, password.bytes, password.path)
  let saved = ''
  for (const [name, content] of sources) {
    const path = join(settings, name)
    // A file may have been deleted while the snapshot was taken.
    if (content === undefined) note(`Warning: the snapshot lacks ${path}. Recreate it if the node needs it.`)
    else if (path === backupVariables) saved = content.toString()
    else if (path !== layout.password) add(path, content, "the snapshot's")
  }
  const own = files.get(backupVariables)
  const merged = mergeBackupVariables(own, saved, repository)
  // The later snapshots must stay, and BACKUP_FORGET may have been turned off since this one.
  const text = isLast ? merged : withVariable(merged, 'BACKUP_FORGET', 'off')
  if (text !== merged)
    note(
      `Warning: the node may have later snapshots, so ${backupVariables} gets BACKUP_FORGET=off. Delete that line to let the backups remove old snapshots again.`,
    )
  if (text !== own) replaceFileSync(backupVariables, text, { mode: 0o600 })
  if (own !== undefined) reportMerge(backupVariables, { own, saved, text }, options)
  return true
}

/** The server's own backup.env may hold only the repository's credentials. Without the snapshot's other variables, such
 *  as BACKUP_FORGET, the next job could remove snapshots that were to be kept. */
function mergeBackupVariables(own: string | undefined, saved: string, repository: string): string {
  const access = ['REPOSITORY', 'REPOSITORY_FILE', 'PASSWORD', 'PASSWORD_FILE', 'PASSWORD_COMMAND']
  const except = access.map((name) => `RESTIC_${name}`)
  const text = own === undefined ? saved : withMissingVariables(own, saved, except)
  const { RESTIC_REPOSITORY, RESTIC_REPOSITORY_FILE } = variablesIn(own)
  if (RESTIC_REPOSITORY || RESTIC_REPOSITORY_FILE) return text
  // restic refuses an address together with a file that holds one.
  const cleared = variablesIn(text).RESTIC_REPOSITORY_FILE
    ? withVariable(text, 'RESTIC_REPOSITORY_FILE', '')
    : text
  return withVariable(cleared, 'RESTIC_REPOSITORY', repository)
}

/** Names the variables without their values, which may be secret. */
function reportMerge(path: string, texts: Record<'own' | 'saved' | 'text', string>, { note }: Options): void {
  const [own, saved, merged] = [variablesIn(texts.own), variablesIn(texts.saved), variablesIn(texts.text)]
  const added = Object.keys(merged).filter((name) => !(name in own))
  const differing = Object.keys(saved).filter((name) => saved[name] !== merged[name])
  if (added.length > 0) note(`Added ${added.join(', ')} to ${path}.`)
  if (differing.length > 0)
    note(
      `Warning: ${path} differs from the snapshot's in ${differing.join(', ')}. Check it before the start.`,
    )
}
