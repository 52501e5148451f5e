// Allows only one process to sign with a record: a node with its own keys, a signer, or a command that changes the record.
// The home's lock does not do that, because a node and the signer of its home run at the same time. As there, the lock is
// that of a LevelDB (home-lock.ts), here an empty one in a folder of its own.
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { Level } from 'level'
import { StorageError } from '../errors.ts'
import { lockFailure } from '../home-lock.ts'
import type { SigningRecord } from './signing-record.ts'

/** Takes the lock of a signing record, and resolves with the function that gives it back.
 *  @param path of the record. @throws StorageError `home-locked` while another process signs with it; `open-failed`. */
export async function lockRecord(path: string): Promise<() => Promise<void>> {
  // LevelDB would make the folder, and a record behind a link would then count as lost, or begin again on the disk below.
  if (!existsSync(dirname(path)))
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

/** Ends the use of a signing record, and then the lock: a write that still runs must not meet another process.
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
