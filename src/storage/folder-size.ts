// Measures how much disk space a directory's files take.
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'

/** Total size of the files under a directory. What cannot be read counts as empty: a file that is deleted meanwhile, or
 *  the `lost+found` of a volume. */
export async function sizeOfFolder(path: string): Promise<number> {
  const entries = await readdir(path, { withFileTypes: true }).catch(() => [])
  const sizes = await Promise.all(
    entries.map((entry) => sizeOfEntry(join(path, entry.name), entry.isSymbolicLink())),
  )
  return sizes.reduce((total, size) => total + size, 0)
}

/** Links to directories are not followed, because they may form a cycle. */
async function sizeOfEntry(path: string, isLink: boolean): Promise<number> {
  const found = await stat(path).catch(() => undefined)
  if (found?.isDirectory() === true) return isLink ? 0 : sizeOfFolder(path)
  return found?.size ?? 0
}
