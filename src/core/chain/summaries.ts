// Computes namespace summaries (protocol NS1 to NS5). Spans are immutable, and their rows stay sorted, so adding a part
// is a merge and closing a span needs no sort.
import { ByteWriter, bytesToHex, decodeAll, maxNamespaceBytes, type Sha256 } from '../codec/index.ts'
import {
  blockDigest,
  compareNamespaces,
  encodeNamespaceLeaf,
  eraStart,
  foldDigest,
  merkleRoot,
  type NamespaceLeaf,
  protocolOfSpans,
  spanLeaf,
  spanLengths,
  spanNamespace,
} from '../sequencing/index.ts'
import type { BlockId, Hash, Header, Height, ValidatorSet } from '../types/index.ts'

/** A span with more namespaces has no table (NS3). */
const maxSpanRows = 16_384
/** Work on more rows than this is followed by a pause. */
const rowsPerTurn = 512
/** Rows and the leaves of spans have count 0. */
const pairs: NamespaceLeaf['pairs'] = []

/** Consecutive blocks with one validator set, within one era. */
export interface Period {
  readonly first: Height
  /** Infinite while no end is determined. */
  readonly last: Height
}

interface SpanRows {
  readonly firstId: BlockId
  /** Sorted by namespace. */
  readonly rows: readonly NamespaceLeaf[]
}

export type Span = SpanRows | 'overflow'

export interface SpanTable extends SpanRows {
  readonly root: Hash
}

/** The summaries just before a block. */
export interface Summaries {
  /** The spans that the block leaves open, from level 1 up; undefined for a level without parts. */
  readonly open: readonly (Span | undefined)[]
  /** The block's extra leaves, from level 1 up. A span without a table is part of all higher ones, so no level is
   *  skipped. */
  readonly leaves: readonly NamespaceLeaf[]
  /** What is stored with the block: its leaves, then the table of each. Empty if it closes no level. */
  readonly records: readonly Uint8Array[]
}

export interface SpanTools {
  readonly sha256: Sha256
  /** Lets timers and other work run. */
  readonly pause: () => Promise<unknown>
}

export const noSummaries: Summaries = { open: [], leaves: [], records: [] }

/** The period of a height; undefined before protocol 4.
 *  @param terms consecutive validator sets, each with its first height. They must include those of `height` and the
 *  next. The period's first block is exact only if the first `from` is. */
export function periodOf(
  terms: readonly { readonly from: Height; readonly set: ValidatorSet }[],
  height: Height,
): Period | undefined {
  const at = terms.findLastIndex(({ from }) => from <= height)
  const { from, set } = terms[at] ?? {}
  if (from === undefined || set === undefined || set.protocol < protocolOfSpans) return undefined
  const era = eraStart(set, height)
  const nextEra = era === undefined ? set.firstEra || Number.POSITIVE_INFINITY : era + set.eraBlocks
  return { first: Math.max(from, era ?? 1), last: Math.min(terms[at + 1]?.from ?? nextEra, nextEra) - 1 }
}

/** The number of levels that a block closes; they are always the lowest. */
export function levelsClosedAt(period: Period | undefined, height: Height): number {
  if (period === undefined) return 0
  return spanLengths.filter((length) => height === period.last || height % length === 0).length
}

/** A block as a part of a span. @param leaves those of its messages' namespaces. */
export function spanOfBlock(
  { id, header: { height, time } }: { readonly id: BlockId; readonly header: Header },
  leaves: readonly NamespaceLeaf[],
  sha256: Sha256,
): Span {
  if (leaves.length > maxSpanRows) return 'overflow'
  const rows = leaves.map(({ namespace, root, pairs: { length: count } }) => ({
    namespace,
    root: blockDigest({ height, time, count, root }, sha256),
    pairs,
  }))
  return { firstId: id, rows }
}

/** Appends a part to a span, or starts one with it. */
export async function extendSpan(span: Span | undefined, part: Span, tools: SpanTools): Promise<Span> {
  if (span === undefined) return part
  if (span === 'overflow' || part === 'overflow') return 'overflow'
  const rows = merged(span.rows, part.rows, tools.sha256)
  if (part.rows.length > rowsPerTurn) await tools.pause()
  return rows.length > maxSpanRows ? 'overflow' : { firstId: span.firstId, rows }
}

