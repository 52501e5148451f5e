// Trie integrity check for `diseq check`: compares a stored trie with a rebuilt one. Both must have the same leaves,
// and every hash in every stored page must match the entries below it. Streams the pages and retains only their
// numbers.

import { equalBytes } from '../../util/bytes.ts'
import { entryOf, PageBuilder, sideOf } from './building.ts'
import { HASH_BYTES } from './encoding.ts'
import { TrieError } from './errors.ts'
import { type ClosedTrie, passesFilter } from './forest-log.ts'
import type { PagedTrie } from './leaves.ts'
import type { Entry, Page } from './page.ts'
import { PAGE_ENTRIES_MAX } from './page-layout.ts'
import type { TriePages } from './pages.ts'
import type { TrieRoot } from './root.ts'

/** A leaf as recorded in a page. */
interface NamedLeaf {
  readonly key: Uint8Array
  readonly hash: Uint8Array
  readonly height: number
  readonly index: number
}

/** @param stored a checkpoint's trie, after block `height`, with its pages.
 *  @param rebuilt the trie of that block or a later one, with its own pages.
 *  @param onProblem called with a description of each problem.
 *  @returns the numbers of all pages of `stored`. */
export function auditTrie({
  stored,
  rebuilt,
  height,
  onProblem,
}: {
  readonly stored: PagedTrie & { readonly closed?: ClosedTrie }
  readonly rebuilt: PagedTrie
  readonly height: number
  readonly onProblem: (problem: string) => void
}): Set<number> {
  const ids = new Set<number>()
  const report = (problem: string) => onProblem(`trie of block ${height}: ${problem}`)
  try {
    const found = leavesOf(stored.root, stored.pages, (id, fault) => {
      ids.add(id)
      if (fault !== undefined) onProblem(`trie page (number ${id}): ${fault}`)
    })
    for (const due of leavesOf(rebuilt.root, rebuilt.pages, () => undefined)) {
      if (due.height > height) continue
      const next = found.next()
      if (next.done === true) {
        report('leaves are missing')
        break
      }
      if (!isSame(next.value, due)) {
        report(`a leaf does not match message ${due.index} of block ${due.height}`)
        break
      }
      if (stored.closed !== undefined && !passesFilter(stored.closed, due.key, stored.pages)) {
        report(`its key filter lacks message ${due.index} of block ${due.height}`)
        return ids
      }
    }
    if (found.next().done !== true) report('it has leaves that belong to no message')
  } catch (error) {
    if (!(error instanceof TrieError)) throw error
    const { failure } = error
    if (failure.code === 'missing-page') onProblem(`trie page (number ${failure.id}): missing`)
    else report(error.message)
  }
  return ids
}

function isSame(found: NamedLeaf, due: NamedLeaf): boolean {
  return (
    equalBytes(found.key, due.key) &&
    equalBytes(found.hash, due.hash) &&
    found.height === due.height &&
    found.index === due.index
  )
}

/** Yields all leaves in key order. @param onPage called for each stored page, with its defect, if any. */
function* leavesOf(
  root: TrieRoot,
  pages: TriePages,
  onPage: (id: number, fault: string | undefined) => void,
): Generator<NamedLeaf, undefined> {
  for (const side of [root.left, root.right])
    if (side !== null) yield* leavesBelow(entryOf(side), pages, onPage)
}

function* leavesBelow(
  entry: Entry,
  pages: TriePages,
  onPage: (id: number, fault: string | undefined) => void,
): Generator<NamedLeaf, undefined> {
  const { below } = entry
  if (below === undefined) {
    const { key, hash } = sideOf(entry)
    yield { key, hash, height: entry.newest, index: entry.index }
    return
  }
  const page = pages.load(below)
  if (below.id !== undefined) onPage(below.id, faultOf(entry, page, pages))
  for (let at = 0; at < page.count; at += 1) yield* leavesBelow(page.entry(at), pages, onPage)
}

/** Returns why a page does not match its parent entry, or undefined if it does. */
function faultOf(above: Entry, page: Page, pages: TriePages): string | undefined {
  if (page.count < 2 || page.count > PAGE_ENTRIES_MAX) return `it has ${page.count} entries`
  const builder = new PageBuilder(pages)
  const entries = Array.from({ length: page.count }, (_, at) => ({ ...page.entry(at), isChanged: true }))
  const made = builder.join(entries)
  builder.hash()
  if (made === undefined) return 'it is empty'
  const [due, is] = [sideOf(above), sideOf(made)]
  if (!equalBytes(due.hash, is.hash)) return 'its hash does not match its parent page'
  if (due.bit !== is.bit || due.newest !== is.newest || !equalBytes(due.key, is.key))
    return 'it does not fit its parent page'
  const again = made.below?.page
  for (let at = 1; at < page.count; at += 1) {
    if (page.gap(at) !== again?.gap(at)) return 'its branch positions do not match its keys'
    if (!equalBytes(page.branchHash(at), again.branchHash(at))) return 'a branch has the wrong hash'
  }
  const isAscending = entries.every((entry, at) => at === 0 || compare(entries[at - 1], entry) < 0)
  return isAscending ? undefined : 'its keys are not in ascending order'
}

function compare(a: Entry | undefined, b: Entry): number {
  if (a === undefined) return -1
  for (let byte = 0; byte < HASH_BYTES; byte += 1) {
    const difference = (a.keyIn[a.keyAt + byte] ?? 0) - (b.keyIn[b.keyAt + byte] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}
