// Verifies namespace proofs: all of a namespace's messages in a range of blocks, in order and without gaps, with an
// absence proof for each block that has none. A leaf of the namespaces tree commits to the count and root of its
// messages, which proves completeness. Leaves are sorted by name, so a name between two adjacent leaves is not in the
// block.
import { hexToBytes } from '../core/codec/index.ts'
import { verifyMerkleRange } from '../core/sequencing/merkle.ts'
import { compareNamespaces, encodeNamespaceLeaf } from '../core/sequencing/roots.ts'
import type { Hash, Header, ReceivedMessage, MessageId } from '../core/types/index.ts'
import {
  requireRange,
  type FinalBlockHeader,
  finalised,
  type RangeClaim,
  readUnlinkedHeaders,
  requireLinked,
} from './final-header.ts'
import type { ProvenHeader } from './header.ts'
import { verdictOn } from './carried-sets.ts'
import { pathOf, readMessage } from './finality.ts'
import { proofTypes } from './formats.ts'
import { rootOfNamespace } from './hashes.ts'
import { type Fields, fieldsOf, hasField, hexOf, listOf, namespaceOf, u32Of } from './json.ts'
import { ensure, type Verdict } from './refusals.ts'
import type { Trust } from './trust.ts'

export interface NamespaceMessage {
  readonly index: number
  readonly id: MessageId
  readonly message: ReceivedMessage
}

export interface NamespaceBlock extends ProvenHeader {
  /** All messages of the namespace in this block, in order; empty if it has none. */
  readonly messages: readonly NamespaceMessage[]
}

export interface ProvenNamespace {
  readonly kind: 'namespace'
  readonly namespace: string
  /** Blocks of consecutive heights. */
  readonly blocks: readonly NamespaceBlock[]
  /** The last block, whose finalization makes all of them final. */
  readonly block: FinalBlockHeader
}

/** Verifies a namespace's complete contents in a range of blocks. `proof` may be text or parsed. If a namespace, range
 *  or `trusted` is given, it must be for that namespace and exactly those heights, and continue from that block. */
export function verifyNamespace({
  trust,
  proof,
  namespace,
  ...range
}: RangeClaim & {
  readonly trust: Trust
  readonly proof: unknown
  readonly namespace?: string
}): Verdict<ProvenNamespace> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readNamespaceProof(known, value)
    ensure(namespace === undefined || namespace === proven.namespace, 'other-namespace')
    requireRange(proven.blocks, range)
    return proven
  })
}

export function readNamespaceProof(trust: Trust, value: unknown): ProvenNamespace {
  const { namespace, headers, contents, finalization } = readParts(trust, value, proofTypes.namespace)
  requireLinked(trust, headers)
  const blocks = headers.map((proven, index) => {
    const scope = { trust, namespace, at: `blocks[${index}]` }
    return { ...proven, messages: readBlock(scope, proven.header, contents[index]) }
  })
  const block = finalised(trust, headers.at(-1) ?? headers[0], finalization)
  return { kind: 'namespace', namespace, blocks, block }
}

/** The fields of a namespace proof or a span proof. The headers are not linked yet. */
export function readParts(trust: Trust, value: unknown, type: string) {
  const fields = fieldsOf(value, ['type', 'namespace', 'headers', 'finalization', 'blocks'], 'the proof')
  ensure(fields.type === type, 'other-type')
  const namespace = namespaceOf(fields.namespace, 'namespace')
  return { namespace, ...readSteps(trust, fields) }
}

/** A proof's headers, not linked yet, and the unread step of each. */
export function readSteps(trust: Trust, fields: Fields<'headers' | 'blocks' | 'finalization'>) {
  const headers = readUnlinkedHeaders(trust, fields.headers)
  const contents = listOf(fields.blocks, headers.length, 'blocks')
  ensure(contents.length === headers.length, 'malformed', 'blocks and headers differ in length')
  return { headers, contents, finalization: fields.finalization }
}

export interface Place {
  readonly trust: Trust
  /** The location in the proof, for errors. */
  readonly at: string
}

