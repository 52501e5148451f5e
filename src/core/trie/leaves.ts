// Traverses a trie's leaves in key order.

import { entryOf } from './building.ts'
import type { Entry } from './page.ts'
import type { TriePages } from './pages.ts'
import type { TrieRoot } from './root.ts'

/** A root together with its page store. */
export interface PagedTrie {
  readonly root: TrieRoot
  readonly pages: TriePages
}

/** @param after skips leaves from blocks up to this height.
 *  @param limit maximum number of leaves. */
export function listLeaves(
  { root, pages }: PagedTrie,
  { after = 0, limit = Number.POSITIVE_INFINITY }: { readonly after?: number; readonly limit?: number } = {},
): Entry[] {
  const leaves: Entry[] = []
  const visit = (entry: Entry): void => {
    if (entry.newest <= after || leaves.length >= limit) return
    if (entry.below === undefined) {
      leaves.push(entry)
      return
    }
    const page = pages.load(entry.below)
    for (let at = 0; at < page.count; at += 1) visit(page.entry(at))
  }
  for (const side of [root.left, root.right]) if (side !== null) visit(entryOf(side))
  return leaves
}
