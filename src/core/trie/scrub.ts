// Reads every stored page of the tries, a few at a time, so that damage is found before a proof needs the page.

import { inClosedTrie, TrieError, type TrieFailure } from './errors.ts'
import { type ClosedTrie, filterIdsOf, readClosedTrie } from './forest-log.ts'
import { decodePage } from './page.ts'
import type { TriePages } from './pages.ts'
import { nextPageId, type PageRange } from './ports.ts'

/** What is stored now. All of it must have been written whenever the scrub resumes. */
interface StoredState {
  readonly closed: readonly ClosedTrie[]
  readonly pages: TriePages
  /** The pages of the only trie, or the open trie's leaves. */
  readonly range: PageRange
  readonly descriptorIds: readonly number[]
}

const stepPages = 64

/** Yields each damaged part, the first height of each closed trie before it is read, and undefined between steps.
 *  @param from such a height to resume at, or 0. */
export function* scrubTries(
  state: () => StoredState,
  from: number,
): Generator<TrieFailure | number | undefined, void> {
  if (from === 0) yield* reporting(scrubOpen(state))
  for (const trie of state().closed.filter(({ first }) => first >= from)) {
    yield trie.first
    yield* reporting(scrubClosed(trie, state))
  }
}

function* reporting(steps: Generator<undefined, void>): Generator<TrieFailure | undefined, void> {
  try {
    yield* steps
  } catch (error) {
    if (!(error instanceof TrieError)) throw error
    yield error.failure
  }
}

function* scrubOpen(state: () => StoredState): Generator<undefined, void> {
  for (const id of state().descriptorIds) state().pages.record(id)
  for (let id = 0; ; yield) {
    const { range, pages } = state()
    id = Math.max(id, range.first)
    if (id >= range.next) return
    const last = pages.storedFrom(id).at(-1)
    if (last === undefined) throw new TrieError({ code: 'missing-page', id })
    id = nextPageId(last)
  }
}

/** Follows the references, because the log also holds the damaged pages of tries that were rebuilt. */
function* scrubClosed(trie: ClosedTrie, state: () => StoredState): Generator<undefined, void> {
  const { root, pages } = readClosedTrie(trie, state().pages)
  const filterIds = filterIdsOf(trie)
  const ids = [root.left, root.right].flatMap((side) => side?.below?.id ?? [])
  const readNext = () => {
    const id = ids.pop()
    const bytes = pages.record(id ?? filterIds.pop() ?? 0)
    if (id !== undefined) ids.push(...(decodePage(bytes)?.below.flatMap((ref) => ref?.id ?? []) ?? []))
  }
  for (let count = 1; ids.length + filterIds.length > 0 && state().closed.includes(trie); count += 1) {
    inClosedTrie(trie, readNext)
    if (count % stepPages === 0) yield
  }
}
