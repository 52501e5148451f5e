// Verifies namespace proofs: all of a namespace's messages in a range of blocks, in order and without gaps, with an
// absence proof for each block that has none. A leaf of the namespaces tree commits to the count and root of its
// messages, which proves completeness. Leaves are sorted by name, so a name between two adjacent leaves is not in the
// block.
import { hexToBytes } from '../codec/index.ts'
import { verifyMerkleRange } from '../sequencing/merkle.ts'
import { compareNamespaces, encodeNamespaceLeaf, namespaceRoot } from '../sequencing/roots.ts'
import type { Hash, Header, ReceivedMessage, MessageId } from '../types/index.ts'
import {
  requireRange,
  type FinalBlockHeader,
  finalised,
  type RangeClaim,
  readHeaders,
} from './final-header.ts'
import type { ProvenHeader } from './header.ts'
import { verdictOn } from './carried-sets.ts'
import { pathOf, readMessage } from './finality.ts'
import { proofTypes } from './formats.ts'
import { fieldsOf, hasField, hexOf, listOf, namespaceOf, u32Of } from './json.ts'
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
  const fields = fieldsOf(value, ['type', 'namespace', 'headers', 'finalization', 'blocks'], 'the proof')
  ensure(fields.type === proofTypes.namespace, 'other-type')
  const namespace = namespaceOf(fields.namespace, 'namespace')
  const headers = readHeaders(trust, fields.headers)
  const contents = listOf(fields.blocks, headers.length, 'blocks')
  ensure(contents.length === headers.length, 'malformed', 'blocks and headers differ in length')
  const blocks = headers.map((proven, index) => {
    const at = `blocks[${index}]`
    const scope = { trust, header: proven.header, namespace, at }
    const content = contents[index]
    if (hasField(content, 'messages')) return { ...proven, messages: readPresent(scope, content) }
    requireAbsent(scope, content)
    return { ...proven, messages: [] }
  })
  const last = headers.at(-1) ?? headers[0]
  const block = finalised(trust, last, fields.finalization)
  return { kind: 'namespace', namespace, blocks, block }
}

interface Scope {
  readonly trust: Trust
  readonly header: Header
  readonly namespace: string
  readonly at: string
}

function readPresent({ trust, header, namespace, at }: Scope, value: unknown): NamespaceMessage[] {
  const fields = fieldsOf(value, ['position', 'messages', 'path'], at)
  const position = u32Of(fields.position, `${at}.position`)
  const path = pathOf(fields.path, `${at}.path`)
  const items = listOf(fields.messages, header.messageCount, `${at}.messages`)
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
  const root = namespaceRoot(messages, trust.sha256)
  const leaf = encodeNamespaceLeaf({ namespace, count: messages.length, root })
  ensure(isInTree({ trust, header, leaves: [leaf], position, path }), 'not-in-namespaces', at)
  return messages
}

function requireAbsent({ trust, header, namespace, at }: Scope, value: unknown): void {
  const fields = fieldsOf(value, ['position', 'neighbours', 'path'], at)
  const position = u32Of(fields.position, `${at}.position`)
  const path = pathOf(fields.path, `${at}.path`)
  const neighbours = listOf(fields.neighbours, 2, `${at}.neighbours`).map((item, order) =>
    readLeaf(item, `${at}.neighbours[${order}]`),
  )
  const { namespaceCount } = header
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
  const leaves = neighbours.map(encodeNamespaceLeaf)
  const isThere = isInTree({ trust, header, leaves, position: position - beforeCount, path })
  ensure(isThere, 'other-neighbours', at)
}

function readLeaf(value: unknown, at: string) {
  const fields = fieldsOf(value, ['namespace', 'count', 'root'], at)
  return {
    namespace: namespaceOf(fields.namespace, `${at}.namespace`),
    count: u32Of(fields.count, `${at}.count`),
    root: hexOf<Hash>(fields.root, 32, `${at}.root`),
  }
}

function isInTree({
  trust,
  header,
  leaves,
  position,
  path,
}: {
  readonly trust: Trust
  readonly header: Header
  readonly leaves: readonly Uint8Array[]
  readonly position: number
  readonly path: readonly Hash[]
}): boolean {
  return verifyMerkleRange({
    root: hexToBytes(header.namespacesRoot),
    leaves,
    index: position,
    size: header.namespaceCount,
    path: path.map(hexToBytes),
    sha256: trust.sha256,
  })
}
