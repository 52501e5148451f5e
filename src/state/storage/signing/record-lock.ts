// Gives one process exclusive use of a signing record, the log that protects a validator from double-signing. That
// process is a node with local keys, a remote signer, or a command that modifies the record. The lock on the node's
// home directory (home-lock.ts) is not enough, because a node and its signer may use one home at the same time. Both
// are LevelDB locks; the record's lock is that of an empty database in a separate directory.
import { dirname } from 'node:path'
import { Level } from 'level'
import { StorageError } from '../errors.ts'
import { lockFailure } from '../home-lock.ts'
import { exists } from '../whole-file.ts'
import type { SigningRecord } from './signing-record.ts'

/** Acquires a signing record's lock and resolves with a function that releases it.
 *  @param path the record's path. @throws StorageError `home-locked` while another process holds it; `open-failed`. */
export async function lockRecord(path: string): Promise<() => Promise<void>> {
  // The directory may be on a disk that is not mounted. LevelDB would create the directory. A record behind a symlink
  // would then appear lost, or a new record would be started under the mount point.
  if (!exists(dirname(path)))
    throw new StorageError(
      'open-failed',
      `${path}: the signing record's directory does not exist; mount its disk`,
    )
  const directory = `${path}.lock`
  const lock = new Level(directory)
  try {
    await lock.open()
  } catch (error) {
    const cause = error instanceof Error && error.cause !== undefined ? error.cause : error
    if (lockFailure(cause, directory) === undefined)
      throw new StorageError('open-failed', `${directory} cannot be opened: ${(cause as Error).message}`, {
        cause,
      })
    const message = `${path} is in use by another diseq process (a signer, or a node without one); stop it first, or start the node with --signer`
    throw new StorageError('home-locked', message, { cause })
  }
  return () => lock.close()
}

/** Closes a signing record and only then releases its lock, so that a write in progress cannot race with another
 *  process.
 *  @param record undefined if it was not opened. @param unlock the function that `lockRecord` returned. */
export async function giveBack(
  record: Pick<SigningRecord, 'close'> | undefined,
  unlock: () => Promise<void>,
): Promise<void> {
  try {
    await record?.close()
  } finally {
    await unlock()
  }
}
