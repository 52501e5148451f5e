// Reads the namespace summaries of a stored chain (protocol NS6). A damaged record is recomputed from its spans' parts,
// exactly as a restart recomputes the open spans.
import {
  closeSpans,
  decodeSpanLeaves,
  decodeSpanTable,
  extendSpan,
  levelsClosedAt,
  noSummaries,
  type Period,
  periodOf,
  type Span,
  type SpanTable,
  type SpanTools,
  type Summaries,
  spanOfBlock,
} from '../../../core/chain/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import {
  eraLeadBlocks,
  type NamespaceLeaf,
  namespaceTree,
  spanLengths,
} from '../../../core/sequencing/index.ts'
import { type ChainStore, corrupted, isDamage, type StoredSet } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { type Scan, wholeScan } from '../../../util/progress.ts'

export type SummaryStore = Pick<
  ChainStore,
  | 'tip'
  | 'firstHeight'
  | 'genesisSet'
  | 'repairs'
  | 'readSets'
  | 'readHeader'
  | 'readMessages'
  | 'readSummary'
  | 'restoreSummaries'
>

/** Reads one of a block's records. */
type Read = (height: Height, level: number) => Promise<Uint8Array>

export function spanToolsOf({ repairs }: Pick<ChainStore, 'repairs'>): SpanTools {
  return { sha256, pause: () => repairs.pause() }
}

export class StoredSummaries {
  readonly #store: SummaryStore
  /** The validator sets up to that of the block after `tip`, at least. */
  #known: { readonly tip: Height; readonly terms: readonly StoredSet[] } | undefined

  constructor(store: SummaryStore) {
    this.#store = store
  }

  /** The period of a final block; undefined before protocol 4. */
  async periodOf(height: Height): Promise<Period | undefined> {
    const store = this.#store
    let terms = this.#known?.terms ?? []
    const tip = store.tip.height
    if (this.#known?.tip !== tip) {
      const next = terms.length === 0 ? undefined : (await store.readHeader(tip))?.header.nextValidatorsHash
      if (!terms.some(({ set }) => set.hash === next))
        terms = [{ from: 1, set: store.genesisSet }, ...(await store.readSets())]
      this.#known = { tip, terms }
    }
    return periodOf(terms, height)
  }

  /** The first block whose extra leaves are known. State sync fetches the blocks just before an era, but not the spans
   *  that they close. */
  async firstHeight(): Promise<Height> {
    const { firstHeight } = this.#store
    const era = firstHeight + eraLeadBlocks
    return firstHeight > 1 && (await this.periodOf(era - 1)) !== undefined ? era : firstHeight
  }

  /** The summaries before the next block. Call it only on a new instance, which reads the latest sets.
   *  @throws StorageError `corrupted`. */
  async ofNextBlock(): Promise<Summaries> {
    return this.#compute(this.#store.tip.height + 1, spanLengths.length, this.#read)
  }

  /** A final block's extra leaves; undefined if they were pruned. @throws StorageError `corrupted`. */
  async leavesAt(height: Height): Promise<readonly NamespaceLeaf[] | undefined> {
    if (levelsClosedAt(await this.periodOf(height), height) === 0) return []
    return this.#unlessPruned(height, async () => decodeSpanLeaves(await this.#read(height, 0)))
  }

  /** The table of one of `leavesAt`; undefined if it was pruned. @throws StorageError `corrupted`. */
  tableAt(height: Height, level: number): Promise<SpanTable | undefined> {
    return this.#unlessPruned(height, () => this.#table(height, level, this.#read))
  }

