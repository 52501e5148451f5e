// The settings directory in a snapshot. The job stores a copy of it without symlinks, in a directory that only root can
// change. Earlier releases stored the directory itself.
import { mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { contentsIn } from '../../state/home/backup/contents.ts'
import { isJson } from '../../util/json.ts'
import { ifThere, statsOf, textOf } from './optional-files.ts'

/** The contents of a settings directory, by names such as `/diseq.env`. Undefined for a symlink that leads to nothing. */
export type SettingFiles = Map<string, { readonly bytes: Buffer; readonly mode: number } | undefined>

/** Holds `etc/diseq`, and the file `backup-path`, which names the local copy among the snapshot's paths. */
export const stagedName = 'diseq-settings'
const backupPathName = 'backup-path'
/** In the local copy of 0.9.0. */
export const indexName = 'settings.json'

interface Index {
  /** The backup's time. After a downgrade, 0.8.0 replaces the backup, but leaves the index of an earlier one. */
  readonly time: number
  /** Real paths by name. Null for a symlink that led to no file. */
  readonly settings: Readonly<Record<string, { readonly path: string; readonly sizeBytes?: number } | null>>
}

/** Follows symlinks, because restic would store only the link. */
export function readSettingFiles(directory: string): SettingFiles {
  const files: SettingFiles = new Map()
  /** @param parents the directories being visited, which are skipped so that a cycle of symlinks ends. */
  const visit = (name: string, parents: readonly string[]): void => {
    const path = ifThere(() => realpathSync(join(directory, name)))
    const stats = path === undefined ? undefined : statsOf(path)
    if (path === undefined || stats === undefined) files.set(name, undefined)
    else if (stats.isFile())
      files.set(name, { bytes: readFileSync(path), mode: 0o600 | (stats.mode & 0o100) })
    else if (stats.isDirectory() && !parents.includes(path))
      for (const entry of readdirSync(path).sort()) visit(join(name, entry), [...parents, path])
  }
  visit('/', [])
  return files
}

/** Replaces the copy of the settings in the job's state directory. @returns its path. */
export function stageSettings(state: string, files: SettingFiles, backup: string): string {
  const staged = join(state, stagedName)
  rmSync(staged, { recursive: true, force: true })
  mkdirSync(join(staged, 'etc/diseq'), { recursive: true, mode: 0o700 })
  writeFileSync(join(staged, backupPathName), backup)
  for (const [name, file] of files) {
    const path = join(staged, 'etc/diseq', name)
    mkdirSync(dirname(path), { recursive: true })
    if (file !== undefined) writeFileSync(path, file.bytes, { mode: file.mode })
  }
  return staged
}

/** The local copy's path in the snapshot. @param staged as downloaded. */
export function backupPathIn(staged: string): string | undefined {
  return textOf(join(staged, backupPathName))
}

/** Where a download has each setting of a snapshot, and its size if the snapshot says. Null for one that it lacks. */
type Sources = Map<string, { readonly path: string; readonly sizeBytes?: number } | null>

/** @param directory as downloaded. */
export function sourcesIn(directory: string | undefined, note: (text: string) => void): Sources {
  const sources: Sources = new Map()
  if (directory === undefined)
    note('Warning: the snapshot lacks /etc/diseq. Recreate any settings that were there.')
  else
    for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      const name = join('/', relative(directory, path))
      if (entry.isFile()) sources.set(name, { path })
      else if (entry.isSymbolicLink())
        note(
          `Warning: the snapshot lacks /etc/diseq${name}, which was a symlink. Recreate it before the start.`,
        )
    }
  return sources
}

/** The settings in a downloaded snapshot of 0.9.0. Undefined for an earlier one, or a damaged index. */
export function indexedSourcesIn(
  download: string,
  backup: string,
  note: (text: string) => void,
): Sources | undefined {
  const text = textOf(join(backup, indexName)) ?? 'null'
  if (!isJson(text)) {
    note(
      'Warning: the snapshot is damaged, so files in /etc/diseq may be empty or missing. Check each before the start.',
    )
    return undefined
  }
  const index: Index | null = JSON.parse(text)
  if (index?.time === undefined || index.time !== contentsIn(backup)?.time) return undefined
  // Joining to the root first removes any `..`.
  return new Map(
    Object.entries(index.settings).map(([name, setting]) => [
      join('/', name),
      setting && { ...setting, path: join(download, join('/', setting.path)) },
    ]),
  )
}
