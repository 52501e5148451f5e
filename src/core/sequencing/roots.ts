// The two roots over a block's messages (protocol §3.4). Both are RFC 9162 trees with SHA-256: a leaf hashes as
// SHA-256(0x00 ‖ leaf bytes), an inner node as SHA-256(0x01 ‖ left ‖ right), the empty tree as SHA-256 of nothing.
//
// sequenceRoot: leaf i is the 32 bytes of the id of the block's message i.
// namespacesRoot: one leaf for each namespace that a message of the block names, in ascending order of the
//   namespace's UTF-8 bytes (unsigned, a prefix first): u8 length ‖ namespace ‖ u32 count ‖ root, where root (32
//   bytes) is over the namespace's `count` pairs: leaf bytes u32 index ‖ message id, in ascending order of index, the
//   message's place in the block from 0 on. Messages without a namespace are in no leaf. Integers are big-endian.
//   From protocol 4 on, some blocks have further leaves with count 0 (spans.ts).
import { ByteWriter, bytesToHex, hexToBytes, isHexOf, type Sha256 } from '../codec/index.ts'
import type { Hash, MessageId, SequencedMessage } from '../types/index.ts'
import { atOnce, endsStep, type Steps } from '../../util/steps.ts'
import { merklePath, merkleRoot, verifyMerklePath } from './merkle.ts'
import { MerkleTree } from './merkle-tree.ts'

/** Root over the block's message ids in order. */
export function sequenceRoot(messageIds: readonly MessageId[], sha256: Sha256): Hash {
  return bytesToHex(merkleRoot(messageIds.map(hexToBytes), sha256)) as Hash
}

/** Path of message `index` to `sequenceRoot`, lowest sibling first. @throws RangeError if there is no such message. */
export function sequencePath(messageIds: readonly MessageId[], index: number, sha256: Sha256): Hash[] {
  return merklePath(messageIds.map(hexToBytes), index, sha256).map((node) => bytesToHex(node) as Hash)
}

/** Whether `messageId` is message `index` of the `count` messages under `root`. Accepts any input and never throws. */
export function verifySequencePath({
  root,
  messageId,
  index,
  count,
  path,
  sha256,
}: {
  readonly root: Hash
  readonly messageId: MessageId
  readonly index: number
  /** The header's `messageCount`. */
  readonly count: number
  readonly path: readonly Hash[]
  readonly sha256: Sha256
}): boolean {
  if (![root, messageId, ...path].every((hash) => isHexOf(hash, 32))) return false
  return verifyMerklePath({
    root: hexToBytes(root),
    leaf: hexToBytes(messageId),
    index,
    size: count,
    path: path.map(hexToBytes),
    sha256,
  })
}

/** A message in the namespaces tree: its index in the block and its id. */
interface NamespacePair {
  readonly index: number
  readonly id: MessageId
}

/** One leaf of the namespaces tree, with the pairs under its root. */
export interface NamespaceLeaf {
  readonly namespace: string
  readonly root: Hash
  /** Ascending by index. The length is the leaf's count. */
  readonly pairs: readonly NamespacePair[]
}

export interface NamespaceTree {
  readonly root: Hash
  /** Sorted by namespace bytes. The length is the header's `namespaceCount`. */
  readonly leaves: readonly NamespaceLeaf[]
}

/** A faster `namespaceRoot`, if the caller has one. */
type RootOfPairs = (ids: readonly MessageId[], indexes: readonly number[]) => Hash

/** Builds the namespaces tree from a block's messages, given in block order, and the leaves of the spans that it
 *  closes. */
export function namespaceTree(...block: Parameters<typeof namespaceTreeInSteps>): NamespaceTree {
  return atOnce(namespaceTreeInSteps(...block))
}

export function* namespaceTreeInSteps(
  messages: readonly SequencedMessage[],
  sha256: Sha256,
  spanLeaves: readonly NamespaceLeaf[] = [],
  rootOf?: RootOfPairs,
): Steps<NamespaceTree> {
  const leaves = (yield* namespaceLeaves(messages, sha256, rootOf))
    .concat(spanLeaves)
    .sort((a, b) => compareNamespaces(a.namespace, b.namespace))
  const bytesOf = (leaf: NamespaceLeaf): Uint8Array =>
    encodeNamespaceLeaf({ ...leaf, count: leaf.pairs.length })
  return { root: bytesToHex((yield* MerkleTree.of(leaves, bytesOf, sha256)).root) as Hash, leaves }
}

/** The leaves for a block's messages, in the order of each namespace's first message. */
export function* namespaceLeaves(
  messages: readonly SequencedMessage[],
  sha256: Sha256,
  rootOf?: RootOfPairs,
): Steps<NamespaceLeaf[]> {
  const pairsOf = new Map<string, NamespacePair[]>()
  let next = 0
  for (const { id, message } of messages) {
    const [index, { namespace }] = [next++, message]
    if (namespace !== undefined && pairsOf.get(namespace)?.push({ index, id }) === undefined)
      pairsOf.set(namespace, [{ index, id }])
    if (endsStep(index)) yield
  }
  const leaves: NamespaceLeaf[] = []
  for (const [namespace, pairs] of pairsOf) {
    const root = rootOf?.(
      pairs.map(({ id }) => id),
      pairs.map(({ index }) => index),
    )
    leaves.push({ namespace, pairs, root: root ?? (yield* rootOfPairs(pairs, sha256)) })
    yield
  }
  return leaves
}

/** `namespaceRoot`, in steps. */
export function* rootOfPairs(pairs: readonly NamespacePair[], sha256: Sha256): Steps<Hash> {
  const leaf = new Uint8Array(36)
  const bytesOf = ({ index, id }: NamespacePair): Uint8Array => {
    for (let at = 0; at < 4; at += 1) leaf[at] = index >>> (24 - 8 * at)
    leaf.set(hexToBytes(id), 4)
    return leaf
  }
  return bytesToHex((yield* MerkleTree.of(pairs, bytesOf, sha256)).root) as Hash
}

/** Root over one namespace's pairs. */
export function namespaceRoot(pairs: readonly NamespacePair[], sha256: Sha256): Hash {
  const leaves = pairs.map(({ index, id }) => new ByteWriter(36).u32(index).hex(id, 32).finish())
  return bytesToHex(merkleRoot(leaves, sha256)) as Hash
}

/** Bytes of a namespace's leaf, as described above. @throws RangeError if a field is out of bounds. */
export function encodeNamespaceLeaf(leaf: {
  readonly namespace: string
  readonly count: number
  readonly root: Hash
}): Uint8Array {
  return new ByteWriter(128).text(leaf.namespace).u32(leaf.count).hex(leaf.root, 32).finish()
}

/** Orders well-formed names by UTF-8 bytes. That is the order of their code points, not that of JavaScript strings. */
export function compareNamespaces(a: string, b: string): number {
  let at = 0
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at += 1
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1)
}
