// The root, which identifies a trie. The chain state holds the latest block's root.

import { toHex } from '../crypto/portable/hex.ts'
import type { Hash } from '../types/index.ts'
import type { PageRef } from './page.ts'
import type { ProofRoot } from './proof.ts'

/** A set of leaves. The root always splits at bit 0: keys that begin with 0 on the left, with 1 on the right. */
export interface TrieRoot {
  /** Null only in the empty trie, which has no hash. */
  readonly hash: Uint8Array | null
  readonly left: TrieSide | null
  readonly right: TrieSide | null
}

/** All leaves of one side: a single leaf, or a page. */
export interface TrieSide {
  readonly hash: Uint8Array
  /** Key of the leaf, or of any leaf below. */
  readonly key: Uint8Array
  /** Height of the newest block that added a leaf below; for a leaf, its own block's height. */
  readonly newest: number
  /** For a leaf, its message's index in the block; 0 for a page. */
  readonly index: number
  /** First bit at which the leaves differ; 256 for a leaf. */
  readonly bit: number
  /** Undefined for a leaf. */
  readonly below: PageRef | undefined
}

/** Public part of a root: its hash and those of its sides. */
export interface TrieTop {
  /** Null only in the empty trie. */
  readonly hash: Uint8Array | null
  /** Null for an empty side. */
  readonly left: Uint8Array | null
  readonly right: Uint8Array | null
}

export function topOf({ hash, left, right }: TrieRoot): TrieTop {
  return { hash, left: left?.hash ?? null, right: right?.hash ?? null }
}

export const EMPTY_TRIE: TrieRoot = { hash: null, left: null, right: null }

/** A header's `stateRoot` for the empty trie: 32 zero bytes (protocol §3.4). */
export const EMPTY_STATE_ROOT = '00'.repeat(32) as Hash

/** The root as a header's `stateRoot`. */
export function stateRootOf(root: Pick<TrieTop, 'hash'>): Hash {
  return root.hash === null ? EMPTY_STATE_ROOT : (toHex(root.hash) as Hash)
}

/** The root in the original DISEQ's JSON form, also used as the first node of a proof. */
export function rootToJson({ hash, left, right }: TrieTop): ProofRoot {
  const bytes = (each: Uint8Array | null) => (each === null ? null : Array.from(each))
  return { hash: bytes(hash), left: bytes(left), right: bytes(right) }
}
