// The record of a home's scheduled backups. The backup job of `diseq service` writes it, because only the job knows
// whether a backup has reached its repository. The node reports it, because a job that no longer runs cannot raise an
// alarm.
import {
  closeSync,
  fchmodSync,
  fsyncSync,
  lstatSync,
  openSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { lstat } from 'node:fs/promises'
import { join } from 'node:path'
import { readIfThere } from '../../storage/whole-file.ts'
import { errorCode } from '../../../util/errors.ts'
import { isJson } from '../../../util/json.ts'

export interface LastBackup {
  /** When the last backup that reached the repository was taken; before the first one, when backups were set up. */
  readonly time: number
  readonly hasSucceeded: boolean
  /** Identifies the repository that this backup reached. Release 0.8.0 and earlier omit it. */
  readonly repositoryId?: string
  /** The digest of the keys and settings in that backup (digest.ts). Release 0.9.0 and earlier omit it. */
  readonly digest?: string
  /** Why the latest attempt failed. */
  readonly failure?: string
  /** Why the latest backup did not remove old snapshots, in cases where that does not count as a failure. */
  readonly note?: string
  /** The number of the part of the repository's data that was last read back and found intact. The job checks one part
   *  at a time. */
  readonly checkedPart?: number
  /** The job that is running. It is recorded first, because a job that is killed or hangs cannot report its own
   *  failure. */
  readonly running?: Running
}

interface Running {
  readonly since: number
  readonly pid: number
  /** The job's PID namespace; empty if unknown. A reader in another namespace, such as a container, cannot check
   *  `pid`. */
  readonly pidNamespace: string
}

const failureCharactersMax = 500

export function lastBackupPath(home: string): string {
  return join(home, 'last-backup.json')
}

/** The systemd unit of the backup job creates this directory after any failure, even if `diseq` could not be started. */
function failureMarkerPath(home: string): string {
  return `${lastBackupPath(home)}.failed`
}

export function runningHere(): Running {
  return { since: Date.now(), pid: process.pid, pidNamespace: ownPidNamespace() }
}

function ownPidNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return ''
  }
}

function isGone({ pid, pidNamespace }: Running): boolean {
  if (pidNamespace === '' || pidNamespace !== ownPidNamespace()) return false
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return errorCode(error) === 'ESRCH'
  }
}

/** Undefined if the home has no scheduled backups. An unreadable record and a job that has vanished count as failures. */
export async function readLastBackup(home: string): Promise<LastBackup | undefined> {
  const first = await readRecord(home)
  if (first === undefined) return undefined
  const isMarked = first.failure === undefined && (await isThere(failureMarkerPath(home)))
  if (!isMarked && (first.running === undefined || !isGone(first.running))) return first
  // A job may have started or finished since the first read.
  const record = await readRecord(home)
  if (record === undefined || JSON.stringify(record) !== JSON.stringify(first)) return record
  const { running, ...rest } = record
  return { ...rest, failure: running ? 'it was killed, or the machine went down' : 'its job could not start' }
}

function isThere(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    () => false,
  )
}

async function readRecord(home: string): Promise<LastBackup | undefined> {
  const path = lastBackupPath(home)
  const text = await readIfThere(path).then(
    (bytes) => bytes?.toString('utf8'),
    () => '',
  )
  if (text === undefined) return undefined
  const { time, hasSucceeded, repositoryId, digest, failure, note, checkedPart, running } =
    (isJson(text) && JSON.parse(text)) || {}
  if (!Number.isSafeInteger(time) || typeof hasSucceeded !== 'boolean')
    return { time: 0, hasSucceeded: false, failure: `${path} is unreadable or damaged` }
  const isRunning = [running?.since, running?.pid].every(Number.isSafeInteger)
  return {
    time,
    hasSucceeded,
    ...(typeof repositoryId === 'string' && { repositoryId }),
    ...(typeof digest === 'string' && { digest }),
    ...(typeof failure === 'string' && { failure }),
    ...(typeof note === 'string' && { note }),
    ...(Number.isSafeInteger(checkedPart) && checkedPart >= 0 && { checkedPart }),
    ...(isRunning && { running }),
  }
}

/** Writes the record, and clears the systemd unit's failure marker. It does not use `replaceFileSync`, which would
 *  follow a symlink. @throws the system error. */
export function writeLastBackup(home: string, { failure, ...rest }: LastBackup): void {
  const path = lastBackupPath(home)
  const draft = `${path}.new`
  const text = `${JSON.stringify({ ...rest, failure: failure?.slice(0, failureCharactersMax) })}\n`
  if (lstatSync(failureMarkerPath(home), { throwIfNoEntry: false })?.isDirectory())
    rmdirSync(failureMarkerPath(home))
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
