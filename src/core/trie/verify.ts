// Verifies trie proofs against a trusted root hash, such as a final header's `stateRoot`. This is the trie's entry
// point for browsers and clients, so all its imports are portable. Nodes are hashed exactly as received; the original
// DISEQ's verifier filled in hashes itself and so accepted forged proofs.
//
// The key's bits select one child at every node, and each node is bound to its parent by its hash, so a trie has
// exactly one path per key. That path ends at the key's leaf, at another leaf or at an empty side of the root. In a
// forest the prover chooses the trie, so an absence proof needs a path in every trie.

import { sha256 } from '../crypto/portable/hash.ts'
import { equalBytes } from '../../util/bytes.ts'
import {
  bitOf,
  encodeBranch,
  encodeForestBranch,
  encodeLeaf,
  encodeRoot,
  HASH_BYTES,
  HEAD_KEY_BYTES,
  keyFromBits,
  keyOf,
} from './encoding.ts'
import {
  type AbsenceProof,
  type JsonBytes,
  type MerkleProof,
  PROOF_NODES_MAX,
  type ProofBranch,
  type ProofLeaf,
  type ProofNode,
  type ProofRoot,
  type ProofStep,
} from './proof.ts'

export { keyFromBits, keyToBits } from './encoding.ts'
export * from './proof.ts'
export * from './proof-reader.ts'

/** Reasons for refusing a proof. `malformed`: the input is not structured as a proof (`readProofValue` gives
 *  details). */
export type ProofRefusal =
  | 'malformed'
  | 'wrong-length'
  | 'not-a-root-first'
  | 'not-a-leaf-last'
  | 'not-a-branch-between'
  | 'wrong-direction'
  | 'bad-branch'
  | 'bits-not-increasing'
  | 'bad-leaf'
  | 'leaf-off-its-path'
  | 'key-is-not-of-data'
  | 'hash-mismatch'
  | 'hash-field-mismatch'
  | 'other-key'
  | 'other-data'
  | 'key-is-present'
  | 'side-is-not-empty'
  | 'trie-left-out'

/** The consecutive tries of a forest that a proof covers. */
export interface ProvenTries {
  /** First block height of the oldest trie. */
  readonly first: number
  /** Last block height of the newest trie; 0 if it is open. */
  readonly last: number
}

/** `tries` is undefined if the root is that of a single trie. */
export type Verdict =
  { readonly ok: true; readonly tries?: ProvenTries } | { readonly ok: false; readonly reason: ProofRefusal }

/** Key (32 bytes) of a message's data in the trie. */
export function keyOfData(data: Uint8Array): Uint8Array {
  return keyOf(data, sha256)
}

/** Checks that a message with this `data` is in the trie with this root hash (32 bytes). If `key` is given, it must be
 *  the data's key. Computes at most 259 hashes. */
export function checkInclusion({
  rootHash,
  key,
  data,
  proof,
}: {
  readonly rootHash: Uint8Array
  readonly key?: Uint8Array | undefined
  readonly data: Uint8Array
  readonly proof: MerkleProof
}): Verdict {
  const keyOfData = keyOf(data, sha256)
  if (key !== undefined && !equalBytes(key, keyOfData)) return refuse('key-is-not-of-data')
  const path = followPath(rootHash, keyOfData, proof.nodes)
  if (path.kind === 'refused') return refuse(path.reason)
  if (path.kind === 'empty-side') return refuse('not-a-leaf-last')
  if (!equalBytes(path.key, keyOfData)) return refuse('other-key')
  return equalBytes(path.data, data) ? accept([path.head]) : refuse('other-data')
}

/** Checks that no leaf has this 32-byte `key` in the trie with this root hash (32 bytes; all zero for the empty trie,
 *  as in headers). The root must belong to a canonical trie, as in a final header. Computes at most 259 hashes per
 *  path.
 *  @param isPartial accepts a proof that covers only some consecutive tries of a forest, rather than all. */
