// Builds a home's database from the one in a backup, without modifying the backup.
import {
  closeSync,
  createReadStream,
  fstatSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  type Stats,
} from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import {
  type CopyProgress,
  copyFile,
  databaseFolders,
  filesOfCopy,
  isDamage,
  prepareRestored,
  sharedName,
  shareFile,
  unsharedName,
} from '../../storage/index.ts'
import { openToRead } from '../../storage/owner-reads.ts'
import { syncDirectory } from '../../storage/whole-file.ts'
import type { Genesis } from '../../../core/types/index.ts'
import { errorMessage } from '../../../util/errors.ts'
import { give, type Owner } from '../owner.ts'
import { type Contents, contentsIn, incomplete, listName } from './contents.ts'

export interface Restoring {
  readonly directory: string
  readonly home: string
  /** The accounts file that the node's service names in a variable, which overrides the home's settings. */
  readonly accountsFile?: string | undefined
  /** The peers that are listed in the service's environment variables, if those are being restored too. */
  readonly listedPeers?: readonly string[]
  /** Whether root will write an accounts file in /etc/diseq, so that the home needs no copy. */
  readonly leavesSharedAccounts?: boolean
  readonly contents: Contents
  readonly genesis: Genesis
  readonly owner: Owner | undefined
  readonly onProgress: (progress: CopyProgress) => void
}

/** Checks that every file is there with its size, before hours of copying. @throws HomeError */
export async function requireAllFiles(directory: string): Promise<void> {
  // Refuse symlinks: a backup from another operator could use them to make the restore read other files on this
  // machine.
  for (const folder of databaseFolders)
    if (lstatSync(join(directory, 'database', folder), { throwIfNoEntry: false })?.isDirectory() === false)
      throw incomplete(directory, `database/${folder} is not a directory`)
  for await (const _ of listedFiles(directory));
}

/** Copies or hard-links the backup's database, and runs the checks of a normal node start on it. Other damage is found
 *  later, by the node's checksums and its background scrub.
 *  @param to an empty directory.
 *  @returns the database's signing number. @throws HomeError, StorageError or the system error. */
export async function restoreDatabase(restoring: Restoring, to: string): Promise<number> {
  const { directory, contents, genesis, owner, onProgress } = restoring
  const { height = 0, fileCount: totalFiles = 0 } = contents.database ?? {}
  try {
    for (const folder of databaseFolders) mkdirSync(join(to, folder), { recursive: true, mode: 0o700 })
    let doneFiles = 0
    for await (const { name, path, stats } of listedFiles(directory)) {
      onProgress({ doneFiles: doneFiles++, totalFiles })
      const descriptor = openSync(path, 'r')
      try {
        if (sharedName.test(name) && mayLink(stats, owner)) shareFile(descriptor, join(to, name), [path])
        else copyFile(descriptor, join(to, name))
        // `copyFile` fsyncs, but a hard-linked file may still be only in the page cache, because restic and cp do not
        // fsync what they write.
        if (fstatSync(descriptor).nlink > stats.nlink) fsyncSync(descriptor)
      } finally {
        closeSync(descriptor)
      }
    }
    if (contentsIn(directory)?.time !== contents.time)
      throw incomplete(directory, 'a new backup has replaced it meanwhile')
    const number = await prepareRestored(to, { genesis, height, isOwn: contents.source !== undefined })
    if (owner !== undefined) for (const name of filesOfCopy(to)) give(join(to, name), owner)
    for (const folder of databaseFolders.toReversed()) {
      give(join(to, folder), owner)
      await syncDirectory(join(to, folder))
    }
    return number
  } catch (error) {
    throw isDamage(error) ? incomplete(directory, errorMessage(error)) : error
  }
}

/** Whether a file may be hard-linked instead of copied. All links to a file share its owner and permissions, and
 *  another link may be in another node's database. So the file must already have the right owner, or have no other
 *  link. */
function mayLink({ uid, mode, nlink }: Stats, owner: Owner | undefined): boolean {
  const isOwned = uid === (owner?.uid ?? process.geteuid?.() ?? uid)
  return (mode & 0o600) === 0o600 && (isOwned || (owner !== undefined && nlink === 1))
}

export async function* listedFiles(
  directory: string,
): AsyncGenerator<{ name: string; path: string; stats: Stats }, void> {
  const input = createReadStream('', { fd: openToRead(join(directory, listName)) })
  try {
    for await (const line of createInterface({ input })) {
      const [name = '', size] = line.split(' ')
      if (!sharedName.test(name) && !unsharedName.test(name))
        throw incomplete(directory, `${name} is not a file of a database`)
      const path = join(directory, 'database', name)
      const stats = lstatSync(path, { throwIfNoEntry: false })
      if (stats?.isFile() !== true) throw incomplete(directory, `database/${name} is missing`)
      if (stats.size !== Number(size))
        throw incomplete(directory, `database/${name} has ${stats.size} bytes instead of ${size}`)
      yield { name, path, stats }
    }
  } finally {
    input.destroy()
  }
}
