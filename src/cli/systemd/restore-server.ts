// Restores a home and the server's settings from a snapshot in a restic repository. It starts nothing.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { lstatSync, readFileSync, realpathSync, symlinkSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { text as textOfStream } from 'node:stream/consumers'
import { nextOwnerOf, otherOwnerOf } from '../../state/home/owner.ts'
import { type RunTask, withOwnerOf } from './owner-tasks.ts'
import { type Restored, requireVacant } from '../../state/home/backup/restore.ts'
import { homePaths } from '../../state/home/home-paths.ts'
import type { CopyProgress } from '../../state/storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../../state/storage/whole-file.ts'
import { variablesIn, withMissingVariables, withVariable } from './environment-file.ts'
import { Installer } from './installer.ts'
import { isInside, layoutOf, serviceUser } from './layout.ts'
import { namesIn, statsOf, textOf } from './optional-files.ts'
import { chownCommand, createUser, inputsOf, shareFiles, userOf } from './ownership.ts'
import { type Password, Repository } from './restic.ts'
import { indexedSourcesIn, type SettingFiles, sourcesIn } from './saved-settings.ts'
import { downloadOutline, downloadPaths } from './snapshot-files.ts'
import { describeSnapshot, type Snapshot, snapshotToRestore } from './snapshots.ts'
import { inPrivateDirectory, outputOf, ServiceError, type System, type Variables } from './system.ts'
import { servedHomeOf, serviceVariablesOf } from './unit-settings.ts'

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
  readonly settings: SettingFiles
  /** Whether the node certainly has no later snapshot. */
  readonly isLast: boolean
}

/** These admit peers, and `diseq access` neither shows nor edits them before the node runs. */
const peerVariables = ['DISEQ_ALLOWLIST', 'DISEQ_PERSISTENT_PEERS', 'DISEQ_PRIVATE_PEER_IDS']

/** @throws ServiceError, HomeError, StorageError or the system error, leaving nothing of the download. */
export async function restoreServer(options: Options): Promise<Restored> {
  const { system, env, home, password, databaseDir, note, onProgress } = options
  const variables = { ...env, RESTIC_REPOSITORY: options.repository, RESTIC_REPOSITORY_FILE: undefined }
  const repository = new Repository({ system, variables, password, note })
  requireVacant(home, { hasDatabase: true })
  const { snapshot, isLast } = await snapshotToRestore(repository, options.snapshot)
  makeFolderSync(dirname(home))
  makeFolderSync(home, 0o700)
  if (databaseDir !== undefined) await linkDatabase(options, databaseDir)
  requireVacant(home, { hasDatabase: true })

  note(`Downloading snapshot ${describeSnapshot(snapshot)}.`)
  const saved = {
    ...(await inPrivateDirectory((path) => readSettings(repository, snapshot, path, note))),
    isLast,
  }
  // On the database's disk, the restore takes the downloaded files by hard links.
  const download = `${homePaths(home).database}.download`
  // Unlike `rmSync`, it cannot be led out of a directory whose owner changes it meanwhile.
  const removeDownload = async () =>
    outputOf(await system.run(['rm', '-rf', '--', download]), `rm of ${download}`)
  const restoreHome = async (runTask: RunTask) => {
    // A reboot during the download would otherwise start the node without its database.
    const wasMarked = await runTask('beginDownload', home, download)
    const directory = join(download, saved.backup)
    try {
      await unpack(repository, saved, download, home)
      await runTask('requireSameNode', directory, home, await runTask('verifiedContents', directory))
    } catch (error) {
      if (!wasMarked) await runTask('endRestore', home)
      throw error
    }
    return restoreDownload(directory, saved, runTask, options)
  }
  await removeDownload()
  return withOwnerOf(home, restoreHome, { onProgress }).finally(removeDownload)
}

/** Finds the snapshot's backup, and reads its settings. These hold root's secrets, so they must not be downloaded beside
 *  the database. @param download a directory that only root can reach. */