export function checkAbsence({
  rootHash,
  key,
  proof,
  isPartial = false,
}: {
  readonly rootHash: Uint8Array
  readonly key: Uint8Array
  readonly proof: AbsenceProof
  readonly isPartial?: boolean
}): Verdict {
  const { key: bits, nodes, earlier = [] } = proof
  const provenKey = keyFromBits(bits)
  if (provenKey === undefined || !equalBytes(provenKey, key)) return refuse('other-key')
  const isEmpty = rootHash.length === HASH_BYTES && rootHash.every((byte) => byte === 0)
  if (isEmpty) return earlier.length === 0 ? checkEmptyTrie(nodes) : refuse('wrong-length')
  const heads: (Head | undefined)[] = []
  for (const steps of [...earlier, nodes]) {
    const path = followPath(rootHash, key, steps)
    if (path.kind === 'refused') return refuse(path.reason)
    if (path.kind === 'leaf' && equalBytes(path.key, key)) return refuse('key-is-present')
    if (heads.length > 0 && !areAdjacent(heads.at(-1), path.head)) return refuse('trie-left-out')
    heads.push(path.head)
  }
  const isWhole = !heads[0]?.edges.includes('1') && !heads.at(-1)?.edges.includes('0')
  return isWhole || isPartial ? accept(heads) : refuse('trie-left-out')
}

/** Two heads are adjacent if their paths diverge at one node, after which the left path only turns right and the right
 *  path only turns left. */
function areAdjacent(left: Head | undefined, right: Head | undefined): boolean {
  const fork = left?.edges.lastIndexOf('0') ?? -1
  if (left === undefined || right === undefined || fork < 0) return false
  return right.edges.lastIndexOf('1') === fork && right.edges.startsWith(left.edges.slice(0, fork))
}

function accept(heads: readonly (Head | undefined)[]): Verdict {
  const [oldest, newest] = [heads[0], heads.at(-1)]
  return oldest && newest ? { ok: true, tries: { first: oldest.first, last: newest.last } } : { ok: true }
}

function refuse(reason: ProofRefusal): Verdict {
  return { ok: false, reason }
}

/** The empty trie has no hash. Its proof is a root of nulls, and its trusted hash is all zeros, which has no known
 *  SHA-256 preimage. */
function checkEmptyTrie(nodes: readonly ProofStep[]): Verdict {
  const [first] = nodes
  if (first === undefined || nodes.length > 1) return refuse('wrong-length')
  const [isRight, node] = first
  if (!('Root' in node)) return refuse('not-a-root-first')
  if (isRight) return refuse('wrong-direction')
  const { hash, left, right } = node.Root
  return hash === null && left === null && right === null ? { ok: true } : refuse('hash-mismatch')
}

/** Where the path for a key ends, or why the nodes do not form a valid path. */
type Path =
  | {
      readonly kind: 'leaf'
      readonly key: Uint8Array
      readonly data: Uint8Array
      readonly head?: Head | undefined
    }
  | { readonly kind: 'empty-side'; readonly head: Head | undefined }
  | Refused
interface Refused {
  readonly kind: 'refused'
  readonly reason: ProofRefusal
}

/** The head of a trie in a forest. */
interface Head extends ProvenTries {
  /** From the root to the head: 0 for left, 1 for right. */
  readonly edges: string
}

/** Side and hash that the next node must have. */
interface Edge {
  readonly isRight: boolean
  readonly hash: Uint8Array | null
  /** Bit of the key that chose this side. */
  readonly bit: number
}

/** The key bits that selected the path. */
interface Walked {
  readonly key: Uint8Array
  readonly bits: readonly number[]
}

/** Walks the nodes and refuses at the first invalid one. */
function followPath(rootHash: Uint8Array, key: Uint8Array, nodes: readonly ProofStep[]): Path {
  const [first, ...others] = nodes
  if (first === undefined || nodes.length > PROOF_NODES_MAX) return refused('wrong-length')
  if (key.length !== HASH_BYTES) return refused('other-key')
  const [isRight, root] = first
  if (!('Root' in root)) return refused('not-a-root-first')
  if (isRight) return refused('wrong-direction')

  const sides = sidesOf(root.Root, rootHash, encodeRoot)
  const top = 'reason' in sides ? sides : throughForest(sides, others)
  if ('reason' in top) return top
  const { head } = top
  const branches = others.slice(head?.edges.length ?? 0)
  const leaf = branches.pop()
  let edge: Edge | Refused = edgeAt(0, key, top.left, top.right)
  const bits = [0]
  for (const step of branches) {
    if (!('Branch' in step[1])) return refused('not-a-branch-between')
    edge = throughBranch(step[0], step[1].Branch, edge, key)
    if ('reason' in edge) return edge
    bits.push(edge.bit)
  }
  if (leaf === undefined)
    return edge.hash === null ? { kind: 'empty-side', head } : refused('side-is-not-empty')
  const end = toLeaf(leaf, edge, { key, bits })
  return end.kind === 'leaf' ? { ...end, head } : end
}

function refused(reason: ProofRefusal): Refused {
  return { kind: 'refused', reason }
}

