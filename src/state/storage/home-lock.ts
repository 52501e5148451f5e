// Restricts a home to one process, because two processes would sign with the same key. The lock is
// LevelDB's own lock on the LOCK file in the database directory. It is an fcntl lock, so it is released when the
// process exits and never goes stale. Programs that modify other parts of a home, such as the signing record, open the
// database first to hold the lock.
import { StorageError } from './errors.ts'

/** Error code of `classic-level` when this or another process has the directory open. */
const lockedCode = 'LEVEL_LOCKED'

/** The error to show if `cause` means that the home is open elsewhere; undefined for other failures. */
export function lockFailure(cause: unknown, directory: string): StorageError | undefined {
  if (!(cause instanceof Error) || !('code' in cause) || cause.code !== lockedCode) return undefined
  const message = `${directory} is in use by another diseq process; stop it first`
  return new StorageError('home-locked', message, { cause })
}
