// Builds proofs from stored blocks that the caller supplies. Pure; work that grows with a block is done in steps.
// Not part of `diseq/verify`.
import {
  bytesToHex,
  encodeCertificate,
  encodeHeader,
  encodeMessage,
  hexToBytes,
  type Sha256,
  toBase64,
} from '../codec/index.ts'
import { MerkleTree } from '../sequencing/merkle-tree.ts'
import { compareNamespaces, encodeNamespaceLeaf, type NamespaceLeaf } from '../sequencing/roots.ts'
import { blockDigest, foldDigest, spanLengths, spanNamespace } from '../sequencing/spans.ts'
import type { AbsenceProof, MerkleProof } from '../trie/verify.ts'
import type {
  Finalization,
  Hash,
  Header,
  Height,
  MessageId,
  SequencedMessage,
  SetLink,
  TimeMs,
} from '../types/index.ts'
import { endsStep, mapInSteps, type Steps } from '../util/steps.ts'
import {
  type FinalHeaderJson,
  type FinalityProofJson,
  type HeaderChainJson,
  type JumpJson,
  type NamespaceAbsentJson,
  type NamespaceLeafJson,
  type NamespaceMessageJson,
  type NamespacePresentJson,
  type NamespaceProofJson,
  proofTypes,
  type ReceiptJson,
  type SetChainJson,
  type SpanEntriesJson,
  type TrieProofJson,
  type TrieRangeProofJson,
} from './formats.ts'
import type { ReceiptBody } from './receipt.ts'

/** A stored block's header and its finalization. */
export interface FinalHeader {
  readonly header: Header
  readonly finalization: Finalization
}

export function finalHeaderJson({ header, finalization }: FinalHeader): FinalHeaderJson {
  return { header: headerText(header), finalization: toBase64(encodeCertificate(finalization)) }
}

/** Proves the position of message `index` in the block with these messages.
 *  @throws RangeError if there is no such message. */
export function* makeFinalityProof({
  block,
  messages,
  index,
  trie,
  sha256,
}: {
  readonly block: FinalHeader
  readonly messages: readonly SequencedMessage[]
  readonly index: number
  readonly trie?: TrieProofJson
  readonly sha256: Sha256
}): Steps<FinalityProofJson> {
  const sequenced = messages[index]
  if (sequenced === undefined) throw new RangeError(`no message ${index}`)
  const tree = yield* MerkleTree.of(messages, ({ id }) => hexToBytes(id), sha256)
  const path = tree.path(index).map(bytesToHex)
  const message = toBase64(encodeMessage(sequenced.message))
  const proof = { type: proofTypes.finality, ...finalHeaderJson(block), message, index, path }
  return trie === undefined ? proof : { ...proof, trie }
}

/** Proves consecutive headers, all final by the finalization of the last. */
export function makeHeaderChain(headers: readonly Header[], finalization: Finalization): HeaderChainJson {
  const texts = headers.map(headerText)
  return { type: proofTypes.headers, headers: texts, finalization: toBase64(encodeCertificate(finalization)) }
}

export function makeTrieProof(
  block: FinalHeader,
  key: Hash,
  proof: MerkleProof | AbsenceProof,
): TrieProofJson {
  return { type: proofTypes.trie, ...finalHeaderJson(block), key, proof }
}

export function makeTrieRangeProof(...parts: Parameters<typeof makeTrieProof>): TrieRangeProofJson {
  return { ...makeTrieProof(...parts), type: proofTypes.trieRange }
}

/** One block of a namespace proof. */
export type NamespaceBlockJson = NamespacePresentJson | NamespaceAbsentJson

/** The leaves of a block's namespaces tree, or the rows of a span's table. */
export interface LeafTable {
  /** Sorted by namespace. */
  readonly leaves: readonly (NamespaceLeafJson & { readonly root: Hash })[]
  readonly tree: MerkleTree
}

type IndexedMessage = SequencedMessage & { readonly index: number }

/** The namespaces tree of a block.
 *  @param spanLeaves those of the spans that it closes. */