  /** Reads all records, and repairs the damaged ones. Yields between steps. */
  async *scrub(scan: Scan = wholeScan): AsyncGenerator<void, void> {
    if ((await this.periodOf(this.#store.tip.height)) === undefined) return
    const [shortest] = spanLengths
    const [first, end] = [await this.firstHeight(), this.#store.tip.height + 1]
    for (let height = Math.max(first, scan.from); height < end;) {
      try {
        for (const at of (await this.leavesAt(height))?.keys() ?? []) await this.tableAt(height, at + 1)
      } catch (error) {
        // `repairs` has recorded the failure.
        if (!isDamage(error)) throw error
      }
      const { last = height + 1 } = (await this.periodOf(height)) ?? {}
      height = Math.max(height + 1, Math.min(last, height - (height % shortest) + shortest))
      yield scan.onStep(height, height - first, end - first)
    }
  }

  async #unlessPruned<T>(height: Height, read: () => Promise<T>): Promise<T | undefined> {
    try {
      return height < (await this.firstHeight()) ? undefined : await read()
    } catch (error) {
      if (height < (await this.firstHeight())) return undefined
      throw error
    }
  }

  readonly #read: Read = (height, level) =>
    this.#readOr(height, level, (damage) =>
      this.#store.repairs.run(damage, async () => {
        await this.#unlessPruned(height, () => this.#recompute(height))
        return true
      }),
    )

  /** For use within a repair, which must not wait for another of its kind. */
  readonly #readPart: Read = (height, level) =>
    this.#readOr(height, level, async (damage) => {
      await this.#recompute(height)
      this.#store.repairs.note(damage)
    })

  async #readOr(
    height: Height,
    level: number,
    repair: (damage: Parameters<ChainStore['repairs']['note']>[0]) => Promise<unknown>,
  ): Promise<Uint8Array> {
    try {
      return this.#store.readSummary(height, level)
    } catch (error) {
      if (!isDamage(error)) throw error
      await repair({ kind: 'summary', part: `the summaries of block ${height}`, reason: error.message })
      return this.#store.readSummary(height, level)
    }
  }

  async #recompute(height: Height): Promise<void> {
    const levels = levelsClosedAt(await this.periodOf(height), height)
    const { leaves, records } = await this.#compute(height, levels, this.#readPart)
    const { header, messages } = await this.#block(height)
    if (namespaceTree(messages, sha256, leaves).root !== header.namespacesRoot)
      throw corrupted(`block ${height}`, 'the blocks before it do not produce the summaries in its header')
    await this.#store.restoreSummaries(height, records)
  }

  /** The summaries of the lowest `levels` before a block, from at most 16 blocks and 15 tables per level. */
  async #compute(height: Height, levels: number, read: Read): Promise<Summaries> {
    const period = await this.periodOf(height)
    if (period === undefined) return noSummaries
    const tools = spanToolsOf(this.#store)
    const open: (Span | undefined)[] = []
    for (const [below, length] of spanLengths.slice(0, levels).entries()) {
      const partLength = spanLengths[below - 1] ?? 1
      const first = Math.max(period.first, height - 1 - ((height - 1) % length))
      // Each part ends before a multiple of its length. A table that `height` closes is added by `closeSpans`.
      const lastEnd = below === 0 ? height : height - 1
      for (let end = first - (first % partLength) + partLength; end <= lastEnd; end += partLength) {
        const part = below === 0 ? await this.#spanOfBlock(end - 1) : await this.#span(end, below, read)
        open[below] = await extendSpan(open[below], part, tools)
      }
    }
    return closeSpans(open, levelsClosedAt(period, height), tools)
  }

  async #span(height: Height, level: number, read: Read): Promise<Span> {
    const hasTable = decodeSpanLeaves(await read(height, 0)).length >= level
    return hasTable ? this.#table(height, level, read) : 'overflow'
  }

  async #table(height: Height, level: number, read: Read): Promise<SpanTable> {
    const table = decodeSpanTable(await read(height, level))
    if (table === undefined) throw corrupted(`the summaries of block ${height}`, 'a table is malformed')
    return table
  }

  async #spanOfBlock(height: Height): Promise<Span> {
    const block = await this.#block(height)
    return spanOfBlock(block, namespaceTree(block.messages, sha256).leaves, sha256)
  }

  async #block(height: Height) {
    const [messages, found] = [await this.#store.readMessages(height), await this.#store.readHeader(height)]
    if (messages === undefined || found === undefined) throw corrupted(`block ${height}`, 'it is missing')
    return { ...found, messages }
  }
}
