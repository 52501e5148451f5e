// Errors for missing or damaged trie data.

import type { LeafReference } from './ports.ts'

/** Storage damage detected by the trie. No input from peers or clients can cause it. */
export type TrieFailure =
  | { readonly code: 'missing-page'; readonly id: number }
  | { readonly code: 'bad-page'; readonly id: number }
  /** A page of the closed trie of these blocks. */
  | { readonly code: 'bad-trie'; readonly first: number; readonly last: number; readonly reason: string }
  | { readonly code: 'bad-checkpoint' }
  | { readonly code: 'missing-data'; readonly reference: LeafReference }

/** Thrown when trie data in the store is missing or damaged. */
export class TrieError extends Error {
  override readonly name = 'TrieError'
  readonly code: TrieFailure['code']
  readonly failure: TrieFailure

  constructor(failure: TrieFailure) {
    super(describeFailure(failure))
    this.code = failure.code
    this.failure = failure
  }
}

/** Attributes damage to the closed trie that `read` reads. */
export function inClosedTrie<T>(
  trie: { readonly first: number; readonly last: number } | undefined,
  read: () => T,
): T {
  try {
    return read()
  } catch (error) {
    if (trie === undefined || !(error instanceof TrieError)) throw error
    throw new TrieError({ code: 'bad-trie', first: trie.first, last: trie.last, reason: error.message })
  }
}

function describeFailure(failure: TrieFailure): string {
  switch (failure.code) {
    case 'missing-page':
      return `trie page ${failure.id} is missing`
    case 'bad-page':
      return `trie page ${failure.id} cannot be read`
    case 'bad-trie':
      return failure.reason
    case 'bad-checkpoint':
      return "the trie's checkpoint cannot be read"
    case 'missing-data':
      return `message ${failure.reference.index} of block ${failure.reference.height} is in the trie but missing from the store`
  }
}