export function* blockTable(
  messages: readonly SequencedMessage[],
  spanLeaves: readonly NamespaceLeaf[],
  sha256: Sha256,
): Steps<LeafTable> {
  const pairsOf = new Map<string, { index: number; id: MessageId }[]>()
  let next = 0
  for (const { id, message } of messages) {
    const [index, { namespace }] = [next++, message]
    if (namespace !== undefined && pairsOf.get(namespace)?.push({ index, id }) === undefined)
      pairsOf.set(namespace, [{ index, id }])
    if (endsStep(index)) yield
  }
  const leaves = spanLeaves.map(leafOfRow)
  for (const [namespace, pairs] of pairsOf) {
    leaves.push({ namespace, count: pairs.length, root: yield* rootOfPairs(pairs, sha256) })
    yield
  }
  return yield* tableOfLeaves(leaves, sha256)
}

/** The namespaces tree with these leaves, in any order. */
export function* tableOfLeaves(given: LeafTable['leaves'], sha256: Sha256): Steps<LeafTable> {
  const leaves = given.toSorted((a, b) => compareNamespaces(a.namespace, b.namespace))
  return { leaves, tree: yield* MerkleTree.of(leaves, encodeNamespaceLeaf, sha256) }
}

export function* spanTable(rows: readonly NamespaceLeaf[], sha256: Sha256): Steps<LeafTable> {
  const leaves = yield* mapInSteps(rows, leafOfRow)
  return { leaves, tree: yield* MerkleTree.of(leaves, encodeNamespaceLeaf, sha256) }
}

export function hasLeaf({ leaves }: LeafTable, namespace: string): boolean {
  return leaves[positionOf(leaves, namespace)]?.namespace === namespace
}

/** Builds one block's part of a namespace proof. The block's messages are needed only if the table has the namespace. */
export function* namespaceBlock(
  namespace: string,
  table: LeafTable,
  messages: readonly SequencedMessage[],
): Steps<NamespaceBlockJson> {
  const position = positionOf(table.leaves, namespace)
  if (!hasLeaf(table, namespace)) return absentFrom(table, position)
  const own: IndexedMessage[] = []
  let next = 0
  for (const { id, message } of messages) {
    if (message.namespace === namespace) own.push({ index: next, id, message })
    if (endsStep(next++)) yield
  }
  return { position, messages: yield* messagesJson(own), path: pathTo(table, position) }
}

/** All messages of a namespace in one block. */
export interface SpanEntry {
  readonly height: Height
  readonly time: TimeMs
  readonly messages: readonly IndexedMessage[]
}

/** Builds a jump over a span; undefined if `entries` are not exactly the namespace's messages in it.
 *  @param closing the table of the block that closes the span. */
export function* makeJump({
  namespace,
  level,
  table,
  closing,
  entries,
  sha256,
}: {
  readonly namespace: string
  readonly level: number
  readonly table: LeafTable
  readonly closing: LeafTable
  readonly entries: readonly SpanEntry[]
  readonly sha256: Sha256
}): Steps<JumpJson | undefined> {
  const at = positionOf(closing.leaves, spanNamespace(level))
  const root = bytesToHex(table.tree.root)
  const summary = { level, size: table.leaves.length, root, position: at, path: pathTo(closing, at) }
  const position = positionOf(table.leaves, namespace)
  const row = table.leaves[position]
  if (row?.namespace !== namespace) return { summary, ...absentFrom(table, position) }
  const nested = entries.length === 0 ? undefined : yield* nest(entries, level, sha256)
  if (nested?.digest !== row.root) return undefined
  return { summary, position, path: pathTo(table, position), entries: nested.json }
}

interface Nested {
  readonly json: SpanEntriesJson
  readonly digest: Hash
}

