// The Merkle tree hash of RFC 9162, section 2.1: root, inclusion paths and their verification. roots.ts defines the
// leaves. Also runs in browsers.
import type { Sha256 } from '../codec/index.ts'
import { equalBytes } from '../../util/bytes.ts'

const nodeSize = 32
/** Reused, because allocating it takes as long as hashing it. */
const nodeInput = new Uint8Array(1 + 2 * nodeSize)

/** Root over the leaves in order. The root of an empty tree is SHA-256 of the empty string. */
export function merkleRoot(leaves: readonly Uint8Array[], sha256: Sha256): Uint8Array {
  let level = leaves.map((leaf) => hashLeaf(leaf, sha256))
  while (level.length > 1) level = levelAbove(level, sha256)
  return level[0] ?? sha256(new Uint8Array(0))
}

/** Siblings from leaf `index` up to the root. @throws RangeError if there is no such leaf. */
export function merklePath(leaves: readonly Uint8Array[], index: number, sha256: Sha256): Uint8Array[] {
  return merkleRangePath(leaves, { index, count: 1 }, sha256)
}

/** Whether `leaf` is leaf `index` of the `size` leaves under `root`. The path must have exactly the length that size
 *  and index require, but does not prove `size`: take that from a trusted source. Accepts any input and never throws. */
export function verifyMerklePath({
  leaf,
  ...position
}: {
  readonly root: Uint8Array
  readonly leaf: Uint8Array
  readonly index: number
  readonly size: number
  readonly path: readonly Uint8Array[]
  readonly sha256: Sha256
}): boolean {
  return verifyMerkleRange({ ...position, leaves: [leaf] })
}

/** Range proof for leaves `index` to `index + count − 1`: the sibling hashes that the range itself does not yield,
 *  bottom up, left before right on each level. For one leaf it equals `merklePath`.
 *  @throws RangeError if there are no such leaves. */
export function merkleRangePath(
  leaves: readonly Uint8Array[],
  range: { readonly index: number; readonly count: number },
  sha256: Sha256,
): Uint8Array[] {
  const { index, count } = range
  const isRange = Number.isInteger(index) && Number.isInteger(count) && index >= 0 && count >= 1
  if (!isRange || index + count > leaves.length)
    throw new RangeError(`no ${count} leaves from ${index} among ${leaves.length}`)
  const path: Uint8Array[] = []
  let level = leaves.map((leaf) => hashLeaf(leaf, sha256))
  for (const nodes of proofLevels(indexRange(index, count), leaves.length)) {
    for (const node of nodes) if (node.isInPath) path.push(level[node.index] as Uint8Array)
    level = levelAbove(level, sha256)
  }
  return path
}

/** A node that the verifier of a multiproof hashes. It has computed those that are not in the path. */
interface ProofNode {
  readonly index: number
  readonly isInPath: boolean
}

/** The shape of the multiproof for these ascending leaves: on each level below the root, bottom up, their ancestors and
 *  those ancestors' siblings, from left to right. A last node that is a left child has no sibling. */
export function* proofLevels(indexes: readonly number[], size: number): Generator<ProofNode[], void> {
  let known = indexes
  for (let last = size - 1; last > 0; last >>>= 1) {
    const nodes: ProofNode[] = []
    const above: number[] = []
    for (const [at, index] of known.entries()) {
      const isRight = index % 2 === 1
      if (isRight && known[at - 1] !== index - 1) nodes.push({ index: index - 1, isInPath: true })
      nodes.push({ index, isInPath: false })
      if (!isRight && index < last && known[at + 1] !== index + 1)
        nodes.push({ index: index + 1, isInPath: true })
      if (above.at(-1) !== index >>> 1) above.push(index >>> 1)
    }
    yield nodes
    known = above
  }
}

export function indexRange(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at)
}

interface LeavesClaim {
  readonly root: Uint8Array
  readonly leaves: readonly Uint8Array[]
  readonly size: number
  readonly path: readonly Uint8Array[]
  readonly sha256: Sha256
}

/** Whether `leaves` are the consecutive leaves starting at `index` among the `size` leaves under `root`. As for a
 *  single leaf, `size` must come from a trusted source. Accepts any input and never throws. */
export function verifyMerkleRange({ index, ...claim }: LeavesClaim & { readonly index: number }): boolean {
  return isU32(index) && verifyMerkleLeaves({ ...claim, indexes: indexRange(index, claim.leaves.length) })
}

/** Verifies a multiproof: whether `leaves` are at these strictly ascending `indexes`. Otherwise like
 *  `verifyMerkleRange`. */
export function verifyMerkleLeaves({
  root,
  leaves,
  indexes,
  size,
  path,
  sha256,
}: LeavesClaim & { readonly indexes: readonly number[] }): boolean {
  const areInOrder = indexes.every((index, at) => isU32(index) && index < (indexes[at + 1] ?? size))
  if (!isU32(size) || !areInOrder || leaves.length !== indexes.length) return false
  if (path.some((node) => node.length !== nodeSize)) return false
  let level = leaves.map((leaf) => hashLeaf(leaf, sha256))
  let used = 0
  for (const nodes of proofLevels(indexes, size)) {
    let computed = 0
    const hashes = nodes.map(({ isInPath }) => (isInPath ? path[used++] : level[computed++]) as Uint8Array)
    if (used > path.length) return false
    level = levelAbove(hashes, sha256)
  }
  const [top] = level
  return used === path.length && top !== undefined && equalBytes(top, root)
}

/** Pairs neighbours on every level and moves an odd last node up. This equals the RFC's split at the largest power of
 *  two. */
function levelAbove(level: readonly Uint8Array[], sha256: Sha256): Uint8Array[] {
  const above: Uint8Array[] = []
  for (let at = 0; at < level.length; at += 2) {
    const left = level[at]
    const right = level[at + 1]
    if (left === undefined) break
    above.push(right === undefined ? left : hashNode(left, right, sha256))
  }
  return above
}

function hashLeaf(leaf: Uint8Array, sha256: Sha256): Uint8Array {
  const input = new Uint8Array(1 + leaf.length)
  input.set(leaf, 1)
  return sha256(input)
}

function hashNode(left: Uint8Array, right: Uint8Array, sha256: Sha256): Uint8Array {
  nodeInput[0] = 1
  nodeInput.set(left, 1)
  nodeInput.set(right, 1 + nodeSize)
  return sha256(nodeInput)
}

function isU32(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 0xffff_ffff
}
