// Errors for missing or corrupt trie data.

import type { LeafReference } from './ports.ts'

/** Storage corruption detected by the trie. No input from peers or clients can cause it. */
export type TrieFailure =
  | { readonly code: 'missing-page'; readonly id: number }
  | { readonly code: 'bad-page'; readonly id: number }
  | { readonly code: 'bad-checkpoint' }
  | { readonly code: 'missing-data'; readonly reference: LeafReference }

/** Thrown when trie data in the store is missing or corrupt. The node must stop. */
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

function describeFailure(failure: TrieFailure): string {
  switch (failure.code) {
    case 'missing-page':
      return `trie page ${failure.id} is missing`
    case 'bad-page':
      return `trie page ${failure.id} cannot be read`
    case 'bad-checkpoint':
      return "the trie's checkpoint cannot be read"
    case 'missing-data':
      return `message ${failure.reference.index} of block ${failure.reference.height} is in the trie but missing from the store`
  }
}
