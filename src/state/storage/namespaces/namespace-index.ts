// Maintains the namespace index, which has two tables: the positions of each namespace's messages, and their totals. It
// trails the chain and is not part of a block's write. One mechanism, catching up from the stored blocks, therefore covers
// crash recovery, databases of older releases, state sync and repair of a damaged index. Each table has its own
// coverage, so the positions are served while the totals of an older release's database are built.
import type { Height, SequencedMessage } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import type { ChainStore } from '../chain-store.ts'
import { corrupted, isDamage } from '../errors.ts'
import type { KeyValueStore } from '../key-value.ts'
import { type IndexView, runsAround } from './queries.ts'
import { positionsLayout, type Run } from './records.ts'
import { deleteKeys, Table, type TableView } from './table.ts'
import { type Tally, totalsLayout } from './totals.ts'
import { type TotalsView, talliesAround } from './usage.ts'

type Chain = Pick<ChainStore, 'tip' | 'firstHeight' | 'readHeaders' | 'readMessages'>
type AnyTable = Table<Run> | Table<Tally>

/** A table is flushed at this many entries, blocks or messages. The last two bound the replay after a
 *  crash. */
const defaultFlushAt = { runs: 4_096, blocks: 1_024, messages: 100_000 }
/** Maximum work per step. */
const perStep = { blocks: 64, messages: 2_000 }

/** Namespaces whose last segments a verifier keeps. */
const verifiedMax = 512

export class NamespaceIndex {
  readonly #store: KeyValueStore
  readonly #chain: Chain
  readonly #flushAt: typeof defaultFlushAt
  readonly #positions: Table<Run>
  readonly #totals: Table<Tally>
  /** The more urgent one first. */
  readonly #tables: readonly AnyTable[]
  #isDamaged = false
  /** Incremented when the stored entries are discarded. */
  #generation = 0
  readonly #onFailure = (error: unknown): undefined => this.noteDamage(error)

  constructor(store: KeyValueStore, chain: Chain, flushAt = defaultFlushAt) {
    this.#store = store
    this.#chain = chain
    this.#flushAt = flushAt
    this.#positions = new Table(store, positionsLayout, chain.tip.height)
    this.#totals = new Table(store, totalsLayout, chain.tip.height)
    this.#tables = [this.#positions, this.#totals]
  }

  /** Forces the next start to rebuild the index, which may be missing a write that the database lost. */
  static discard(store: KeyValueStore): Promise<void> {
    return deleteKeys(store, [positionsLayout.coverageKey, totalsLayout.coverageKey])
  }

  /** The last block that `query` covers. */
  get height(): Height {
    return this.#positions.height
  }

  /** The last block that `queryTotals` covers. */
  get totalsHeight(): Height {
    return this.#totals.height
  }

  /** Called when a query detects damage, which creates work for `step`. */
  onDamage: (error: Error) => void = () => undefined

