// `diseq restore` as root. If the home's owner could plant symlinks in the home or the backup, a child process that
// runs as that user does the restore. If that user cannot read the backup, root sends its files to the child.
import { appendFileSync, createReadStream, mkdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { removeTree } from '../../storage/index.ts'
import { openToRead } from '../../storage/owner-reads.ts'
import { exists, makeFolderSync, replaceFileSync } from '../../storage/whole-file.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import {
  canInterfere,
  claimDirectory,
  inaccessibleParentOf,
  give,
  isSharedAccountsFile,
  nextOwnerOf,
  type Owner,
  otherOwnerOf,
  restrictRoot,
  restrictRootIn,
} from '../owner.ts'
import { canReplacePath } from '../root-paths.ts'
import { listeners, type RunTask, withTasks } from '../owner-process.ts'
import { isThere, readFile } from '../text.ts'
import { type Contents, contentsIn, contentsName, incomplete, verifiedContents } from './contents.ts'
import { finishSwap, workName } from './destination.ts'
import {
  giveHome,
  lockHome,
  type Options,
  type Restored,
  requireSameNode,
  requireVacant,
  restore,
} from './restore.ts'
import { listedFiles, requireAllFiles } from './restore-database.ts'

const chunkBytes = 1024 * 1024

/** Releases the home's lock, which the child process holds while it receives the backup's files. */
let unlock: (() => Promise<void>) | undefined

export const tasks = {
  /** Creates an empty directory for the backup's files, and returns it. It is on the database's disk, so that the
   *  restore can hard-link them instead of copying them again. */
  async beginDownload(home: string, hasDatabase: boolean): Promise<string> {
    if (hasDatabase) requireVacant(home, { hasDatabase })
    makeFolderSync(home, 0o700)
    if (hasDatabase) unlock = await lockHome(home)
    const download = `${hasDatabase ? homePaths(home).database : join(home, 'database')}.download`
    removeTree(download)
    mkdirSync(download, 0o700)
    return download
  },
  append(path: string, bytes: Uint8Array): void {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    appendFileSync(path, bytes, { mode: 0o600 })
  },
  async restore(directory: string, home: string): Promise<Restored> {
    await unlock?.()
    return restore({ directory, home, onProgress: listeners.onProgress, leavesSharedAccounts: true })
  },
  removeTree,
}

/** Like `restore`, whoever runs it and whoever owns the home. */
export async function restoreAnyHome(options: Options): Promise<Restored> {
  if (!exists(options.directory)) throw new HomeError('missing', `${options.directory}: no such directory`)
  const release = restrictRootIn(options.directory, contentsName)
  return restoreForOwner(options).finally(release)
}

async function restoreForOwner(options: Options): Promise<Restored> {
  const { directory, home, onProgress } = options
  const isRoot = process.geteuid?.() === 0
  const present = otherOwnerOf(home)
  const owner = present ?? (isRoot ? nextOwnerOf(home, formerOwnerIn(directory)) : undefined)
  if (owner === undefined || !isRoot) return restore(options)
  claimDirectory(home, owner)
  const canRedirectHome = canInterfere(home, owner)
  const canRedirectBackup = canInterfere(directory, owner)
  if (!canRedirectHome && !canRedirectBackup && !canReplacePath(homePaths(home).database, owner))
    return restore(options)
  const release = restrictRoot(owner, [directory, home])
  try {
    if (!canRedirectBackup) await finishSwap(directory)
    if (present === undefined && !canRedirectHome) await handOver(options, owner)
    const isReadable =
      canReplacePath(join(directory, contentsName), owner) && !inaccessibleParentOf(directory, owner)
    const restored = await withTasks({ owner, tasks, url: import.meta.url, onProgress }, (runTask) =>
      isReadable ? runTask('restore', directory, home) : sendAndRestore(options, runTask),
    )
    return { ...restored, ...restoreSharedAccounts(directory, restored, owner), owner }
  } finally {
    release()
  }
}

/** Gives a new home to the user who owned the backed-up one. The restore's checks run first, so that a home that it
 *  would refuse stays root's. */
async function handOver({ directory, home }: Options, owner: Owner): Promise<void> {
  requireVacant(home, { hasDatabase: false })
  if (exists(home)) requireSameNode(directory, home, await verifiedContents(directory))
  makeFolderSync(dirname(resolve(home)))
  makeFolderSync(home, 0o700)
  giveHome({ home, owner })
}

/** The owner that the backup's manifest names. If the backup was killed during its final renames, the manifest is
 *  still in the draft. */
function formerOwnerIn(directory: string): Owner | undefined {
  return (contentsIn(directory) ?? contentsIn(join(directory, workName, 'new')))?.source?.owner
}

async function sendAndRestore(
  { directory, home, onProgress }: Options,
  runTask: RunTask<typeof tasks>,
): Promise<Restored> {
  const contents = await verifiedContents(directory)
  if (contents.database !== undefined) await requireAllFiles(directory)
  const download = await runTask('beginDownload', home, contents.database !== undefined)
  try {
    const totalFiles = contents.database?.fileCount ?? 0
    let doneFiles = 0
    for await (const name of namesIn(directory, contents)) {
      if (name.startsWith('database/')) onProgress({ doneFiles: doneFiles++, totalFiles })
      const input = createReadStream('', { fd: openToRead(join(directory, name)), highWaterMark: chunkBytes })
      for await (const bytes of input) await runTask('append', join(download, name), bytes)
      if (input.bytesRead === 0) await runTask('append', join(download, name), new Uint8Array())
    }
    if (contentsIn(directory)?.time !== contents.time)
      throw incomplete(directory, 'a new backup has replaced it meanwhile')
    return await runTask('restore', download, home).catch((error: Error) => {
      error.message = error.message.replaceAll(download, directory)
      throw error
    })
  } finally {
    // Ignore a failure, because the next restore removes what is left.
    await runTask('removeTree', download).catch(() => undefined)
  }
}

/** The files to send to the child: only those that the backup lists, because the directory may hold other files that
 *  only root may read. */
async function* namesIn(directory: string, { files, database }: Contents): AsyncGenerator<string, void> {
  yield* [contentsName, ...Object.keys(files)]
  if (database !== undefined) for await (const { name } of listedFiles(directory)) yield `database/${name}`
}

/** Restores an accounts file in /etc/diseq. Root does this, because the home's owner cannot write there. The file
 *  stays root's, and the owner may only read it. */
function restoreSharedAccounts(directory: string, restored: Restored, owner: Owner): Partial<Restored> {
  const { missingAccountsFile: path, kept } = restored
  if (path === undefined) return {}
  if (isThere(path)) return { missingAccountsFile: undefined, kept: [...kept, path] }
  if (!isSharedAccountsFile(path, owner)) return {}
  makeFolderSync(dirname(path))
  replaceFileSync(path, readFile(homePaths(directory).accounts), { mode: 0o640 })
  give(path, { ...owner, uid: 0 })
  return { missingAccountsFile: undefined }
}