/** The children of a root, a join or a head. */
interface Sides {
  readonly left: Uint8Array | null
  readonly right: Uint8Array | null
}

function sidesOf(node: ProofRoot, expected: Uint8Array | null, encode: typeof encodeRoot): Sides | Refused {
  const left = childOf(node.left)
  const right = childOf(node.right)
  if (left === undefined || right === undefined) return refused('hash-mismatch')
  // A root without children is the empty trie, whose hash is null and which is never hashed.
  if (left === null && right === null) return refused('hash-mismatch')
  return checkHash({ Root: node }, encode(left, right), expected) ?? { left, right }
}

/** Follows the joins to a head, whose sides are those of its trie. Returns `root` if the steps start with neither. */
function throughForest(
  root: Sides,
  steps: readonly ProofStep[],
): (Sides & { readonly head?: Head }) | Refused {
  let sides: Sides | Refused = root
  let edges = ''
  for (const [isRight, node] of steps) {
    if (!('Branch' in node)) break
    const key = Uint8Array.from(node.Branch.key)
    if (key.length !== 0 && key.length !== HEAD_KEY_BYTES) break
    const expected: Uint8Array | null = isRight ? sides.right : sides.left
    sides = sidesOf(node.Branch, expected, (left, right) => encodeForestBranch(key, left, right))
    if ('reason' in sides) return sides
    edges += isRight ? '1' : '0'
    if (key.length === 0) continue
    const heightAt = (at: number) => Number(new DataView(key.buffer).getBigUint64(at))
    return { ...sides, head: { edges, first: heightAt(0), last: heightAt(8) } }
  }
  return edges === '' ? root : refused('bad-branch')
}

function throughBranch(isRight: boolean, branch: ProofBranch, edge: Edge, key: Uint8Array): Edge | Refused {
  if (isRight !== edge.isRight) return refused('wrong-direction')
  const [bit] = branch.key
  const left = childOf(branch.left)
  const right = childOf(branch.right)
  if (bit === undefined || branch.key.length !== 1 || !left || !right) return refused('bad-branch')
  if (bit <= edge.bit) return refused('bits-not-increasing')
  const wrong = checkHash({ Branch: branch }, encodeBranch(bit, left, right), edge.hash)
  return wrong ?? edgeAt(bit, key, left, right)
}

function toLeaf([isRight, node]: ProofStep, edge: Edge, walked: Walked): Path {
  if (!('Leaf' in node)) return refused('not-a-leaf-last')
  if (isRight !== edge.isRight) return refused('wrong-direction')
  const leaf = contentOf(node.Leaf)
  if (leaf === undefined) return refused('bad-leaf')
  const wrong = checkHash(node, encodeLeaf(leaf.key, leaf.data), edge.hash)
  if (wrong !== undefined) return wrong
  // In a canonical trie, a leaf lies on the path that its own key selects.
  const isOnPath = walked.bits.every((bit) => bitOf(leaf.key, bit) === bitOf(walked.key, bit))
  if (!isOnPath) return refused('leaf-off-its-path')
  const isOfData = equalBytes(keyOf(leaf.data, sha256), leaf.key)
  return isOfData ? { kind: 'leaf', ...leaf } : refused('key-is-not-of-data')
}

function edgeAt(bit: number, key: Uint8Array, left: Uint8Array | null, right: Uint8Array | null): Edge {
  const isRight = bitOf(key, bit) === 1
  return { isRight, hash: isRight ? right : left, bit }
}

/** A child is null or 32 bytes; undefined for anything else. */
function childOf(child: JsonBytes | null): Uint8Array | null | undefined {
  if (child === null) return null
  return child.length === HASH_BYTES ? Uint8Array.from(child) : undefined
}

function contentOf({ prefix, key: keyBits, data }: ProofLeaf) {
  const key = keyFromBits(keyBits)
  if (prefix !== null || key === undefined || data === null) return undefined
  return { key, data: Uint8Array.from(data) }
}

/** Checks that the node hashes to the expected value and that its `hash` field agrees. A null `hash`, which the
 *  original DISEQ ignored, is refused so that each proof has a single form. */
function checkHash(node: ProofNode, encoded: Uint8Array, expected: Uint8Array | null): Refused | undefined {
  const hash = sha256(encoded)
  if (expected === null || !equalBytes(hash, expected)) return refused('hash-mismatch')
  const field = 'Root' in node ? node.Root.hash : 'Branch' in node ? node.Branch.hash : node.Leaf.hash
  const isTrue = field !== null && equalBytes(Uint8Array.from(field), hash)
  return isTrue ? undefined : refused('hash-field-mismatch')
}
