// Verifies selection proofs: all messages of the namespaces that match some patterns, in the chain's order. For each
// pattern, a step shows a run of consecutive leaves that reaches from before the first match to after the last. So it
// cannot leave out a namespace, not even one that the reader has never heard of.
import type { Header } from '../core/types/index.ts'
import { verdictOn } from './carried-sets.ts'
import { type RangeClaim, requireRange } from './final-header.ts'
import { pathOf } from './finality.ts'
import { selectionProofType } from './formats.ts'
import { fieldsOf, hasField, listOf, namespaceOf, u32Of } from './json.ts'
import {
  hasLeaves,
  type Leaf,
  type Place,
  readLeaf,
  readMessages,
  readSteps,
  type Tree,
} from './namespace.ts'
import { ensure, ProofRefused, type Verdict } from './refusals.ts'
import { type Pattern, parseSelection, type Selection, selectionOf, sideOf, textsOf } from './selection.ts'
import { type Jump, type ProvenSpans, readRow, requireAscending, type SpanBlock, walk } from './spans.ts'
import type { Trust } from './trust.ts'

export interface ProvenSelection extends Omit<ProvenSpans, 'kind' | 'namespace'> {
  readonly kind: 'selection'
  /** The names and patterns, sorted and without those that another one covers. */
  readonly namespaces: readonly string[]
}

/** Like `verifySpans`, for a selection proof. Pass `namespaces`, or check it in the result: a proof for other namespaces
 *  is valid too. @throws RangeError if `namespaces` is not a list of names and patterns. */
export function verifySelection({
  trust,
  proof,
  namespaces,
  ...range
}: RangeClaim & {
  readonly trust: Trust
  readonly proof: unknown
  readonly namespaces?: readonly string[]
}): Verdict<ProvenSelection> {
  const wanted = namespaces === undefined ? undefined : textsOf(selectionOf(namespaces))
  return verdictOn(trust, proof, (known, value) => {
    const proven = readSelectionProof(known, value)
    ensure(wanted === undefined || isSame(wanted, proven.namespaces), 'other-namespace')
    requireRange(proven.headers, range)
    return proven
  })
}

function readSelectionProof(trust: Trust, value: unknown): ProvenSelection {
  ensure(hasField(value, 'type'), 'malformed', 'the proof has no type')
  ensure((value as { readonly type: unknown }).type === selectionProofType, 'other-type')
  const fields = fieldsOf(value, ['type', 'namespaces', 'headers', 'finalization', 'blocks'], 'the proof')
  const selection = parseSelection(fields.namespaces)
  if (typeof selection === 'string') throw new ProofRefused('malformed', `namespaces: ${selection}`)
  const namespaces = textsOf(selection)
  ensure(isSame(namespaces, fields.namespaces as string[]), 'malformed', 'namespaces is not canonical')
  const proven = walk(trust, readSteps(trust, fields), {
    block: (place, header, step) => readBlockRuns(place, selection, header, step),
    jump: (place, jump, step) => readJumpRuns(place, selection, jump, step),
  })
  return { kind: 'selection', namespaces, ...proven }
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, at) => text === b[at])
}

/** How a step shows the leaves that match. */
interface Opener {
  readonly tree: Tree
  /** The field that has an open leaf's contents. */
  readonly field: 'messages' | 'entries'
  readonly open: (place: Place, namespace: string, contents: unknown) => Opened
}

interface Opened {
  readonly leaf: Leaf
  readonly blocks: readonly SpanBlock[]
}

function readBlockRuns(place: Place, selection: Selection, header: Header, step: unknown): SpanBlock[] {
  const { height, time, messageCount } = header
  return readRuns(place, selection, step, {
    tree: header,
    field: 'messages',
    open: (own, namespace, contents) => {
      const { leaf, messages } = readMessages({ ...own, namespace }, contents, messageCount)
      return { leaf, blocks: [{ height, time, messages }] }
    },
  })
}