async function readSettings(
  repository: Repository,
  snapshot: Snapshot,
  download: string,
  note: Options['note'],
): Promise<Omit<Saved, 'isLast'>> {
  const storedPathOf = (path: string) => join('/', relative(download, path))
  const { backup, staged, roots } = await downloadOutline(repository, snapshot, ['etc/diseq'], download)
  // A longer path with this ending is a further path, such as a copy of another server's settings.
  const [unstaged] = roots.filter((path) => path.endsWith('/etc/diseq')).sort((a, b) => a.length - b.length)
  // The node's user could write an index into a backup with staged settings.
  const sources = staged
    ? sourcesIn(join(staged, 'etc/diseq'), note)
    : (indexedSourcesIn(download, backup, note) ?? sourcesIn(unstaged, note))
  const paths = [...sources.values()].flatMap((source) => source?.path ?? [])
  const elsewhere = paths.filter((path) => !exists(path)).map(storedPathOf)
  if (elsewhere.length > 0) await downloadPaths(repository, snapshot.id, elsewhere, download)

  const used = [backup, staged ?? [], paths].flat().map(storedPathOf)
  const holdsUsed = (path: string) => used.some((each) => isInside(each, path))
  const usedRoots = roots.map(storedPathOf).filter(holdsUsed)
  for (const path of snapshot.paths ?? [])
    if (!holdsUsed(path) && !usedRoots.some((root) => path.endsWith(root) && !snapshot.paths?.includes(root)))
      note(`Nothing is restored from the snapshot's ${path}. If you need it, use "restic restore".`)
  const settings: SettingFiles = new Map()
  for (const [name, source] of sources) {
    const { size, mode = 0 } = (source && statsOf(source.path)) ?? {}
    if (size !== undefined && size !== (source?.sizeBytes ?? size))
      note(
        `Warning: the snapshot's /etc/diseq${name} has ${size} bytes instead of ${source?.sizeBytes}. Check it before the start.`,
      )
    settings.set(
      name,
      source && size !== undefined
        ? { bytes: readFileSync(source.path), mode: 0o600 | (mode & 0o100) }
        : undefined,
    )
  }
  return { id: snapshot.id, backup: storedPathOf(backup), settings }
}

/** Root downloads the backup, and the home's owner writes its files. @throws ServiceError */
async function unpack(
  repository: Repository,
  { id, backup }: Saved,
  download: string,
  home: string,
): Promise<void> {
  const { uid, gid } = otherOwnerOf(home) ?? {}
  const env = { PATH: '/usr/bin:/bin' }
  const tar = spawn('tar', ['-x', '--no-same-owner', '-f', '-', '-C', download], {
    uid,
    gid,
    env,
    stdio: ['pipe', 'ignore', 'pipe'],
  })
  const [dumped, closed, errors] = await Promise.allSettled([
    repository.dump(id, backup, tar.stdin).finally(() => tar.stdin.end()),
    once(tar, 'close'),
    textOfStream(tar.stderr),
  ])
  // Either program fails when the other does, so both causes are reported.
  const causes = [dumped, closed].flatMap((each) =>
    each.status === 'rejected' ? String(each.reason.message) : [],
  )
  if (tar.exitCode !== 0 && errors.status === 'fulfilled')
    causes.push(errors.value.split('\n')[0] || 'tar failed')
  if (causes.length > 0) throw new ServiceError(causes.join('; '))
}

