// The order and the progress of a check of all tables, which takes hours in an old database. Tables never change, and
// new ones get higher numbers. So the check goes from the oldest to the newest, and one number says where to resume.
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { exists, readIfThere, replaceFile } from '../whole-file.ts'
import type { TableEntry } from './inspection.ts'

/** Holds the number of the last verified table, while a check is unfinished. */
const progressName = 'verified'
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
  return exists(join(directory, progressName))
}

/** Yields the tables that are not verified yet. One counts as verified when the caller asks for the next. */
export async function* uncheckedTables(
  directory: string,
  tables: readonly TableEntry[],
  { onProgress, stepBytes = savedEveryBytes }: FullCheck,
): AsyncGenerator<TableEntry, void> {
  const path = join(directory, progressName)
  // The number is there twice, so that damage to this file skips no table.
  const last = Number(/^(\d+) \1\n$/.exec(String(await readIfThere(path)))?.[1] ?? 0)
  const left = tables.filter(([number]) => number > last).sort(([a], [b]) => a - b)
  const totalBytes = sizeOf(tables)
  let doneBytes = totalBytes - sizeOf(left)
  let savedBytes = doneBytes
  for (const [number, table] of left) {
    onProgress?.({ doneBytes, totalBytes })
    yield [number, table]
    doneBytes += table.sizeBytes
    if (doneBytes - savedBytes < stepBytes) continue
    savedBytes = doneBytes
    // Without it, the next check merely repeats some work.
    await replaceFile(path, Buffer.from(`${number} ${number}\n`)).catch(() => undefined)
  }
  onProgress?.({ doneBytes, totalBytes })
}

/** Call when a check has its result. The next one has a new cause, so it starts with the oldest table again. */
export function finishCheck(directory: string): Promise<void> {
  return rm(join(directory, progressName), { force: true })
}

function sizeOf(tables: readonly TableEntry[]): number {
  return tables.reduce((sum, [, { sizeBytes }]) => sum + sizeBytes, 0)
}
