// Allows only one process for each home, because two would sign with one key. The lock is LevelDB's own, on the file
// LOCK in the database folder. The operating system holds it (fcntl), so it ends with the process in any case and never
// remains. Programs that change other parts of a home, such as the signing record, open the database first and so hold
// the lock too.
import { StorageError } from './errors.ts'

/** Code of `classic-level` if another process, or this one, has the folder open. */
const lockedCode = 'LEVEL_LOCKED'

/** The error to show if `cause` means that the home is open elsewhere; undefined for other failures. */
export function lockFailure(cause: unknown, directory: string): StorageError | undefined {
  if (!(cause instanceof Error) || !('code' in cause) || cause.code !== lockedCode) return undefined
  const message = `${directory} is in use by another diseq process; stop it first`
  return new StorageError('home-locked', message, { cause })
}
