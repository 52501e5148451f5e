// Lets the offline commands read a database that they cannot write, such as a read-only snapshot. LevelDB has no
// read-only mode: it locks, recovers and rewrites its files whenever it opens.
import { accessSync, constants, mkdtempSync, rmSync, statSync } from 'node:fs'
import { chmod, copyFile, mkdir, readdir, stat, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { namesIn, StorageError } from '../../state/storage/index.ts'

/** Runs `action` on the database's directory if it is writable, and otherwise on a temporary copy of LevelDB's files.
 *  The subdirectories, which hold most of the data, are read in place.
 *  @throws StorageError `home-locked` if the database changes during the copy; `open-failed` if the copy fails. */
export async function withWritable<T>(
  database: string,
  action: (directory: string) => Promise<T>,
): Promise<T> {
  if (isWritable(database)) return action(database)
  const folder = mkdtempSync(join(tmpdir(), 'diseq-snapshot-'))
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  process.once('exit', remove)
  try {
    const directory = join(folder, 'database')
    await copy(database, directory)
    return await action(directory)
  } finally {
    process.off('exit', remove)
    remove()
  }
}

/** Root may write to any directory, but leaves one alone that its owner has write-protected. */
function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK)
    return (statSync(directory).mode & constants.S_IWUSR) !== 0
  } catch {
    return false
  }
}

async function copy(database: string, directory: string): Promise<void> {
  const before = await listingOf(database)
  let failure: unknown
  try {
    await mkdir(directory)
    for (const entry of await readdir(database, { withFileTypes: true })) {
      const [from, to] = [resolve(database, entry.name), join(directory, entry.name)]
      if (!entry.isFile()) await symlink(from, to)
      else await copyFile(from, to, constants.COPYFILE_FICLONE).then(() => chmod(to, 0o600))
    }
  } catch (error) {
    failure = error
  }
  // The home lock cannot be taken without writing.
  if (before !== (await listingOf(database)))
    throw new StorageError('home-locked', `${database} is in use by another diseq process; stop it first`)
  if (!(failure instanceof Error)) return
  const message = `${database} is read-only, and cannot be copied to ${tmpdir()} (TMPDIR): ${failure.message}`
  throw new StorageError('open-failed', message, { cause: failure })
}

/** Changes whenever LevelDB writes. Tables are left out, because the manifest grows with each new one. */
async function listingOf(directory: string): Promise<string> {
  const names = (await namesIn(directory, /(?<!\.ldb)$/).catch(() => [])).sort()
  const sizes = await Promise.all(
    names.map((name) => stat(join(directory, name)).then(({ size }) => size, String)),
  )
  return [...names, ...sizes].join()
}