function merged(rows: readonly NamespaceLeaf[], later: readonly NamespaceLeaf[], sha256: Sha256) {
  if (later.length === 0) return rows
  const result: NamespaceLeaf[] = []
  let at = 0
  for (const row of later) {
    let known = rows[at]
    for (; known !== undefined && compareNamespaces(known.namespace, row.namespace) < 0; known = rows[++at])
      result.push(known)
    if (known?.namespace === row.namespace) {
      result.push({ ...row, root: foldDigest(known.root, row.root, sha256) })
      at += 1
    } else result.push(row)
  }
  return result.concat(rows.slice(at))
}

/** Closes the lowest `levels` spans. Each becomes the last part of the span above it. */
export async function closeSpans(
  spans: Summaries['open'],
  levels: number,
  tools: SpanTools,
): Promise<Summaries> {
  if (levels === 0) return { ...noSummaries, open: spans }
  const open = [...spans]
  const roots = new ByteWriter()
  const tables: Uint8Array[] = []
  for (let level = 1; level <= levels; level++) {
    const span = open[level - 1]
    open[level - 1] = undefined
    if (span === undefined) continue
    if (level < spanLengths.length) open[level] = await extendSpan(open[level], span, tools)
    if (span === 'overflow') continue
    const rows = span.rows.map((row) => encodeNamespaceLeaf({ ...row, count: 0 }))
    const root = bytesToHex(merkleRoot(rows, tools.sha256)) as Hash
    roots.hex(spanLeaf({ level, firstId: span.firstId, size: rows.length, root }, tools.sha256).root, 32)
    const table = new ByteWriter().hex(span.firstId, 32).hex(root, 32).u32(rows.length)
    for (const row of rows) table.raw(row)
    tables.push(table.finish())
    if (rows.length > rowsPerTurn) await tools.pause()
  }
  const record = roots.finish()
  return { open, leaves: decodeSpanLeaves(record), records: [record, ...tables] }
}

/** The summaries before the block after `block`, whose `leaves` are those of its messages' namespaces.
 *  @param sets the validator sets of the block and of the next two. */
export async function summariesAfter(
  { open }: Summaries,
  block: { readonly id: BlockId; readonly header: Header; readonly leaves: readonly NamespaceLeaf[] },
  sets: readonly ValidatorSet[],
  tools: SpanTools,
): Promise<Summaries> {
  const { height } = block.header
  const terms = sets.flatMap((set, at) => (set.hash === sets[at - 1]?.hash ? [] : { from: height + at, set }))
  const next = periodOf(terms, height + 1)
  const levels = levelsClosedAt(next, height + 1)
  // A period's last block is in no span.
  if (next === undefined || next.first > height) return closeSpans([], levels, tools)
  const [lowest, ...higher] = open
  const extended = await extendSpan(lowest, spanOfBlock(block, block.leaves, tools.sha256), tools)
  return closeSpans([extended, ...higher], levels, tools)
}

/** Decodes the first of a block's `records`. */
export function decodeSpanLeaves(record: Uint8Array): NamespaceLeaf[] {
  return Array.from({ length: record.length / 32 }, (_, at) => ({
    namespace: spanNamespace(at + 1),
    root: bytesToHex(record.subarray(32 * at, 32 * (at + 1))) as Hash,
    pairs,
  }))
}

/** Decodes one of a block's later `records`; undefined if it is malformed. */
export function decodeSpanTable(record: Uint8Array): SpanTable | undefined {
  const decoded = decodeAll(record, (reader) => {
    const hash = () => bytesToHex(reader.raw(32)) as Hash
    const [firstId, root] = [hash() as BlockId, hash()]
    const rows = Array.from({ length: reader.u32() }, () => {
      const namespace = reader.text(1, maxNamespaceBytes)
      reader.u32()
      return { namespace, root: hash(), pairs }
    })
    return { firstId, root, rows }
  })
  return decoded.ok ? decoded.value : undefined
}