/** Groups entries by the parts of a span, and computes their digest. */
function* nest(entries: readonly SpanEntry[], level: number, sha256: Sha256): Steps<Nested> {
  const [only] = entries
  if (entries.length === 1 && only !== undefined) {
    const { height, time, messages } = only
    const leaf = { count: messages.length, root: yield* rootOfPairs(messages, sha256) }
    const json = { height, time, messages: yield* messagesJson(messages) }
    yield
    return { json, digest: blockDigest({ height, time, ...leaf }, sha256) }
  }
  const partLength = spanLengths[level - 2] ?? 1
  const groups = new Map<number, SpanEntry[]>()
  for (const entry of entries) {
    const part = Math.floor(entry.height / partLength)
    if (groups.get(part)?.push(entry) === undefined) groups.set(part, [entry])
  }
  if (groups.size === 1) return yield* nest(entries, level - 1, sha256)
  const parts: Nested[] = []
  for (const group of groups.values()) parts.push(yield* nest(group, level - 1, sha256))
  const digest = parts.map((part) => part.digest).reduce((folded, part) => foldDigest(folded, part, sha256))
  return { json: parts.map(({ json }) => json), digest }
}

/** Proves a range of consecutive blocks. `blocks` is in the same order as `headers`. */
export function makeNamespaceProof(
  namespace: string,
  headers: readonly Header[],
  finalization: Finalization,
  blocks: readonly NamespaceBlockJson[],
): NamespaceProofJson {
  const chain = makeHeaderChain(headers, finalization)
  return {
    type: proofTypes.namespace,
    namespace,
    headers: chain.headers,
    finalization: chain.finalization,
    blocks,
  }
}

/** Proves the validator sets of consecutive links. */
export function makeSetChain(links: readonly SetLink[]): SetChainJson {
  const texts = links.map(({ header, finalization, set }) => ({
    header: toBase64(header),
    finalization: toBase64(finalization),
    set: toBase64(set),
  }))
  return { type: proofTypes.sets, links: texts }
}

/** @param signature the node key's signature over `encodeReceiptBody(body)`, of kind `receipt`. */
export function receiptJson(body: ReceiptBody, node: string, signature: Uint8Array): ReceiptJson {
  const { time, finalHeight, ids } = body
  return { type: proofTypes.receipt, node, time, finalHeight, ids, signature: bytesToHex(signature) }
}

/** The index that a namespace's leaf has or would have. */
function positionOf(leaves: LeafTable['leaves'], namespace: string): number {
  let [low, high] = [0, leaves.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareNamespaces(leaves[middle]?.namespace ?? '', namespace) < 0) low = middle + 1
    else high = middle
  }
  return low
}

function pathTo({ tree }: LeafTable, position: number): string[] {
  return tree.path(position).map(bytesToHex)
}

function messagesJson(messages: readonly IndexedMessage[]): Steps<NamespaceMessageJson[]> {
  return mapInSteps(
    messages,
    ({ index, message }) => ({ index, message: toBase64(encodeMessage(message)) }),
    ({ message }) => message.data.length,
  )
}

function absentFrom({ leaves, tree }: LeafTable, position: number): NamespaceAbsentJson {
  const first = Math.max(0, position - 1)
  const neighbours = leaves.slice(first, position + 1)
  const path = neighbours.length === 0 ? [] : tree.path(first, neighbours.length).map(bytesToHex)
  return { position, neighbours, path }
}

export function leafOfRow({ namespace, pairs, root }: NamespaceLeaf): LeafTable['leaves'][number] {
  return { namespace, count: pairs.length, root }
}

/** `namespaceRoot`, in steps. */
function* rootOfPairs(pairs: NamespaceLeaf['pairs'], sha256: Sha256): Steps<Hash> {
  const leaf = new Uint8Array(36)
  const bytesOf = ({ index, id }: NamespaceLeaf['pairs'][number]): Uint8Array => {
    for (let at = 0; at < 4; at += 1) leaf[at] = index >>> (24 - 8 * at)
    leaf.set(hexToBytes(id), 4)
    return leaf
  }
  return bytesToHex((yield* MerkleTree.of(pairs, bytesOf, sha256)).root) as Hash
}

function headerText(header: Header): string {
  return toBase64(encodeHeader(header))
}
