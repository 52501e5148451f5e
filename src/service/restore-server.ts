// Restores a home and the server's settings from a snapshot in a restic repository. It starts nothing.
import { lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { contentsIn, isBackup } from '../home/backup/contents.ts'
import { type Restored, requireVacant, restore } from '../home/backup/restore.ts'
import { homePaths } from '../home/home-paths.ts'
import { type CopyProgress, removeTree } from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { variablesIn, withVariable } from './environment-file.ts'
import { accountOf } from './owners.ts'
import { serviceUser, userSteps } from './plan-node.ts'
import { type Password, Repository } from './restic.ts'
import { settingsIn } from './snapshot-files.ts'
import { chooseSnapshot, describeSnapshot, listSnapshots, withPeerTags } from './snapshots.ts'
import { takeStep } from './steps.ts'
import { surveyInstalled } from './survey.ts'
import { ServiceError, type System, type Variables } from './system.ts'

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

/** @throws ServiceError, HomeError, StorageError or the system error, leaving nothing of the download. */
export async function restoreServer(options: Options): Promise<Restored> {
  const { system, env, home, password, databaseDir, note, onProgress } = options
  const variables = { ...env, RESTIC_REPOSITORY: options.repository, RESTIC_REPOSITORY_FILE: undefined }
  const repository = new Repository({ system, variables, password, note })
  requireVacant(home, { hasDatabase: true })
  const listed = await listSnapshots(repository)
  const candidates = options.snapshot === undefined ? await withPeerTags(repository, listed) : listed
  const snapshot = chooseSnapshot(candidates, options.snapshot)
  makeFolderSync(dirname(home))
  makeFolderSync(home, 0o700)
  if (databaseDir !== undefined) linkDatabase(home, databaseDir)
  requireVacant(home, { hasDatabase: true })

  // On the database's disk, the restore takes the downloaded files by hard links.
  const download = `${homePaths(home).database}.download`
  removeTree(download)
  mkdirSync(download, { mode: 0o700 })
  try {
    note(`Downloading snapshot ${describeSnapshot(snapshot)}.`)
    // The download takes no lock, because the lost server may have left an exclusive one, which would delay the
    // restore.
    await repository.read(['restore', snapshot.id, '--target', download])
    const folders = [...foldersIn(download)]
    const directory = folders.find(isBackup)
    if (directory === undefined)
      throw new ServiceError(
        `snapshot ${describeSnapshot(snapshot)} holds no complete backup; choose another with --snapshot`,
      )
    // Create the service's user before the restore, or the keys would go to whoever has that user's former uid on this
    // machine.
    if (contentsIn(directory)?.source?.owner.name === serviceUser)
      for (const step of userSteps(await accountOf(system, serviceUser), home))
        await takeStep(step, system, note)
    // The settings are restored first, because a failed restore cannot be repeated once the home has its database.
    restoreSettings(settingsIn(download, directory) ?? unindexedSettings(folders, note), options)
    return await restore({ directory, home, onProgress })
  } finally {
    removeTree(download)
  }
}

function linkDatabase(home: string, directory: string): void {
  const [link, target] = [join(home, 'database'), resolve(directory, 'database')]
  if (homePaths(home).database === target) return
  if (!exists(dirname(resolve(directory))))
    throw new ServiceError(`${dirname(resolve(directory))}: no such directory; mount its disk`)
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

/** The settings in a snapshot of 0.8.0 or earlier, as the path of each by its name. */
function unindexedSettings(folders: readonly string[], note: Options['note']): Map<string, string> {
  const from = folders.find((path) => basename(path) === 'diseq' && basename(dirname(path)) === 'etc')
  const settings = new Map<string, string>()
  if (from === undefined)
    note('Warning: the snapshot lacks /etc/diseq. Recreate any settings that were there.')
  else
    for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      const name = join('/', relative(from, path))
      if (entry.isFile()) settings.set(name, path)
      else if (entry.isSymbolicLink())
        note(
          `Warning: the snapshot lacks /etc/diseq${name}, which was a symlink. Recreate it before the start.`,
        )
    }
  return settings
}

/** Restores the settings files that this server lacks, and keeps those that it has. Only root may read the restored
 *  ones, until `diseq service install` lets the node read its own. */
function restoreSettings(
  sources: ReadonlyMap<string, string>,
  { system, home, repository, password, note }: Options,
): void {
  const { layout, variables, files } = surveyInstalled(system)
  const { settings, backupVariables } = layout
  const served = variables.DISEQ_HOME
  if (served !== undefined && resolve(served) !== home && exists(homePaths(served).genesis)) {
    note(`${settings} stays as it is, because this server's service runs ${served}.`)
    return
  }
  const add = (path: string, content: Uint8Array) => {
    makeFolderSync(dirname(path), 0o700)
    if (!exists(path)) replaceFileSync(path, content, { mode: 0o600 })
  }
  makeFolderSync(dirname(settings))
  // The password and the address may have changed since the snapshot, and the given ones have just worked.
  add(layout.password, password.bytes)
  // A file may have been deleted while the snapshot was taken.
  for (const [name, source] of sources) if (exists(source)) add(join(settings, name), readFileSync(source))
  if (variablesIn(files.get(backupVariables)).RESTIC_REPOSITORY) return
  // The server's own backup.env may hold only the repository's credentials, so add the address and the snapshot's
  // BACKUP_ID.
  const textOf = (path = '') => (exists(path) ? readFileSync(path, 'utf8') : '')
  const { BACKUP_ID } = variablesIn(textOf(sources.get(`/${basename(backupVariables)}`)))
  const text = withVariable(textOf(backupVariables), 'RESTIC_REPOSITORY', repository)
  replaceFileSync(backupVariables, BACKUP_ID ? withVariable(text, 'BACKUP_ID', BACKUP_ID) : text, {
    mode: 0o600,
  })
}
