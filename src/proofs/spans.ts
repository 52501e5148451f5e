// Verifies span proofs: namespace proofs that may jump over blocks. The header after a jump commits to the id of the
// jump's own header and to a table of the blocks between them. The namespace's row in that table is a digest of all its
// messages there.
import { blockDigest, foldDigest, spanLeaf, spanLengths } from '../core/sequencing/spans.ts'
import type { Hash, Header, Height, TimeMs } from '../core/types/index.ts'
import { requireChild, requireJump, trustedBlockOf } from './anchor.ts'
import { verdictOn } from './carried-sets.ts'
import { type FinalBlockHeader, finalised, type RangeClaim, requireRange } from './final-header.ts'
import { spanProofType } from './formats.ts'
import type { ProvenHeader } from './header.ts'
import { fieldsOf, hasField, hexOf, integerOf, listOf, u32Of } from './json.ts'
import {
  hasLeaves,
  type Leaf,
  type NamespaceMessage,
  type Place,
  type ProvenNamespace,
  readBlock,
  readMessages,
  readParts,
  requireAbsent,
  type readSteps,
  type Scope,
  type Tree,
} from './namespace.ts'
import { ensure, type Verdict } from './refusals.ts'
import type { Trust } from './trust.ts'

/** All messages of the namespace, or of the selection, in one block, in order. */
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
  const { namespace, ...steps } = readParts(trust, value, spanProofType)
  const proven = walk(trust, steps, {
    block: (place, header, step) => {
      const messages = readBlock({ ...place, namespace }, header, step)
      return messages.length === 0 ? [] : [{ height: header.height, time: header.time, messages }]
    },
    jump: (place, jump, step) => readJump({ ...place, namespace }, jump, step),
  })
  return { kind: 'spans', namespace, ...proven }
}

/** The blocks from `own` up to, but excluding, `next`, and the table that `next` commits to for them. */
export interface Jump {
  readonly own: Header
  readonly next: Header
  readonly table: Tree
}

/** Each returns the blocks of a step that have messages. */
interface StepReader {
  readonly block: (place: Place, header: Header, step: unknown) => readonly SpanBlock[]
  /** @param step without its summary. */
  readonly jump: (place: Place, jump: Jump, step: unknown) => readonly SpanBlock[]
}

/** Links a proof's headers, reads their steps, and checks the finalization. */
export function walk(
  trust: Trust,
  { headers, contents, finalization }: ReturnType<typeof readSteps>,
  reader: StepReader,
): Pick<ProvenSpans, 'headers' | 'blocks' | 'block'> {
  const blocks = headers.flatMap((own, index) => {
    const place = { trust, at: `blocks[${index}]` }
    const [content, next] = [contents[index], headers[index + 1]]
    if (next === undefined || !hasField(content, 'summary')) {
      if (next !== undefined) requireChild(trustedBlockOf(trust, own), next, 'broken-link')
      return reader.block(place, own.header, content)
    }
    requireJump(trust, own, next)
    const { summary, ...step } = content as { readonly summary: unknown }
    const table = readSummary({ trust, at: `${place.at}.summary` }, own, next, summary)
    return reader.jump(place, { own: own.header, next: next.header, table }, step)
  })
  return { headers, blocks, block: finalised(trust, headers.at(-1) ?? headers[0], finalization) }
}

function readJump(scope: Scope, jump: Jump, step: unknown): readonly SpanBlock[] {
  if (!hasField(step, 'entries')) {
    requireAbsent(scope, jump.table, step)
    return []
  }
  const fields = fieldsOf(step, ['position', 'path', 'entries'], scope.at)
  const { leaf, blocks } = readRow(scope, jump, fields.entries)
  ensure(hasLeaves(scope, jump.table, [leaf], fields), 'not-in-namespaces', scope.at)
  return blocks
}

/** Reads a namespace's entries in a jump, and computes the row that they would have. */
export function readRow(
  { trust, namespace, at }: Scope,
  jump: Jump,
  entries: unknown,
): { readonly leaf: Leaf; readonly blocks: readonly SpanBlock[] } {
  const scope = { trust, namespace, at: `${at}.entries` }
  const blocks: SpanBlock[] = []
  const root = readEntries(scope, entries, spanLengths.length, blocks)
  requireAscending(scope, jump, blocks)
  return { leaf: { namespace, count: 0, root }, blocks }
}

/** Heights and times must ascend through a jump. Only its first block may be that of its own header. */
export function requireAscending({ at }: Place, { own, next }: Jump, blocks: readonly SpanBlock[]): void {
  let before: Pick<SpanBlock, 'height' | 'time'> = own
  const isOwnFirst = blocks[0]?.height === own.height && blocks[0].time === own.time
  for (const block of [...blocks.slice(isOwnFirst ? 1 : 0), next]) {
    ensure(block.height > before.height && block.time > before.time, 'out-of-order', at)
    before = block
  }
}

/** The table that `next` commits to for a span that starts with `own`. */
function readSummary(place: Place, own: ProvenHeader, next: ProvenHeader, value: unknown): Tree {
  const { trust, at } = place
  const fields = fieldsOf(value, ['level', 'size', 'root', 'position', 'path'], at)
  const level = integerOf(fields.level, spanLengths.length, `${at}.level`)
  ensure(level > 0, 'malformed', `${at}.level is 0`)
  const size = u32Of(fields.size, `${at}.size`)
  const root = hexOf<Hash>(fields.root, 32, `${at}.root`)
  const leaf = spanLeaf({ level, firstId: own.id, size, root }, trust.sha256)
  ensure(hasLeaves(place, next.header, [leaf], fields), 'other-summary', at)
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
