// Adds a verified copy of a home's database to a backup.
import { createReadStream, createWriteStream, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { pipeline } from 'node:stream/promises'
import {
  type CopyProgress,
  copyDatabase,
  databaseFolders,
  filesOfCopy,
  namesIn,
  Room,
  verifyCopy,
} from '../../storage/index.ts'
import { exists, syncDirectory } from '../../storage/whole-file.ts'
import { HomeError } from '../home-error.ts'
import { homePaths } from '../home-paths.ts'
import { isThere } from '../text.ts'
import { listName } from './contents.ts'

interface Options {
  readonly home: string
  /** Holds the earlier backup, if there is one. */
  readonly directory: string
  readonly onProgress: (progress: CopyProgress) => void
}

/** Refuses a database that may lack blocks although its checksums are valid. @throws HomeError */
export async function requireWholeDatabase(home: string): Promise<void> {
  const { database, damagedDatabase } = homePaths(home)
  if (exists(damagedDatabase))
    throw new HomeError(
      'contradiction',
      `${damagedDatabase}: the database is being rebuilt; back it up afterwards`,
    )
  // Every LevelDB database has a file named CURRENT.
  if (!isThere(join(database, 'CURRENT')))
    throw new HomeError(
      'missing',
      `${database}: no database; start the node, mount its disk, or pass --no-database`,
    )
  const [original] = await namesIn(database, /\.ldb\..*\.damaged$/)
  if (original !== undefined)
    throw new HomeError(
      'contradiction',
      `${join(database, original)}: the node has discarded a damaged part of this table, so it may lack blocks; delete the file once "diseq check" passes`,
    )
}

/** Copies the database into the draft of a backup, and writes the list of its files. Only files that have changed
 *  since the earlier backup are verified. @throws StorageError if the copy is damaged. */
export async function copyVerified(
  { home, directory, onProgress }: Options,
  draft: string,
): Promise<{ readonly fileCount: number; readonly sizeBytes: number }> {
  const to = join(draft, 'database')
  const { database: from, signingRecord } = homePaths(home)
  const room = new Room(directory, [home, from, dirname(signingRecord)])
  for (const progress of copyDatabase({ from, to, earlier: join(directory, 'database'), room }))
    onProgress(progress)
  for (const folder of databaseFolders) await syncDirectory(join(to, folder))
  const verified = await linesOf(join(directory, listName))
  const [totals, changed] = [{ fileCount: 0, sizeBytes: 0 }, new Set<string>()]
  function* lines(): Generator<string, void> {
    for (const name of filesOfCopy(to)) {
      const { size, mtimeMs, ino } = statSync(join(to, name))
      const line = `${name} ${size} ${mtimeMs} ${ino}`
      if (!verified.has(line)) changed.add(name)
      totals.fileCount += 1
      totals.sizeBytes += size
      yield `${line}\n`
    }
  }
  await pipeline(lines(), createWriteStream(join(draft, listName), { mode: 0o600, flush: true }))
  await verifyCopy({ directory: to, source: from, changed, onProgress })
  // Check again, because the node may have discarded a damaged part of a table during the copy.
  await requireWholeDatabase(home)
  return totals
}

async function linesOf(path: string): Promise<Set<string>> {
  const lines = new Set<string>()
  if (exists(path))
    for await (const line of createInterface({ input: createReadStream(path) })) lines.add(line)
  return lines
}
