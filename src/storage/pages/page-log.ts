// Interface of the log of the trie's pages, which stands beside the ordered keys. The pages follow from the blocks, and
// LevelDB would sort them again and again. `PageFiles` keeps them on disk, tests and the simulator in memory;
// test/contract/page-log.ts tests all.
import type { PagePiece, PageRange, TriePageSource } from '../../trie/ports.ts'

export type { PageRange }

/** Consecutive pages, each found by its offset. Calls that change the log must not overlap. Failures are
 *  `StorageError`s: `corrupted` and `read-failed` when reading, `write-failed` when changing. */
export interface PageLog extends TriePageSource {
  /** Appends pages. The number of the first must be the end of the log, or any number if the log is empty. Resolves
   *  when the pages can be read; the next `sync` makes them durable. */
  append(piece: PagePiece): Promise<void>
  /** Resolves when all appended pages are durable. */
  sync(): Promise<void>
  /** Allows the log to delete pages before this one. */
  release(first: number): Promise<void>
  /** Removes pages from `next` on. If a page of the range is missing, removes all pages and returns false. */
  cut(range: PageRange): Promise<boolean>
}

/** @param next end of the log; undefined if it is empty. @throws RangeError for a piece of another place. */
export function assertNext({ firstId }: PagePiece, next: number | undefined): void {
  if (firstId !== (next ?? firstId)) throw new RangeError(`page ${firstId} is not the next one, ${next}`)
}
