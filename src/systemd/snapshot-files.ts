// Decides which files a snapshot must hold, and reads it back to see that it does. restic's exit code is no evidence:
// given a symlink, it stores only the link, and succeeds.
import { createReadStream, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Contents, contentsIn, contentsName, listName } from '../home/backup/contents.ts'
import { replaceFileSync } from '../storage/whole-file.ts'
import { isJson } from '../util/json.ts'
import { ifThere, statsOf } from './optional-files.ts'
import type { Repository } from './restic.ts'
import { inPrivateDirectory, ServiceError } from './system.ts'

/** In the backup's directory. */
export const settingsIndexName = 'settings.json'

interface SettingsIndex {
  /** The backup's time. After a downgrade, 0.8.0 replaces the backup, but leaves the index of an earlier one. */
  readonly time: number
  /** By name in /etc/diseq. Null for a symlink that led to no file. */
  readonly settings: Readonly<Record<string, Setting | null>>
}

export interface Setting {
  /** The real path. */
  readonly path: string
  /** Reveals a file that `restic repair snapshots` has emptied. Snapshots of 0.8.0 or earlier do not say. */
  readonly sizeBytes?: number
}

/** Each backup reads one part of the repository's data, so this many backups read all of it. */
export const checkedParts = 30

/** A file that a snapshot holds in addition to the backup's directory: a setting, or a file under a further path. */
interface ExtraFile {
  /** The real path, because restic would store a symlink instead of its target. */
  readonly path: string
  readonly sizeBytes: number
  readonly version: string
  readonly isSetting: boolean
}

interface SnapshotFiles {
  /** The real path of the backup's directory. */
  readonly directory: string
  /** The path by which the job reads that directory, which the node's user cannot redirect. */
  readonly copy: string
  readonly contents: Contents
  /** The paths that restic is told to back up. */
  readonly paths: readonly string[]
  readonly others: readonly ExtraFile[]
  /** Paths and symlinks that lead to nothing, as when a disk is not mounted. */
  readonly missing: readonly string[]
}

/** Lists the files that a snapshot must hold, and writes the index of the settings into the backup's directory.
 *  @param roots the settings directory, and then any further paths. */
export function prepareFiles(copy: string, contents: Contents, roots: readonly string[]): SnapshotFiles {
  const directory = realpathSync(copy)
  const [paths, others, missing] = [[directory], [] as ExtraFile[], [] as string[]]
  const settings: Record<string, Setting | null> = {}
  const noteMissing = (given: string, name: string | undefined): void => {
    missing.push(given)
    if (name) settings[name] = null
  }
  /** @param name the path relative to the settings directory, or undefined for a file that is not a setting.
   *  @param parents the directories being visited, which are skipped so that a cycle of symlinks ends. */
  const visit = (given: string, name: string | undefined, parents: readonly string[]) => {
    const path = ifThere(() => realpathSync(given))
    const stats = path === undefined ? undefined : statsOf(path)
    if (path === undefined || stats === undefined) return noteMissing(given, name)
    if (parents.includes(path) || !(stats.isFile() || stats.isDirectory())) return
    if (!paths.some((each) => isInside(path, each))) paths.push(path)
    if (stats.isFile()) {
      others.push({ path, sizeBytes: stats.size, version: versionOf(path), isSetting: name !== undefined })
      if (name !== undefined) settings[name] = { path, sizeBytes: stats.size }
      return
    }
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (name !== undefined) visit(join(path, entry.name), join(name, entry.name), [...parents, path])
      else if (!entry.isSymbolicLink()) visit(join(path, entry.name), undefined, [])
  }
  for (const [at, root] of roots.entries()) visit(root, at === 0 ? '' : undefined, [directory])
  const index: SettingsIndex = { time: contents.time, settings }
  replaceFileSync(join(copy, settingsIndexName), `${JSON.stringify(index)}\n`, { mode: 0o600 })
  return { directory, copy, contents, paths, others, missing }
}

/** Whether the job has made this backup. Those of 0.8.0 or earlier have no index of the settings. */
export function hasSettingsIndex(backup: string): boolean {
  return statsOf(join(backup, settingsIndexName)) !== undefined
}

