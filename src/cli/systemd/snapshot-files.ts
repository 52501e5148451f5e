// Downloads parts of a snapshot, and reads a new one back. restic's exit code is no evidence that it has stored a backup:
// given a symlink, it stores only the link, and succeeds.
import { createReadStream, lstatSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { createInterface } from 'node:readline'
import {
  type Contents,
  contentsIn,
  contentsName,
  hashFiles,
  isBackup,
  keyNames,
  listName,
} from '../../state/home/backup/contents.ts'
import { toError } from '../../util/errors.ts'
import { isJson } from '../../util/json.ts'
import { statsOf } from './optional-files.ts'
import type { Repository } from './restic.ts'
import { backupPathIn, indexName, readSettingFiles, stagedName } from './saved-settings.ts'
import { describeSnapshot, isRootOf, type Snapshot } from './snapshots.ts'
import { inPrivateDirectory, ServiceError } from './system.ts'

/** Each backup reads one part of the repository's data, so this many backups read all of it. */
export const checkedParts = 30
/** How many snapshots the job tries to download keys from. */
const unreadableMax = 3

/** The snapshot was read, but holds no backup, or several. */
class UnusableSnapshot extends ServiceError {}

/** Checks that the repository has every pack that a snapshot needs, and reads one part of its data.
 *  @param part from 1 to `checkedParts`. @throws ServiceError */
export async function checkRepository(repository: Repository, part: number): Promise<void> {
  const check = () => repository.read(['check', '--read-data-subset', `${part}/${checkedParts}`])
  // Without a lock, the files that another restic is replacing can look like damage, but only for a moment.
  await check().catch(check)
}

/** Compares the bytes of the manifest, keys and settings, and the size of every database file. It does not open the local
 *  copy, which belongs to the node's user. @throws ServiceError */
export function verifySnapshot(
  repository: Repository,
  id: string,
  { copy, staged, contents }: { readonly copy: string; readonly staged: string; readonly contents: Contents },
): Promise<void> {
  const refuseAny = (paths: Iterable<string>) => {
    for (const path of paths)
      throw new ServiceError(`snapshot ${id.slice(0, 8)} lacks all or part of ${path}`)
  }
  return inPrivateDirectory(async (target) => {
    const names = Object.keys(contents.files)
    await downloadPaths(
      repository,
      id,
      [staged, ...[contentsName, ...names].map((name) => join(copy, name))],
      target,
    )
    const backup = join(target, copy)
    if (contentsIn(backup)?.time !== contents.time) refuseAny([join(copy, contentsName)])
    const hashes = await hashFiles(backup)
    refuseAny(names.filter((name) => hashes[name] !== contents.files[name]).map((name) => join(copy, name)))
    const stored = readSettingFiles(join(target, staged))
    for (const [name, file] of readSettingFiles(staged))
      if (file && !stored.get(name)?.bytes.equals(file.bytes)) refuseAny([name])

    const sizes = new Map<string, number>()
    for await (const line of createInterface(createReadStream(join(backup, listName)))) {
      const [name = '', size] = line.split(' ')
      sizes.set(join(copy, 'database', name), Number(size))
    }
    // Without the cache, the directories come from the repository too.
    await repository.read(['ls', '--no-cache', '--json', id], (line) => {
      const { type, path, size = 0 } = isJson(line) ? JSON.parse(line) : ({} as Record<string, never>)
      if (type === 'file' && sizes.get(path) === size) sizes.delete(path)
    })
    refuseAny(sizes.keys())
  })
}

/** The key files of the first of these snapshots that has any. One damaged snapshot must not prevent all later ones.
 *  @throws ServiceError if none could be read, because a new snapshot would then hide the loss of a key for good. */
export async function lastKeyFiles(
  repository: Repository,
  snapshots: readonly Snapshot[],
): Promise<{ readonly id: string; readonly files: Map<string, Buffer> } | undefined> {
  const failures: string[] = []
  for (const snapshot of snapshots) {
    try {
      return { id: snapshot.id, files: await keyFilesOf(repository, snapshot) }
    } catch (error) {
      if (!(error instanceof UnusableSnapshot)) failures.push(toError(error).message)
      if (failures.length === unreadableMax) break
    }
  }
  if (failures.length === 0) return undefined
  throw new ServiceError(`the keys cannot be compared with the last snapshot's: ${failures[0]}`)
}

/** The manifest, keys, config.yaml and forks of a snapshot's backup, by name. A file counts only if the manifest has its hash,
 *  so the node's user gets none of root's through a symlink. @throws ServiceError */
function keyFilesOf(repository: Repository, snapshot: Snapshot): Promise<Map<string, Buffer>> {
  return inPrivateDirectory(async (download) => {
    const names = [...keyNames, 'config.yaml', 'forks.json']
    const { backup } = await downloadOutline(repository, snapshot, names, download)
    const [listed, hashes] = [contentsIn(backup)?.files, await hashFiles(backup)]
    const intact = names.filter((name) => name in hashes && hashes[name] === listed?.[name])
    return new Map([contentsName, ...intact].map((name) => [name, readFileSync(join(backup, name))]))
  })
}

/** Downloads a snapshot's manifests, its staged settings, and whatever these patterns match at any depth.
 *  @param download a directory that only root can reach.
 *  @returns paths in it: the job's own backup, the staged settings, and all that restic was told to back up. @throws ServiceError */
export async function downloadOutline(
  repository: Repository,
  snapshot: Snapshot,
  patterns: readonly string[],
  download: string,
) {
  const storedPathOf = (path: string) => join('/', relative(download, path))
  await downloadPaths(repository, snapshot.id, [contentsName, indexName, stagedName, ...patterns], download)
  const roots = [...foldersIn(download)].filter((path) => isRootOf(snapshot, storedPathOf(path)))
  const staged = roots.find((path) => basename(path) === stagedName && !isBackup(path))
  // The settings and any further paths may hold other backups.
  const backups = roots.filter((path) => isBackup(path) && lstatSync(join(path, contentsName)).isFile())
  const own = backups.filter((path) =>
    staged ? storedPathOf(path) === backupPathIn(staged) : statsOf(join(path, indexName)),
  )
  const found = own.length > 0 ? own : backups
  const [backup, other] = found
  if (backup !== undefined && other === undefined) return { backup, staged, roots }
  throw new UnusableSnapshot(
    backup === undefined
      ? `snapshot ${describeSnapshot(snapshot)} holds no complete backup; choose another with --snapshot`
      : `snapshot ${describeSnapshot(snapshot)} holds several backups, ${found.map(storedPathOf).join(' and ')}; download it with "restic restore", and name one to "diseq restore"`,
  )
}

/** Follows no symlink, and does not look inside a backup. */
function* foldersIn(directory: string): Generator<string, void> {
  yield directory
  if (isBackup(directory)) return
  for (const entry of readdirSync(directory, { withFileTypes: true }))
    if (entry.isDirectory()) yield* foldersIn(join(directory, entry.name))
}

/** Downloads only these files and directories. @throws ServiceError */
export async function downloadPaths(
  repository: Repository,
  id: string,
  paths: readonly string[],
  target: string,
): Promise<void> {
  const included = paths.flatMap((path) => ['--include', path.replace(/[*?[\\]/g, '\\$&')])
  await repository.read(['restore', id, '--target', target, ...included])
}
