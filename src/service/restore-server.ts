// Restores a home and the server's settings from a snapshot in a restic repository. It starts nothing.
import { lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { contentsIn, isBackup } from '../home/backup/contents.ts'
import { type Restored, requireVacant, restore } from '../home/backup/restore.ts'
import { homePaths } from '../home/home-paths.ts'
import { type CopyProgress, removeTree } from '../storage/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import { accountOf } from './owners.ts'
import { serviceUser, userSteps } from './plan-node.ts'
import { chooseSnapshot, describeSnapshot, fetchSnapshot, listSnapshots } from './restic.ts'
import { takeStep } from './steps.ts'
import { surveyInstalled } from './survey.ts'
import { ServiceError, type System, type Variables } from './system.ts'
import { variablesIn, withVariable } from './unit-syntax.ts'

interface Options {
  readonly system: System
  /** The shell's, which may hold the repository's credentials. */
  readonly env: Variables
  readonly home: string
  readonly repository: string
  readonly passwordFile: string
  readonly snapshot?: string | undefined
  /** Gets the database, which the home then links to. */
  readonly databaseDir?: string | undefined
  readonly note: (text: string) => void
  readonly onProgress: (progress: CopyProgress) => void
}

/** @throws ServiceError, HomeError, StorageError or the system error, leaving nothing of the download. */
export async function restoreServer(options: Options): Promise<Restored> {
  const { system, env, home, repository, passwordFile, databaseDir, note, onProgress } = options
  const variables = { ...env, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD_FILE: passwordFile }
  requireVacant(home, { hasDatabase: true })
  const snapshot = chooseSnapshot(await listSnapshots(system, variables), options.snapshot)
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
    await fetchSnapshot(system, variables, snapshot.id, download)
    const folders = [...foldersIn(download)]
    const directory = folders.find(isBackup)
    if (directory === undefined)
      throw new ServiceError(
        `snapshot ${describeSnapshot(snapshot)} holds no complete backup; choose another with --snapshot`,
      )
    // Otherwise the keys would go to whoever has the user's former number on this machine.
    if (contentsIn(directory)?.source?.owner.name === serviceUser)
      for (const step of userSteps(await accountOf(system, serviceUser), home)) await takeStep(step, system)
    // These first, because a restore cannot be repeated once the home has its database.
    const settings = folders.find((path) => basename(path) === 'diseq' && basename(dirname(path)) === 'etc')
    restoreSettings(settings, options)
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

/** The server's own files stay. Only root may read the others, until `diseq service install` shares the node's. */
function restoreSettings(
  from: string | undefined,
  { system, home, repository, passwordFile, note }: Options,
): void {
  const { layout, variables, files } = surveyInstalled(system)
  const { settings, backupVariables, password } = layout
  const served = variables.DISEQ_HOME
  if (served !== undefined && resolve(served) !== home && exists(homePaths(served).genesis)) {
    note(`${settings} stays as it is, because this server's service runs ${served}.`)
    return
  }
  const add = (path: string, source: string) => {
    makeFolderSync(dirname(path), 0o700)
    if (!exists(path)) replaceFileSync(path, readFileSync(source), { mode: 0o600 })
  }
  makeFolderSync(dirname(settings))
  // The password and the address may have changed since the snapshot, and the given ones have just worked.
  add(password, passwordFile)
  for (const entry of from === undefined ? [] : readdirSync(from, { recursive: true, withFileTypes: true })) {
    const source = join(entry.parentPath, entry.name)
    if (entry.isFile()) add(join(settings, relative(from ?? '', source)), source)
  }
  if (variablesIn(files.get(backupVariables)).RESTIC_REPOSITORY) return
  // The server's own file may hold only the repository's credentials.
  const textOf = (path: string) => (exists(path) ? readFileSync(path, 'utf8') : '')
  const { BACKUP_ID } = variablesIn(from && textOf(join(from, basename(backupVariables))))
  const text = withVariable(textOf(backupVariables), 'RESTIC_REPOSITORY', repository)
  replaceFileSync(backupVariables, BACKUP_ID ? withVariable(text, 'BACKUP_ID', BACKUP_ID) : text, {
    mode: 0o600,
  })
}