  /** Indexes a new final block without reading it from disk. If the index is behind, `step` reads it later. */
  add(height: Height, messages: readonly SequencedMessage[]): void {
    for (const table of this.#tables)
      if (table.unflushed.entries < 8 * this.#flushAt.runs) table.add(height, messages)
  }

  /** Runs a query of the positions. Returns undefined while they are being rebuilt, possibly because this query
   *  detected damage. */
  query<T>(run: (view: IndexView) => Promise<T>): Promise<T | undefined> {
    return this.#query(this.#positions, run)
  }

  /** Like `query`, for the totals. */
  queryTotals<T>(run: (view: TotalsView) => Promise<T>): Promise<T | undefined> {
    return this.#query(this.#totals, run)
  }

  async #query<Entry extends Run | Tally, T>(
    table: Table<Entry>,
    run: (view: TableView<Entry>) => Promise<T>,
  ): Promise<T | undefined> {
    if (table.stored === undefined || this.#isDamaged) return undefined
    const generation = this.#generation
    const { firstHeight } = this.#chain
    const isCurrent = () => generation === this.#generation && firstHeight === this.#chain.firstHeight
    try {
      const result = await run(table.view(firstHeight))
      return isCurrent() ? result : undefined
    } catch (error) {
      // Entries that were deleted during the query look like damage.
      return isDamage(error) && !isCurrent() ? undefined : this.noteDamage(error)
    }
  }

  /** Returns a function for one pass over the blocks, which has the index rebuilt if it lacks one. Releases up to 0.3.0
   *  could lose a flush in a power loss and keep later ones. A flush has all entries of its blocks, so one namespace is
   *  enough. A segment is read once for all of its blocks, because that costs more than reading a small block. */
  verifier(): (height: Height, messages: readonly SequencedMessage[]) => Promise<void> {
    const runs = new BoundedMap<string, readonly Run[]>(verifiedMax)
    const tallies = new BoundedMap<string, readonly Tally[]>(verifiedMax)
    return async (height, messages) => {
      const index = messages.findIndex(({ message }) => message.namespace !== undefined)
      const namespace = messages[index]?.message.namespace
      if (namespace === undefined) return
      const covers = (view: IndexView | TotalsView) => height >= view.firstHeight && height <= view.height
      const hasRun = () => runs.get(namespace)?.some((run) => run.height === height && run.index === index)
      const hasTally = () => tallies.get(namespace)?.some((tally) => tally.height === height)
      const lacksRun = async (view: IndexView) => {
        if (!covers(view) || hasRun()) return false
        runs.set(namespace, await runsAround(view, namespace, { height, index }))
        return !hasRun()
      }
      const lacksTally = async (view: TotalsView) => {
        if (!covers(view) || hasTally()) return false
        tallies.set(namespace, talliesAround(view, namespace, height))
        return !hasTally()
      }
      const isLacking = (await this.query(lacksRun)) || (await this.queryTotals(lacksTally))
      if (isLacking === true) this.noteDamage(corrupted('namespace index', `it lacks block ${height}`))
    }
  }

  /** Does a bounded amount of pending work. Calls to this and `flush` must not overlap.
   *  @returns false if there was none. @throws StorageError, also for an unreadable block. */
  async step(): Promise<boolean> {
    if (this.#isDamaged) await this.#reset()
    const { firstHeight, tip } = this.#chain
    const untrusted = this.#tables.find(({ stored }) => stored === undefined)
    const full = this.#tables.find((table) => this.#isFlushDue(table))
    const behind = this.#tables.find(({ height }) => height < tip.height)
    // A sweep reads the whole table, so it waits until it can delete a fair part of it.
    const sweptBelow = firstHeight - (tip.height - firstHeight) / 8
    const unpruned = this.#tables.find(
      ({ stored }) => stored !== undefined && stored.from < Math.min(firstHeight, sweptBelow),
    )
    if (untrusted !== undefined) await untrusted.clear(firstHeight)
    else if (full !== undefined) await full.flush().catch(this.#onFailure)
    else if (behind !== undefined) await this.#catchUp(behind)
    else if (unpruned !== undefined) await unpruned.prune(firstHeight).catch(this.#onFailure)
    else return false
    return true
  }

  #isFlushDue({ unflushed }: AnyTable): boolean {
    const { runs, messages, blocks } = this.#flushAt
    return unflushed.entries >= runs || unflushed.messages >= messages || unflushed.blocks >= blocks
  }

  /** Writes the buffered entries. */
  async flush(): Promise<void> {
    for (const table of this.#tables) if (!this.#isDamaged) await table.flush().catch(this.#onFailure)
  }

  /** Reads the next blocks of one table. The other takes them too if it is as far behind. */
  async #catchUp(behind: AnyTable): Promise<void> {
    const chain = this.#chain
    for (const table of this.#tables) table.skipTo(chain.firstHeight)
    const from = behind.height + 1
    const count = Math.min(perStep.blocks, chain.tip.height - behind.height)
    const headers = new Map(
      (await chain.readHeaders(from, count)).map(({ header }) => [header.height, header]),
    )
    let messageCount = 0
    for (let height = from; height < from + count && messageCount < perStep.messages; height += 1) {
      const messages = headers.get(height)?.namespaceCount === 0 ? [] : await chain.readMessages(height)
      if (height < chain.firstHeight) return
      if (messages === undefined) throw corrupted(`block ${height}`, 'it is missing')
      this.add(height, messages)
      messageCount += messages.length
      if (this.#tables.some(({ unflushed }) => unflushed.entries >= this.#flushAt.runs)) return
    }
  }

  /** Has the index rebuilt. @throws the error, unless it reports damage. */
  noteDamage(error: unknown): undefined {
    if (!isDamage(error)) throw error
    if (this.#isDamaged || this.#tables.every(({ stored }) => stored === undefined)) return
    this.#isDamaged = true
    this.onDamage(error)
  }

  async #reset(): Promise<void> {
    this.#generation += 1
    for (const table of this.#tables) table.reset()
    this.#isDamaged = false
    await NamespaceIndex.discard(this.#store)
  }
}
