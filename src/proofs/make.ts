// Builds proofs from stored blocks that the caller supplies. Pure. Not part of `diseq/verify`.
import {
  bytesToHex,
  encodeCertificate,
  encodeHeader,
  encodeMessage,
  type Sha256,
  toBase64,
} from '../codec/index.ts'
import { merklePath, merkleRangePath } from '../sequencing/merkle.ts'
import {
  compareNamespaces,
  encodeNamespaceLeaf,
  type NamespaceLeaf,
  namespaceRoot,
  namespaceTree,
  sequencePath,
} from '../sequencing/roots.ts'
import { blockDigest, foldDigest, spanLengths, spanNamespace } from '../sequencing/spans.ts'
import type { AbsenceProof, MerkleProof } from '../trie/verify.ts'
import type {
  Finalization,
  Hash,
  Header,
  Height,
  Message,
  SequencedMessage,
  SetLink,
  TimeMs,
} from '../types/index.ts'
import {
  type FinalHeaderJson,
  type FinalityProofJson,
  type HeaderChainJson,
  type JumpJson,
  type NamespaceAbsentJson,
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
export function makeFinalityProof({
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
}): FinalityProofJson {
  const path = sequencePath(
    messages.map(({ id }) => id),
    index,
    sha256,
  )
  const sequenced = messages[index]
  if (sequenced === undefined) throw new RangeError(`no message ${index}`)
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

/** Builds one block's part of a namespace proof from the block's messages, which may be omitted if none has a
 *  namespace, and the leaves of the spans that it closes. */
export function namespaceBlock({
  namespace,
  messages,
  spanLeaves,
  sha256,
}: {
  readonly namespace: string
  readonly messages: readonly SequencedMessage[]
  readonly spanLeaves?: readonly NamespaceLeaf[]
  readonly sha256: Sha256
}): NamespaceBlockJson {
  const { leaves } = namespaceTree(messages, sha256, spanLeaves)
  const position = positionOf(leaves, namespace)
  const leaf = leaves[position]
  if (leaf?.namespace !== namespace) return absentFrom(leaves, position, sha256)
  const shown = leaf.pairs.map(({ index }) => {
    const sequenced = messages[index]
    if (sequenced === undefined) throw new RangeError(`no message ${index}`)
    return messageJson({ index, message: sequenced.message })
  })
  return { position, messages: shown, path: pathTo(leaves, position, sha256) }
}

/** All messages of a namespace in one block. */
export interface SpanEntry {
  readonly height: Height
  readonly time: TimeMs
  readonly messages: readonly (SequencedMessage & { readonly index: number })[]
}

/** Builds a jump over a span; undefined if `entries` are not exactly the namespace's messages in it.
 *  @param leaves those of the block that closes the span. */
export function makeJump({
  namespace,
  level,
  table: { rows, root },
  leaves,
  entries,
  sha256,
}: {
  readonly namespace: string
  readonly level: number
  readonly table: { readonly rows: readonly NamespaceLeaf[]; readonly root: Hash }
  readonly leaves: readonly NamespaceLeaf[]
  readonly entries: readonly SpanEntry[]
  readonly sha256: Sha256
}): JumpJson | undefined {
  const at = positionOf(leaves, spanNamespace(level))
  const summary = { level, size: rows.length, root, position: at, path: pathTo(leaves, at, sha256) }
  const position = positionOf(rows, namespace)
  const row = rows[position]
  if (row?.namespace !== namespace) return { summary, ...absentFrom(rows, position, sha256) }
  const nested = entries.length === 0 ? undefined : nest(entries, level, sha256)
  if (nested?.digest !== row.root) return undefined
  return { summary, position, path: pathTo(rows, position, sha256), entries: nested.json }
}

/** Groups entries by the parts of a span, and computes their digest. */
function nest(
  entries: readonly SpanEntry[],
  level: number,
  sha256: Sha256,
): { readonly json: SpanEntriesJson; readonly digest: Hash } {
  const [only] = entries
  if (entries.length === 1 && only !== undefined) {
    const { height, time, messages } = only
    const leaf = { count: messages.length, root: namespaceRoot(messages, sha256) }
    const json = { height, time, messages: messages.map(messageJson) }
    return { json, digest: blockDigest({ height, time, ...leaf }, sha256) }
  }
  const partLength = spanLengths[level - 2] ?? 1
  const groups = new Map<number, SpanEntry[]>()
  for (const entry of entries) {
    const part = Math.floor(entry.height / partLength)
    if (groups.get(part)?.push(entry) === undefined) groups.set(part, [entry])
  }
  if (groups.size === 1) return nest(entries, level - 1, sha256)
  const parts = [...groups.values()].map((group) => nest(group, level - 1, sha256))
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
function positionOf(leaves: readonly NamespaceLeaf[], namespace: string): number {
  const position = leaves.findIndex((leaf) => compareNamespaces(leaf.namespace, namespace) >= 0)
  return position === -1 ? leaves.length : position
}

function pathTo(leaves: readonly NamespaceLeaf[], position: number, sha256: Sha256): string[] {
  return merklePath(leaves.map(leafBytes), position, sha256).map(bytesToHex)
}

function messageJson({ index, message }: { index: number; message: Message }): NamespaceMessageJson {
  return { index, message: toBase64(encodeMessage(message)) }
}

function absentFrom(leaves: readonly NamespaceLeaf[], position: number, sha256: Sha256): NamespaceAbsentJson {
  const first = Math.max(0, position - 1)
  const neighbours = leaves.slice(first, position + 1)
  const range = { index: first, count: neighbours.length }
  const path =
    neighbours.length === 0 ? [] : merkleRangePath(leaves.map(leafBytes), range, sha256).map(bytesToHex)
  return {
    position,
    neighbours: neighbours.map(({ namespace, pairs, root }) => ({ namespace, count: pairs.length, root })),
    path,
  }
}

function leafBytes(leaf: NamespaceLeaf): Uint8Array {
  return encodeNamespaceLeaf({ ...leaf, count: leaf.pairs.length })
}

function headerText(header: Header): string {
  return toBase64(encodeHeader(header))
}
