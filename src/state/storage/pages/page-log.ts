// Interface of the append-only log of trie pages. Pages are derived from the blocks and are kept outside LevelDB,
// which would compact them over and over. `PageFiles` stores them on disk; tests and the simulator keep them in
// memory. test/contract/page-log.ts tests all implementations.
import type { PagePiece, PageRange, TriePageSource } from '../../../core/trie/ports.ts'

export type { PageRange }

/** Consecutive pages, addressed by offset. Calls that modify the log must not overlap. Failures are `StorageError`s:
 *  `corrupted` and `read-failed` for reads, `write-failed` for changes. */
export interface PageLog extends TriePageSource {
  /** Appends pages. The first page's number must equal the end of the log, unless the log is empty. Resolves when the
   *  pages are readable; the next `sync` makes them durable. */
  append(piece: PagePiece): Promise<void>
  /** Resolves when all appended pages are durable. */
  sync(): Promise<void>
  /** Allows the log to delete pages before this one. */
  release(first: number): Promise<void>
  /** Truncates the log at `next`. If a page in the range is missing, removes all pages and returns false. With
   *  `allowsGaps`, the log may instead keep what it has; reading a missing page then fails. */
  cut(range: PageRange & { readonly allowsGaps?: boolean }): Promise<boolean>
}

/** @param next end of the log; undefined if it is empty. @throws RangeError if the piece does not start there. */
export function assertNext({ firstId }: PagePiece, next: number | undefined): void {
  if (firstId !== (next ?? firstId)) throw new RangeError(`page ${firstId} is not the next one, ${next}`)
}