export interface Scope extends Place {
  readonly namespace: string
}

/** A block's tree of namespaces, or a span's table. */
export type Tree = Pick<Header, 'namespacesRoot' | 'namespaceCount'>
export type Leaf = Parameters<typeof encodeNamespaceLeaf>[0]

/** The namespace's messages in one block; empty if the proof shows that it has none. */
export function readBlock(scope: Scope, header: Header, value: unknown): readonly NamespaceMessage[] {
  if (!hasField(value, 'messages')) {
    requireAbsent(scope, header, value)
    return []
  }
  const fields = fieldsOf(value, ['position', 'messages', 'path'], scope.at)
  const { messages, leaf } = readMessages(scope, fields.messages, header.messageCount)
  ensure(hasLeaves(scope, header, [leaf], fields), 'not-in-namespaces', scope.at)
  return messages
}

/** Reads 1 to `max` messages of one block, and computes the leaf that they would have. */
export function readMessages(
  { trust, namespace, at }: Scope,
  value: unknown,
  max: number,
): { readonly messages: readonly NamespaceMessage[]; readonly leaf: Leaf } {
  const items = listOf(value, max, `${at}.messages`)
  ensure(items.length > 0, 'malformed', `${at}.messages is empty`)
  let previous = -1
  const messages = items.map((item, order) => {
    const location = `${at}.messages[${order}]`
    const read = fieldsOf(item, ['index', 'message'], location)
    const index = u32Of(read.index, `${location}.index`)
    ensure(index > previous, 'out-of-order', location)
    previous = index
    const { id, message } = readMessage(trust, read.message, `${location}.message`)
    ensure(message.namespace === namespace, 'other-namespace', location)
    return { index, id, message }
  })
  return { messages, leaf: { namespace, count: messages.length, root: rootOfNamespace(trust, messages) } }
}

export function requireAbsent(scope: Scope, tree: Tree, value: unknown): void {
  const { namespace, at } = scope
  const fields = fieldsOf(value, ['position', 'neighbours', 'path'], at)
  const position = u32Of(fields.position, `${at}.position`)
  const path = pathOf(fields.path, `${at}.path`)
  const neighbours = listOf(fields.neighbours, 2, `${at}.neighbours`).map((item, order) =>
    readLeaf(item, `${at}.neighbours[${order}]`),
  )
  const { namespaceCount } = tree
  const beforeCount = position > 0 ? 1 : 0
  const afterCount = position < namespaceCount ? 1 : 0
  const isWhole = position <= namespaceCount && neighbours.length === beforeCount + afterCount
  ensure(isWhole, 'not-between', at)
  const isBetween = neighbours.every((leaf, order) => {
    const comparison = compareNamespaces(leaf.namespace, namespace)
    return order < beforeCount ? comparison < 0 : comparison > 0
  })
  ensure(isBetween, 'not-between', at)
  if (namespaceCount === 0) {
    ensure(path.length === 0, 'other-neighbours', at)
    return
  }
  const isThere = hasLeaves(scope, tree, neighbours, { position: position - beforeCount, path })
  ensure(isThere, 'other-neighbours', at)
}

export function readLeaf(value: unknown, at: string): Leaf {
  const fields = fieldsOf(value, ['namespace', 'count', 'root'], at)
  return {
    namespace: namespaceOf(fields.namespace, `${at}.namespace`),
    count: u32Of(fields.count, `${at}.count`),
    root: hexOf<Hash>(fields.root, 32, `${at}.root`),
  }
}

/** Whether `path` shows these consecutive leaves in the tree, from `position` on. */
export function hasLeaves(
  { trust, at }: Place,
  tree: Tree,
  leaves: readonly Leaf[],
  { position, path }: Fields<'position' | 'path'>,
): boolean {
  return verifyMerkleRange({
    root: hexToBytes(tree.namespacesRoot),
    leaves: leaves.map(encodeNamespaceLeaf),
    index: u32Of(position, `${at}.position`),
    size: tree.namespaceCount,
    path: pathOf(path, `${at}.path`).map(hexToBytes),
    sha256: trust.sha256,
  })
}
