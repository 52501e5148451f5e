// The record of a home's scheduled backups. `diseq service` writes it, and the node reports it: only the job knows
// whether a backup has reached its repository, and only the node notices that the job no longer runs.
import { closeSync, fchmodSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readIfThere } from '../../storage/whole-file.ts'
import { isJson } from '../../util/json.ts'

export interface LastBackup {
  /** When the last backup that reached the repository was taken; before the first one, when backups were set up. */
  readonly time: number
  readonly hasSucceeded: boolean
  /** Why the latest attempt failed. */
  readonly failure?: string
}

const failureCharactersMax = 500

export function lastBackupPath(home: string): string {
  return join(home, 'last-backup.json')
}

/** Undefined if the home has no scheduled backups. A record that cannot be read counts as a failure. */
export async function readLastBackup(home: string): Promise<LastBackup | undefined> {
  const path = lastBackupPath(home)
  const text = await readIfThere(path).then(
    (bytes) => bytes?.toString('utf8'),
    () => '',
  )
  if (text === undefined) return undefined
  const { time, hasSucceeded, failure } = (isJson(text) && JSON.parse(text)) || {}
  if (!Number.isSafeInteger(time) || typeof hasSucceeded !== 'boolean')
    return { time: 0, hasSucceeded: false, failure: `${path} is unreadable or damaged` }
  return { time, hasSucceeded, ...(typeof failure === 'string' && { failure }) }
}

/** Root writes it into a directory of the node's user, so unlike `replaceFileSync` this follows no symlink.
 *  @throws the system error. */
export function writeLastBackup(home: string, { failure, ...rest }: LastBackup): void {
  const path = lastBackupPath(home)
  const draft = `${path}.new`
  const text = `${JSON.stringify({ ...rest, failure: failure?.slice(0, failureCharactersMax) })}\n`
  rmSync(draft, { force: true })
  const descriptor = openSync(draft, 'wx')
  try {
    // Whatever the umask, the node must be able to read it.
    fchmodSync(descriptor, 0o644)
    writeFileSync(descriptor, text)
    fsyncSync(descriptor)
    renameSync(draft, path)
  } finally {
    closeSync(descriptor)
    rmSync(draft, { force: true })
  }
}
