// The order and the progress of a check of all tables, which takes hours in an old database. Tables never change, and
// new ones get higher numbers. So the check goes from the oldest to the newest, and one number says where to resume.
import { join } from 'node:path'
import { Bookmark } from '../bookmark.ts'
import type { Tables } from './inspection.ts'

const savedEveryBytes = 32 * 1024 * 1024

export interface CheckProgress {
  /** Includes what was verified before an interruption. */
  readonly doneBytes: number
  readonly totalBytes: number
}

export interface FullCheck {
  /** Called before each table and after the last. It may throw to interrupt the check. */
  readonly onProgress?: ((progress: CheckProgress) => void) | undefined
  /** Only tests set it. */
  readonly stepBytes?: number
}

export function hasUnfinishedCheck(directory: string): boolean {
  return bookmarkIn(directory).exists
}

/** Yields the tables that are not verified yet. One counts as verified when the caller asks for the next. */
export async function* uncheckedTables(
  directory: string,
  tables: Tables,
  { onProgress, stepBytes = savedEveryBytes }: FullCheck,
): AsyncGenerator<number, void> {
  const bookmark = bookmarkIn(directory)
  const [last = 0] = await bookmark.read()
  const sizeOf = (numbers: readonly number[]) =>
    numbers.reduce((sum, number) => sum + (tables.get(number)?.sizeBytes ?? 0), 0)
  const all = [...tables.keys()]
  const left = all.filter((number) => number > last).sort((a, b) => a - b)
  const totalBytes = sizeOf(all)
  let doneBytes = totalBytes - sizeOf(left)
  let savedBytes = doneBytes
  for (const number of left) {
    onProgress?.({ doneBytes, totalBytes })
    yield number
    doneBytes += sizeOf([number])
    if (doneBytes - savedBytes < stepBytes) continue
    savedBytes = doneBytes
    await bookmark.save([number])
  }
  onProgress?.({ doneBytes, totalBytes })
}

/** Call when a check has its result. The next one has a new cause, so it starts with the oldest table again. */
export function finishCheck(directory: string): Promise<void> {
  return bookmarkIn(directory).clear()
}

/** Holds the number of the last verified table, while a check is unfinished. */
function bookmarkIn(directory: string): Bookmark {
  return new Bookmark(join(directory, 'verified'))
}
