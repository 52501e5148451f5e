// Verifies span proofs: namespace proofs that may jump over blocks. The header after a jump commits to the id of the
// jump's own header and to a table of the blocks between them. The namespace's row in that table is a digest of all its
// messages there.
import { blockDigest, foldDigest, spanLeaf, spanLengths } from '../sequencing/spans.ts'
import type { Hash, Height, TimeMs } from '../types/index.ts'
import { requireChild, requireJump, trustedBlockOf } from './anchor.ts'
import { verdictOn } from './carried-sets.ts'
import { type FinalBlockHeader, finalised, type RangeClaim, requireRange } from './final-header.ts'
import { spanProofType } from './formats.ts'
import type { ProvenHeader } from './header.ts'
import { fieldsOf, hasField, hexOf, integerOf, listOf, u32Of } from './json.ts'
import {
  hasLeaves,
  type NamespaceMessage,
  type ProvenNamespace,
  readBlock,
  readMessages,
  readParts,
  requireAbsent,
  type Scope,
} from './namespace.ts'
import { ensure, type Verdict } from './refusals.ts'
import type { Trust } from './trust.ts'

/** All messages of the namespace in one block, in order. */
export interface SpanBlock {
  readonly height: Height
  readonly time: TimeMs
  readonly messages: readonly NamespaceMessage[]
}

export interface ProvenSpans {
  readonly kind: 'spans'
  readonly namespace: string
  /** The proof's headers, ascending. It covers every block from the first to the last. */
  readonly headers: readonly ProvenHeader[]
  /** The blocks that have messages of the namespace, ascending. */
  readonly blocks: readonly SpanBlock[]
  /** The last block, whose finalization makes all of them final. */
  readonly block: FinalBlockHeader
}

/** Like `verifyNamespace`, for a span proof. */
export function verifySpans({
  trust,
  proof,
  namespace,
  ...range
}: RangeClaim & {
  readonly trust: Trust
  readonly proof: unknown
  readonly namespace?: string
}): Verdict<ProvenSpans> {
  return verdictOn(trust, proof, (known, value) => {
    const proven = readSpanProof(known, value)
    ensure(namespace === undefined || namespace === proven.namespace, 'other-namespace')
    requireRange(proven.headers, range)
    return proven
  })
}

/** The result of either proof of a namespace, in the form of `verifySpans`. */
export function asSpans(proven: ProvenNamespace | ProvenSpans): ProvenSpans {
  if (proven.kind === 'spans') return proven
  const blocks = proven.blocks.flatMap(({ header: { height, time }, messages }) =>
    messages.length === 0 ? [] : [{ height, time, messages }],
  )
  return { ...proven, kind: 'spans', headers: proven.blocks, blocks }
}

function readSpanProof(trust: Trust, value: unknown): ProvenSpans {
  const { namespace, headers, contents, finalization } = readParts(trust, value, spanProofType)
  const blocks = headers.flatMap((own, index) => {
    const scope = { trust, namespace, at: `blocks[${index}]` }
    const [content, next] = [contents[index], headers[index + 1]]
    if (next !== undefined && hasField(content, 'summary')) return readJump(scope, own, next, content)
    if (next !== undefined) requireChild(trustedBlockOf(trust, own), next, 'broken-link')
    const { height, time } = own.header
    const messages = readBlock(scope, own.header, content)
    return messages.length === 0 ? [] : [{ height, time, messages }]
  })
  const block = finalised(trust, headers.at(-1) ?? headers[0], finalization)
  return { kind: 'spans', namespace, headers, blocks, block }
}

function readJump(scope: Scope, own: ProvenHeader, next: ProvenHeader, value: unknown): SpanBlock[] {
  const { trust, namespace, at } = scope
  requireJump(trust, own, next)
  const { summary, ...row } = value as { readonly summary: unknown }
  const table = readSummary({ ...scope, at: `${at}.summary` }, own, next, summary)
  if (!hasField(row, 'entries')) {
    requireAbsent(scope, table, row)
    return []
  }
  const fields = fieldsOf(row, ['position', 'path', 'entries'], at)
  const blocks: SpanBlock[] = []
  const root = readEntries({ ...scope, at: `${at}.entries` }, fields.entries, spanLengths.length, blocks)
  let before: Pick<SpanBlock, 'height' | 'time'> = own.header
  const isOwnFirst = blocks[0]?.height === before.height && blocks[0].time === before.time
  for (const block of [...blocks.slice(isOwnFirst ? 1 : 0), next.header]) {
    ensure(block.height > before.height && block.time > before.time, 'out-of-order', `${at}.entries`)
    before = block
  }
  ensure(hasLeaves(scope, table, [{ namespace, count: 0, root }], fields), 'not-in-namespaces', at)
  return blocks
}

/** The table that `next` commits to for a span that starts with `own`. */
function readSummary(scope: Scope, own: ProvenHeader, next: ProvenHeader, value: unknown) {
  const { trust, at } = scope
  const fields = fieldsOf(value, ['level', 'size', 'root', 'position', 'path'], at)
  const level = integerOf(fields.level, spanLengths.length, `${at}.level`)
  ensure(level > 0, 'malformed', `${at}.level is 0`)
  const size = u32Of(fields.size, `${at}.size`)
  const root = hexOf<Hash>(fields.root, 32, `${at}.root`)
  const leaf = spanLeaf({ level, firstId: own.id, size, root }, trust.sha256)
  ensure(hasLeaves(scope, next.header, [leaf], fields), 'other-summary', at)
  return { namespacesRoot: root, namespaceCount: size }
}

/** Appends the entries to `blocks`, and returns their digest. @param depth how many lists may still nest. */
function readEntries(scope: Scope, value: unknown, depth: number, blocks: SpanBlock[]): Hash {
  const { trust, at } = scope
  if (Array.isArray(value) && depth > 0) {
    ensure(value.length >= 2, 'malformed', `${at} has fewer than 2 entries`)
    return listOf(value, spanLengths[0], at)
      .map((part, index) => readEntries({ ...scope, at: `${at}[${index}]` }, part, depth - 1, blocks))
      .reduce((digest, part) => foldDigest(digest, part, trust.sha256))
  }
  const fields = fieldsOf(value, ['height', 'time', 'messages'], at)
  const height = integerOf(fields.height, Number.MAX_SAFE_INTEGER, `${at}.height`)
  const time = integerOf(fields.time, Number.MAX_SAFE_INTEGER, `${at}.time`)
  const { messages, leaf } = readMessages(scope, fields.messages, Infinity)
  blocks.push({ height, time, messages })
  return blockDigest({ height, time, ...leaf }, trust.sha256)
}