/** The settings in a downloaded snapshot, by name. Undefined for a snapshot of 0.8.0 or earlier, or a damaged index. */
export function settingsIn(
  download: string,
  backup: string,
  note: (text: string) => void,
): Map<string, Setting | null> | undefined {
  const text = ifThere(() => readFileSync(join(backup, settingsIndexName), 'utf8')) ?? 'null'
  if (!isJson(text)) {
    note(
      'Warning: the snapshot is damaged, so files in /etc/diseq may be empty or missing. Check each before the start.',
    )
    return undefined
  }
  const index: SettingsIndex | null = JSON.parse(text)
  if (index?.time === undefined || index.time !== contentsIn(backup)?.time) return undefined
  // Joining to the root first removes any `..`.
  return new Map(
    Object.entries(index.settings).map(([name, setting]) => [
      join('/', name),
      setting && { ...setting, path: join(download, join('/', setting.path)) },
    ]),
  )
}

/** Checks that the repository has every pack that a snapshot needs, and reads one part of its data.
 *  @param part from 1 to `checkedParts`. @throws ServiceError */
export async function checkRepository(repository: Repository, part: number): Promise<void> {
  const check = () => repository.read(['check', '--read-data-subset', `${part}/${checkedParts}`])
  // Without a lock, the files that another restic is replacing can look like damage, but only for a moment.
  await check().catch(check)
}

/** Compares the presence and size of every file, and the bytes of the manifest, keys and settings. @throws ServiceError */
export async function verifySnapshot(
  repository: Repository,
  id: string,
  files: SnapshotFiles,
): Promise<void> {
  const { directory, copy, contents, others } = files
  const localOf = (path: string) => (isInside(path, directory) ? copy + path.slice(directory.length) : path)
  const compared = [
    ...[contentsName, settingsIndexName, ...Object.keys(contents.files)].map((name) => join(directory, name)),
    ...others.filter(({ isSetting }) => isSetting).map(({ path }) => path),
  ]
  const refuseAny = (paths: Iterable<string>, fault: string) => {
    // The job runs again after an edit of the settings, so the edited file may differ.
    const isEdited = (path: string) =>
      others.some((file) => file.path === path && file.version !== versionOf(path))
    for (const path of paths)
      if (!isEdited(path)) throw new ServiceError(`snapshot ${id.slice(0, 8)} ${fault} ${path}`)
  }

  const sizes = new Map([
    ...compared.map((path) => [path, statsOf(localOf(path))?.size] as const),
    ...others.map(({ path, sizeBytes }) => [path, sizeBytes] as const),
  ])
  for await (const line of createInterface(createReadStream(join(copy, listName)))) {
    const [name = '', size] = line.split(' ')
    sizes.set(join(directory, 'database', name), Number(size))
  }
  // Without the cache, the directories come from the repository too.
  await repository.read(['ls', '--no-cache', '--json', id], (line) => {
    const { type, path, size = 0 } = isJson(line) ? JSON.parse(line) : ({} as Record<string, never>)
    if (type === 'file' && sizes.get(path) === size) sizes.delete(path)
  })
  refuseAny(sizes.keys(), 'lacks all or part of')

  await inPrivateDirectory(async (target) => {
    await downloadPaths(repository, id, compared, target)
    const bytesOf = (path: string) => ifThere(() => readFileSync(path, 'latin1'))
    refuseAny(
      compared.filter((path) => bytesOf(localOf(path)) !== bytesOf(join(target, path))),
      'has a different',
    )
  })
}

/** Downloads only these files and directories. It takes no lock, because a lost server may have left an exclusive one.
 *  @throws ServiceError */
export async function downloadPaths(
  repository: Repository,
  id: string,
  paths: readonly string[],
  target: string,
): Promise<void> {
  const included = paths.flatMap((path) => ['--include', path.replace(/[*?[\\]/g, '\\$&')])
  await repository.read(['restore', id, '--target', target, ...included])
}

function versionOf(path: string): string {
  const stats = statsOf(path)
  return [stats?.ino, stats?.size, stats?.ctimeMs].join()
}

export function isInside(path: string, directory: string): boolean {
  return `${path}/`.startsWith(`${directory}/`)
}
