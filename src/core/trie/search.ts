// Finds the paths to a key in a forest, or in a single trie (protocol §5, F5 and F6).

import { inClosedTrie } from './errors.ts'
import { createHead, stepsToHead } from './forest.ts'
import { type ClosedTrie, passesFilter } from './forest-log.ts'
import type { PagedTrie } from './leaves.ts'
import { isThere, pathTo, type TriePath } from './prove.ts'
import { topOf } from './root.ts'

export interface SearchScope {
  /** Restricts the search to tries with a block in this height range. Defaults to all. */
  readonly from?: number | undefined
  readonly to?: number | undefined
  /** Maximum number of paths to return for an absent key. */
  readonly pathsMax: number
}

export interface SearchResult {
  /** The path in the newest trie that has the key. If none has it, a path in each trie, oldest first. */
  readonly paths: readonly TriePath[]
  /** Number of tries in the scope. */
  readonly tries: number
}

/** The state after one block. */
interface SearchedState {
  readonly closed: readonly ClosedTrie[]
  readonly open: PagedTrie
  /** What the open trie has become, if it has been closed since. */
  readonly since: ClosedTrie | undefined
  readonly read: (closed: ClosedTrie) => PagedTrie
  /** A closed trie that may not be in the log yet, so its filter cannot be read. */
  readonly unwritten: ClosedTrie | undefined
}

export function searchKey(state: SearchedState, key: Uint8Array, scope: SearchScope): SearchResult {
  const { closed, open, read, unwritten } = state
  const { from = 0, to = Number.POSITIVE_INFINITY, pathsMax } = scope
  const oldest = closed.filter(({ last }) => last < from).length
  const newest = Math.max(oldest, closed.filter(({ last }) => last < to).length)
  const tries = newest - oldest + 1
  const pathIn = (index: number): TriePath => {
    const trie = closed[index]
    const { root, pages } = trie === undefined ? open : read(trie)
    return inClosedTrie(trie ?? state.since, () => pathTo(root, key, pages))
  }
  for (let index = newest; index >= oldest; index -= 1) {
    const trie = closed[index]
    if (trie !== undefined && trie !== unwritten && !passesFilter(trie, key, open.pages)) continue
    const path = pathIn(index)
    if (isThere(path, key)) return { paths: [fromRoot(state, index, path)], tries }
  }
  const length = Math.min(tries, pathsMax)
  return {
    paths: Array.from({ length }, (_, at) => fromRoot(state, oldest + at, pathIn(oldest + at))),
    tries,
  }
}

/** Replaces the root of a trie's path with the nodes from the forest's root to the trie's head. */
function fromRoot({ closed, open }: SearchedState, index: number, path: TriePath): TriePath {
  const newest = closed.at(-1)
  if (newest === undefined) return path
  const { hash } = open.pages
  const head = createHead(topOf(open.root), { first: newest.last + 1, last: 0 }, hash)
  return { ...path, steps: [...stepsToHead(newest.joined, head, index, hash), ...path.steps.slice(1)] }
}
