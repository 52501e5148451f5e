// Builds trie proofs: the nodes on the path that a key's bits select. README.md explains why they prove inclusion and
// absence.

import { equalBytes } from '../../util/bytes.ts'
import { bitOf, HASH_BYTES, keyToBits } from './encoding.ts'
import { TrieError } from './errors.ts'
import type { Page, PageRef } from './page.ts'
import type { TriePages } from './pages.ts'
import type { LeafDataSource, LeafReference } from './ports.ts'
import type { AbsenceProof, MerkleProof, ProofStep } from './proof.ts'
import { rootToJson, type TrieRoot, type TrieSide, topOf } from './root.ts'

/** A leaf: its key and the message that first added it. */
export interface LeafNode {
  readonly key: Uint8Array
  readonly hash: Uint8Array
  readonly reference: LeafReference
}

/** The path from the root along the bits of a key. */
export interface TriePath {
  /** The root and the branches. */
  readonly steps: readonly ProofStep[]
  /** Whether the path continues to the right of the last step. */
  readonly isRight: boolean
  /** End of the path: the leaf with the key, otherwise the leaf that proves its absence; undefined on an empty side. */
  readonly leaf: LeafNode | undefined
}

/** A branch on the path to a leaf. */
interface BranchOnPath {
  readonly bit: number
  readonly hash: Uint8Array
  readonly left: Uint8Array
  readonly right: Uint8Array
}

/** Proves that the trie has a leaf with this 32-byte `key`. Returns undefined if there is none (the original DISEQ
 *  returned another leaf's proof). Calls `dataOf` at most once. */
export function inclusionOf(
  path: TriePath,
  key: Uint8Array,
  dataOf: LeafDataSource,
): MerkleProof | undefined {
  return isThere(path, key) ? { nodes: nodesOf(path, dataOf) } : undefined
}

/** Proves that no leaf has this 32-byte `key`; undefined if one does.
 *  @param paths one in each trie, oldest first. */
export function absenceOf(
  paths: readonly TriePath[],
  key: Uint8Array,
  dataOf: LeafDataSource,
): AbsenceProof | undefined {
  if (paths.some((path) => isThere(path, key))) return undefined
  const earlier = paths.map((path) => nodesOf(path, dataOf))
  const nodes = earlier.pop() ?? []
  return { absent: true, key: keyToBits(key), nodes, ...(earlier.length === 0 ? {} : { earlier }) }
}

/** Whether the path ends at the leaf with `key`. */
export function isThere({ leaf }: TriePath, key: Uint8Array): boolean {
  return leaf !== undefined && equalBytes(leaf.key, key)
}

/** Follows the bits of `key` from the root. */
export function pathTo(root: TrieRoot, key: Uint8Array, pages: TriePages): TriePath {
  const steps: ProofStep[] = [[false, { Root: rootToJson(topOf(root)) }]]
  let isRight = bitOf(key, 0) === 1
  const side = isRight ? root.right : root.left
  if (side === null) return { steps, isRight, leaf: undefined }
  const leaf = walk(side, key, pages, ({ bit, hash, left, right }) => {
    const branch = { key: [bit], hash: Array.from(hash), left: Array.from(left), right: Array.from(right) }
    steps.push([isRight, { Branch: branch }])
    isRight = bitOf(key, bit) === 1
  })
  return { steps, isRight, leaf }
}

/** Nodes of a proof: those of the path, and the leaf with its data. */
function nodesOf({ steps, isRight, leaf }: TriePath, dataOf: LeafDataSource): ProofStep[] {
  if (leaf === undefined) return [...steps]
  const data = dataOf(leaf.reference)
  if (data === undefined) throw new TrieError({ code: 'missing-data', reference: leaf.reference })
  const node = {
    prefix: null,
    key: keyToBits(leaf.key),
    hash: Array.from(leaf.hash),
    data: Array.from(data),
  }
  return [...steps, [isRight, { Leaf: node }]]
}

/** Follows the bits of `key` down from a side: at most 255 branches, because their bits increase. */
function walk(
  side: TrieSide,
  key: Uint8Array,
  pages: TriePages,
  onBranch: (branch: BranchOnPath) => void,
): LeafNode {
  let ref: PageRef | undefined = side.below
  let leaf: LeafNode = {
    key: side.key,
    hash: side.hash,
    reference: { height: side.newest, index: side.index },
  }
  while (ref !== undefined) {
    const page = pages.load(ref)
    const at = walkPage(page, key, onBranch)
    const { keyIn, keyAt, newest, index, below } = page.entry(at)
    ref = below
    if (ref === undefined) {
      const reference = { height: newest, index }
      leaf = { key: keyIn.slice(keyAt, keyAt + HASH_BYTES), hash: page.hashOf(at, at + 1), reference }
    }
  }
  return leaf
}

/** The entry of a page to which the bits of `key` lead. */
function walkPage(page: Page, key: Uint8Array, onBranch: (branch: BranchOnPath) => void): number {
  return page.onPath(key, (start, split, end) =>
    onBranch({
      bit: page.gap(split),
      hash: page.hashOf(start, end),
      left: page.hashOf(start, split),
      right: page.hashOf(split, end),
    }),
  )
}