async function restoreDownload(
  directory: string,
  saved: Saved,
  runTask: RunTask,
  options: Options,
): Promise<Restored> {
  const { system, home, note } = options
  const installer = new Installer({ system, note })
  const { layout } = installer
  const contents = await runTask('verifiedContents', directory)
  // Without this user, the keys would go to whoever has its former uid on this machine.
  if (contents.source?.owner.name === serviceUser)
    await createUser(installer, await userOf(system, serviceUser), home)
  const served = await servedHomeOf(system)
  if (
    served !== undefined &&
    exists(homePaths(served).genesis) &&
    realpathSync(served) !== realpathSync(home)
  ) {
    note(
      `${layout.settings} stays as it is, because this server's service runs ${served}. The new home gets its own accounts file.`,
    )
    await runTask('markRehearsal', home)
    await runTask('detachAccounts', directory, contents)
    return runTask('restore', { directory, home, accountsFile: 'accounts.yaml' })
  }

  // The settings are restored first, because a failed restore cannot be repeated once the home has its database.
  restoreSettings(saved, options)
  const env = await serviceVariablesOf(system)
  for (const name of peerVariables)
    if (env[name])
      note(
        `Warning: the service sets ${name}=${env[name]}. Remove any peer that you have revoked from it, before "diseq access confirm".`,
      )
  // The operator must be able to revoke an account before the node starts, and commands read the file as the home's owner.
  const ids = nextOwnerOf(home, contents.source?.owner)
  const accountsFile = env.DISEQ_ACCOUNTS_FILE
  const named =
    accountsFile || (await runTask('accountsFileOf', { home: directory, env: {} }).catch(() => ''))
  if (ids !== undefined && isInside(named, layout.settings)) {
    const user = { name: String(ids.uid), ids }
    await shareFiles(installer, inputsOf(installer, { home, env }, named, user), user)
  }
  const listedPeers = peerVariables.flatMap((name) => env[name]?.match(/(?<!@)12D3KooW\w+/g) ?? [])
  const restored = await runTask('restore', { directory, home, accountsFile, listedPeers })
  const edited =
    accountsFile &&
    (await withOwnerOf(home, (asOwner) => asOwner('accountsFileOf', { home, env: {} })).catch(() => ''))
  if (accountsFile && edited && edited !== resolve(home, accountsFile)) {
    await withOwnerOf(home, (asOwner) => asOwner('unsetAccountsFile', home))
    note(`Removed accountsFile from ${homePaths(home).config}, because the service reads ${accountsFile}.`)
  }
  return restored
}

async function linkDatabase({ system, home }: Options, directory: string): Promise<void> {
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
  makeFolderSync(dirname(target))
  makeFolderSync(target, 0o700)
  // The owner downloads the backup beside the database.
  const owner = otherOwnerOf(home)
  if (owner !== undefined && namesIn(directory).every((name) => ['database', 'lost+found'].includes(name)))
    outputOf(
      await system.run(chownCommand([resolve(directory)], `${owner.uid}:${owner.gid}`)),
      `chown of ${directory}`,
    )
  symlinkSync(target, link)
}

/** Restores the settings files that this server lacks, and names those that it keeps. Only root may read the restored
 *  ones, until `diseq service install` lets the node read its own. */
function restoreSettings({ settings: files, isLast }: Saved, options: Options): void {
  const { system, repository, password, note } = options
  const layout = layoutOf(system.root)
  const { settings, backupVariables } = layout
  const add = (path: string, bytes: Uint8Array, origin: string, mode = 0o600) => {
    makeFolderSync(dirname(path), 0o700)
    if (!exists(path)) replaceFileSync(path, bytes, { mode })
    else if (!readFileSync(path).equals(bytes))
      note(`Warning: this server's ${path} stays, and differs from ${origin}. Check it before the start.`)
  }
  makeFolderSync(dirname(settings))
  // The password and the address may have changed since the snapshot, and the given ones have just worked.
  add(layout.password, password.bytes, password.path)
  let saved = ''
  for (const [name, file] of files) {
    const path = join(settings, name)
    // A file may have been deleted while the snapshot was taken.
    if (file === undefined) note(`Warning: the snapshot lacks ${path}. Recreate it if the node needs it.`)
    else if (path === backupVariables) saved = file.bytes.toString()
    else if (path !== layout.password) add(path, file.bytes, "the snapshot's", file.mode)
  }
  const own = textOf(backupVariables)
  const merged = mergeBackupVariables(own, saved, repository)
  // The later snapshots must stay, and BACKUP_FORGET may have been turned off since this one.
  const text = isLast ? merged : withVariable(merged, 'BACKUP_FORGET', 'off')
  if (text !== merged)
    note(
      `Warning: the node may have later snapshots, so ${backupVariables} gets BACKUP_FORGET=off. Delete that line to let the backups remove old snapshots again.`,
    )
  if (text !== own) replaceFileSync(backupVariables, text, { mode: 0o600 })
  if (own !== undefined) reportMerge(backupVariables, { own, saved, text }, options)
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
