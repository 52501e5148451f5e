// Measures how much disk space a directory's files take. An old database has hundreds of thousands, and synced writes
// use the same thread pool, so only one request is in progress at a time.
import { opendir, stat } from 'node:fs/promises'
import { join } from 'node:path'

/** Yields the size of each file under a directory. What cannot be read counts as empty: a file that is deleted
 *  meanwhile, or the `lost+found` of a volume. Links to directories are not followed, because they may form a cycle. */
export async function* fileSizesIn(directory: string): AsyncGenerator<number, void> {
  try {
    for await (const entry of await opendir(directory)) {
      const path = join(directory, entry.name)
      const found = await stat(path).catch(() => undefined)
      if (found?.isDirectory() !== true) yield found?.size ?? 0
      else if (!entry.isSymbolicLink()) yield* fileSizesIn(path)
    }
  } catch {
    // The rest of this directory counts as empty.
  }
}

/** The sum of `fileSizesIn`. */
export async function sizeOfFolder(directory: string): Promise<number> {
  let totalBytes = 0
  for await (const sizeBytes of fileSizesIn(directory)) totalBytes += sizeBytes
  return totalBytes
}