function readJumpRuns(place: Place, selection: Selection, jump: Jump, step: unknown): SpanBlock[] {
  const blocks = readRuns(place, selection, step, {
    tree: jump.table,
    field: 'entries',
    open: (own, namespace, contents) => readRow({ ...own, namespace }, jump, contents),
  })
  requireAscending(place, jump, blocks)
  return blocks
}

/** The step's messages, merged into the chain's order. */
function readRuns({ trust, at }: Place, selection: Selection, step: unknown, opener: Opener): SpanBlock[] {
  const runs = listOf(fieldsOf(step, ['runs'], at).runs, selection.length, `${at}.runs`)
  ensure(runs.length === selection.length, 'malformed', `${at} lacks a run`)
  const parts = selection.flatMap((pattern, order) =>
    readRun({ trust, at: `${at}.runs[${order}]` }, pattern, runs[order], opener),
  )
  const byHeight = new Map<number, SpanBlock[]>()
  for (const part of parts)
    if (byHeight.get(part.height)?.push(part) === undefined) byHeight.set(part.height, [part])
  const blocks = [...byHeight].map(([height, ofBlock]) => {
    const time = ofBlock[0]?.time ?? 0
    const messages = ofBlock.flatMap((part) => part.messages).sort((a, b) => a.index - b.index)
    const isOneBlock =
      ofBlock.every((part) => part.time === time) &&
      messages.every(({ index }, order) => index !== messages[order - 1]?.index)
    ensure(isOneBlock, 'out-of-order', at)
    return { height, time, messages }
  })
  return blocks.sort((a, b) => a.height - b.height)
}

function readRun(place: Place, pattern: Pattern, value: unknown, opener: Opener): SpanBlock[] {
  const { at } = place
  // A path does not prove the size of its tree, so that never comes from the run.
  const size = opener.tree.namespaceCount
  const fields = fieldsOf(value, ['position', 'leaves', 'path'], at)
  const position = u32Of(fields.position, `${at}.position`)
  const items = listOf(fields.leaves, size, `${at}.leaves`)
  const read = items.map((item, order) =>
    readRunLeaf({ ...place, at: `${at}.leaves[${order}]` }, pattern, item, opener),
  )
  const sides = read.map(({ leaf }) => sideOf(pattern, leaf.namespace))
  const hasBefore = (sides[0] ?? 0) < 0
  const hasAfter = (sides.at(-1) ?? 0) > 0
  const matchCount = sides.filter((side) => side === 0).length
  // A name has at most one leaf, which therefore needs no neighbors.
  const isEnclosed =
    !pattern.isPrefix && matchCount > 0
      ? sides.length === 1
      : (hasBefore || position === 0) && (hasAfter || position + sides.length === size)
  ensure(isEnclosed && matchCount + Number(hasBefore) + Number(hasAfter) === sides.length, 'not-between', at)
  const leaves = read.map(({ leaf }) => leaf)
  const isThere =
    size === 0
      ? pathOf(fields.path, `${at}.path`).length === 0
      : hasLeaves(place, opener.tree, leaves, fields)
  ensure(isThere, 'not-in-namespaces', at)
  return read.flatMap(({ blocks }) => blocks)
}

function readRunLeaf(place: Place, pattern: Pattern, value: unknown, { field, open }: Opener): Opened {
  const { at } = place
  if (hasField(value, field)) {
    const fields = fieldsOf(value, ['namespace', field], at)
    const namespace = namespaceOf(fields.namespace, `${at}.namespace`)
    ensure(sideOf(pattern, namespace) === 0, 'other-namespace', at)
    return open(place, namespace, fields[field])
  }
  const leaf = readLeaf(value, at)
  // In a block's tree, count 0 marks the leaf of a span, which has no messages to show. In a table every row has it.
  const isSpanLeaf = field === 'messages' && leaf.count === 0
  ensure(isSpanLeaf || sideOf(pattern, leaf.namespace) !== 0, 'not-between', at)
  return { leaf, blocks: [] }
}
