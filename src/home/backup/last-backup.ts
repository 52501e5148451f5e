// The record of a home's scheduled backups. `diseq service` writes it, and the node reports it: only the job knows
// whether a backup has reached its repository, and only the node notices that the job no longer runs.
import { join } from 'node:path'
import { readIfThere, replaceFileSync } from '../../storage/whole-file.ts'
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

export function lastBackupText({ failure, ...rest }: LastBackup): string {
  return `${JSON.stringify({ ...rest, failure: failure?.slice(0, failureCharactersMax) })}\n`
}

/** @throws the system error. */
export function writeLastBackup(home: string, record: LastBackup): void {
  replaceFileSync(lastBackupPath(home), lastBackupText(record), { mode: 0o644 })
}
