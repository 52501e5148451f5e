// Builds proofs from stored blocks that the caller supplies. Pure; work that grows with a block is done in steps.
// Not part of `diseq/verify`.
import {
  bytesToHex,
  encodeCertificate,
  encodeHeader,
  hexToBytes,
  messageToBase64,
  type Sha256,
  toBase64,
} from '../core/codec/index.ts'
import { MerkleTree } from '../core/sequencing/merkle-tree.ts'
import {
  compareNamespaces,
  encodeNamespaceLeaf,
  type NamespaceLeaf,
  namespaceLeaves,
  rootOfPairs,
} from '../core/sequencing/roots.ts'
import { blockDigest, foldDigest, spanLengths, spanNamespace } from '../core/sequencing/spans.ts'
import type { AbsenceProof, MerkleProof } from '../core/trie/verify.ts'
import type {
  Finalization,
  Hash,
  Header,
  Height,
  SequencedMessage,
  SetLink,
  TimeMs,
} from '../core/types/index.ts'
import { mapInSteps, type Steps } from '../util/steps.ts'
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
  type RunJson,
  type RunLeafJson,
  type SelectionStepJson,
  type SetChainJson,
  type SpanEntriesJson,
  type TrieProofJson,
  type TrieRangeProofJson,
} from './formats.ts'
import type { ReceiptBody } from './receipt.ts'
import { matchesOf, type Pattern, type Selection } from './selection.ts'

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
  const message = messageToBase64(sequenced.message)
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
  rootOf?: Parameters<typeof namespaceLeaves>[2],
): Steps<LeafTable> {
  const rows = (yield* namespaceLeaves(messages, sha256, rootOf)).concat(spanLeaves)
  return yield* tableOfLeaves(yield* mapInSteps(rows, leafOfRow), sha256)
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

export function selectedLeaves(selection: Selection, { leaves }: LeafTable): LeafTable['leaves'] {
  return selection.flatMap((pattern) => {
    const { first, end } = matchesOf(pattern, leaves)
    return leaves.slice(first, end)
  })
}

/** Builds the step of one block. Its messages are needed only if a selected leaf has any. */
export function* makeBlockStep(
  selection: Selection,
  table: LeafTable,
  messages: readonly SequencedMessage[],
): Steps<SelectionStepJson> {
  const shown = new Map<string | undefined, NamespaceMessageJson[]>()
  for (const { namespace, count } of selectedLeaves(selection, table)) if (count > 0) shown.set(namespace, [])
  yield* mapInSteps(
    messages,
    ({ message }, index) => shown.get(message.namespace)?.push(messageJson({ index, message })),
    ({ message }) => (shown.has(message.namespace) ? message.data.length : 0),
  )
  const open = ({ namespace }: NamespaceLeafJson) => {
    const own = shown.get(namespace)
    return own && { namespace, messages: own }
  }
  return { runs: selection.map((pattern) => runOf(pattern, table, open)) }
}

/** @param open returns a matching leaf with its contents, or undefined if it has none. */
function runOf(
  pattern: Pattern,
  { leaves, tree }: LeafTable,
  open: (leaf: NamespaceLeafJson) => RunLeafJson | undefined,
): RunJson {
  const { first, end } = matchesOf(pattern, leaves)
  const neighbourCount = pattern.isPrefix || first === end ? 1 : 0
  const position = Math.max(0, first - neighbourCount)
  const shown = [
    ...leaves.slice(position, first),
    ...leaves.slice(first, end).map((leaf) => open(leaf) ?? leaf),
    ...leaves.slice(end, end + neighbourCount),
  ]
  const path = shown.length === 0 ? [] : tree.path(position, shown.length).map(bytesToHex)
  return { position, leaves: shown, path }
}

/** A step for one name, in the format of namespace proofs and span proofs. */
export function singleStepOf(
  namespace: string,
  { summary, runs: [run] }: SelectionStepJson,
): NamespaceBlockJson | JumpJson {
  const { position, leaves, path } = run as RunJson
  const [leaf] = leaves
  if (leaf !== undefined && 'messages' in leaf) return { position, messages: leaf.messages, path }
  if (leaf !== undefined && 'entries' in leaf && summary !== undefined)
    return { summary, position, path, entries: leaf.entries }
  const hasBefore = leaf !== undefined && compareNamespaces(leaf.namespace, namespace) < 0
  const neighbours = leaves as readonly NamespaceLeafJson[]
  return { ...(summary && { summary }), position: position + Number(hasBefore), neighbours, path }
}

/** All messages of a namespace in one block. */
export interface SpanEntry {
  readonly height: Height
  readonly time: TimeMs
  readonly messages: readonly IndexedMessage[]
}

/** Builds a jump over a span; undefined if `entries` are not exactly the messages of each selected namespace in it.
 *  @param closing the table of the block that closes the span. */
export function* makeJump({
  selection,
  level,
  table,
  closing,
  entries,
  sha256,
}: {
  readonly selection: Selection
  readonly level: number
  readonly table: LeafTable
  readonly closing: LeafTable
  /** By namespace. */
  readonly entries: ReadonlyMap<string | undefined, readonly SpanEntry[]>
  readonly sha256: Sha256
}): Steps<SelectionStepJson | undefined> {
  const opened = new Map<string, RunLeafJson>()
  for (const row of selectedLeaves(selection, table)) {
    const own = entries.get(row.namespace)
    const nested = own && (yield* nest(own, level, sha256))
    if (nested?.digest !== row.root) return undefined
    opened.set(row.namespace, { namespace: row.namespace, entries: nested.json })
  }
  const position = matchesOf({ stem: spanNamespace(level), isPrefix: false }, closing.leaves).first
  const path = closing.tree.path(position).map(bytesToHex)
  return {
    summary: { level, size: table.leaves.length, root: bytesToHex(table.tree.root), position, path },
    runs: selection.map((pattern) => runOf(pattern, table, ({ namespace }) => opened.get(namespace))),
  }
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

function messagesJson(messages: readonly IndexedMessage[]): Steps<NamespaceMessageJson[]> {
  return mapInSteps(messages, messageJson, ({ message }) => message.data.length)
}

function messageJson({ index, message }: Omit<IndexedMessage, 'id'>): NamespaceMessageJson {
  return { index, message: messageToBase64(message) }
}

export function leafOfRow({ namespace, pairs, root }: NamespaceLeaf): LeafTable['leaves'][number] {
  return { namespace, count: pairs.length, root }
}

function headerText(header: Header): string {
  return toBase64(encodeHeader(header))
}
