// Maintains the namespace index. It trails the chain and is not part of a block's write: new positions are buffered in
// memory and appended in bulk. One mechanism, catching up from the stored blocks, therefore covers
// crash recovery, databases of older releases, state sync and repair of a damaged index.
import type { Height, SequencedMessage } from '../../types/index.ts'
import type { ChainStore } from '../chain-store.ts'
import { corrupted, isDamage, unlessDamaged } from '../errors.ts'
import type { KeyValueEntry, KeyValueStore, WriteOperation } from '../key-value.ts'
import { findPositions, type IndexView } from './queries.ts'
import {
  allSegments,
  type Coverage,
  deleteCoverage,
  extended,
  forEachRun,
  headKey,
  lastHeightOf,
  openSegment,
  putCoverage,
  putHead,
  type Run,
  readCoverage,
} from './records.ts'

type Chain = Pick<ChainStore, 'tip' | 'firstHeight' | 'readHeaders' | 'readMessages'>

/** The buffer is flushed at this many runs, blocks or messages. The last two bound the replay after a crash. */
const defaultFlushAt = { runs: 4_096, blocks: 1_024, messages: 100_000 }
/** Maximum work per step. */
const perStep = { blocks: 64, messages: 2_000, entries: 1_000 }

export class NamespaceIndex {
  readonly #store: KeyValueStore
  readonly #chain: Chain
  readonly #flushAt: typeof defaultFlushAt
  /** Undefined while the stored entries cannot be trusted. */
  #stored: Coverage | undefined
  #height: Height
  /** Runs above the stored coverage. A flush replaces the map, so a query that holds the old one misses nothing. */
  #recent = new Map<string, Run[]>()
  #unflushed = { runs: 0, messages: 0 }
  /** A deletion in progress: it removes entries that end below a height, and resumes at a key. */
  #sweep: { readonly below: Height; readonly gte: Uint8Array } | undefined
  #isDamaged = false
  /** Incremented when the stored entries are discarded. */
  #generation = 0

  constructor(store: KeyValueStore, chain: Chain, flushAt = defaultFlushAt) {
    this.#store = store
    this.#chain = chain
    this.#flushAt = flushAt
    const stored = unlessDamaged(() => readCoverage(store))
    this.#stored = stored !== undefined && stored.to <= chain.tip.height ? stored : undefined
    this.#height = this.#stored?.to ?? 0
  }

  /** Forces the next start to rebuild the index, which may be missing a write that the database lost. */
  static discard(store: KeyValueStore): Promise<void> {
    return store.write([deleteCoverage], { sync: true })
  }

  /** The last block that queries cover. */
  get height(): Height {
    return this.#height
  }

  /** Called when a query detects damage, which creates work for `step`. */
  onDamage: (error: Error) => void = () => undefined

  /** Indexes a new final block without reading it from disk. If the index is behind, `step` reads it later. */
  add(height: Height, messages: readonly SequencedMessage[]): void {
    const isFull = this.#unflushed.runs >= 8 * this.#flushAt.runs
    if (this.#stored === undefined || isFull || height !== this.#height + 1) return
    forEachRun(height, messages, (namespace, run) => {
      const runs = this.#recent.get(namespace)
      if (runs === undefined) this.#recent.set(namespace, [run])
      else runs.push(run)
      this.#unflushed.runs += 1
    })
    this.#unflushed.messages += messages.length
    this.#height = height
  }

  /** Runs a query. Returns undefined while the index is being rebuilt, possibly because this query detected
   *  damage. */
  async query<T>(run: (view: IndexView) => Promise<T>): Promise<T | undefined> {
    if (this.#stored === undefined || this.#isDamaged) return undefined
    const generation = this.#generation
    const { firstHeight } = this.#chain
    const view = { store: this.#store, recent: this.#recent, firstHeight, height: this.#height }
    const result = await run(view).catch((error: unknown) => this.noteDamage(error))
    return generation === this.#generation && firstHeight === this.#chain.firstHeight ? result : undefined
  }

  /** Has the index rebuilt if it lacks a block. Releases up to 0.3.0 could lose a flush in a power loss and keep later
   *  ones. A flush has all runs of its blocks, so one position is enough. */
  async verify(height: Height, messages: readonly SequencedMessage[]): Promise<void> {
    const index = messages.findIndex(({ message }) => message.namespace !== undefined)
    const namespace = messages[index]?.message.namespace
    if (namespace === undefined) return
    const search = { namespace, low: { height, index }, high: { height, index }, isReverse: false, limit: 1 }
    const isLacking = await this.query(
      async (view) =>
        height >= view.firstHeight &&
        height <= view.height &&
        (await findPositions(view, search)).length === 0,
    )
    if (isLacking === true) this.noteDamage(corrupted('namespace index', `it lacks block ${height}`))
  }

  /** Does a bounded amount of pending work. Calls to this and `flush` must not overlap.
   *  @returns false if there was none. @throws StorageError, also for an unreadable block. */
  async step(): Promise<boolean> {
    if (this.#isDamaged) await this.#reset()
    const stored = this.#stored
    const { firstHeight, tip } = this.#chain
    const { runs, messages, blocks } = this.#flushAt
    if (stored === undefined) await this.#clear()
    else if (
      this.#unflushed.runs >= runs ||
      this.#unflushed.messages >= messages ||
      this.#height - stored.to >= blocks
    )
      await this.flush()
    else if (this.#height < tip.height) await this.#catchUp()
    else if (stored.from < firstHeight) await this.#prune(stored)
    else return false
    return true
  }

  /** Writes the buffered runs atomically. */
  async flush(): Promise<void> {
    if (this.#stored === undefined || this.#isDamaged || this.#stored.to === this.#height) return
    const coverage = { from: this.#stored.from, to: this.#height }
    const { runs, messages } = this.#unflushed
    const added = [...this.#recent].map(([name, own]) => ({ name, key: headKey(name), own: [...own] }))
    const heads = await this.#store.getMany(added.map(({ key }) => key))
    function* operations(): Generator<WriteOperation, void> {
      for (const [at, { name, key, own }] of added.entries()) {
        const stored = heads[at]
        const head = extended(stored && openSegment([key, stored]), own)
        if (head !== undefined) yield* putHead(name, head)
      }
      yield putCoverage(coverage)
    }
    try {
      await this.#store.write(operations(), { sync: true })
    } catch (error) {
      return this.noteDamage(error)
    }
    // Blocks may have been added during the write.
    const later = new Map<string, Run[]>()
    for (const [name, own] of this.#recent) {
      const left = own.filter(({ height }) => height > coverage.to)
      if (left.length > 0) later.set(name, left)
    }
    this.#recent = later
    this.#unflushed = { runs: this.#unflushed.runs - runs, messages: this.#unflushed.messages - messages }
    this.#stored = coverage
  }

  async #catchUp(): Promise<void> {
    const chain = this.#chain
    this.#height = Math.max(this.#height, chain.firstHeight - 1)
    const from = this.#height + 1
    const count = Math.min(perStep.blocks, chain.tip.height - this.#height)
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
      if (this.#unflushed.runs >= this.#flushAt.runs) return
    }
  }

  /** Deletes untrusted entries, then starts an empty index. */
  async #clear(): Promise<void> {
    if (!(await this.#sweepOn(Number.POSITIVE_INFINITY, () => true))) return
    const coverage = { from: this.#chain.firstHeight, to: this.#chain.firstHeight - 1 }
    await this.#store.write([putCoverage(coverage)], { sync: true })
    this.#stored = coverage
    this.#height = coverage.to
  }

  async #prune({ to }: Coverage): Promise<void> {
    const from = this.#sweep?.below ?? this.#chain.firstHeight
    const isDone = await this.#sweepOn(from, (entry) => lastHeightOf(openSegment(entry)) < from).catch(
      (error: unknown) => this.noteDamage(error),
    )
    if (isDone !== true) return
    await this.#store.write([putCoverage({ from, to })], { sync: true })
    this.#stored = { from, to }
  }

  /** Continues a deletion. @returns whether it is complete. */
  async #sweepOn(below: Height, isGone: (entry: KeyValueEntry) => boolean): Promise<boolean> {
    const range = { ...allSegments, gte: this.#sweep?.gte ?? allSegments.gte, limit: perStep.entries }
    const entries = await Array.fromAsync(this.#store.iterate(range))
    const gone = entries.filter(isGone).map(([key]): WriteOperation => ({ type: 'del', key }))
    if (gone.length > 0)
      await this.#store.write(this.#stored === undefined ? [deleteCoverage, ...gone] : gone, { sync: true })
    const last = entries[perStep.entries - 1]
    this.#sweep = last && { below, gte: Uint8Array.of(...last[0], 0) }
    return last === undefined
  }

  /** Has the index rebuilt. @throws the error, unless it reports damage. */
  noteDamage(error: unknown): undefined {
    if (!isDamage(error)) throw error
    if (this.#isDamaged || this.#stored === undefined) return
    this.#isDamaged = true
    this.onDamage(error)
  }

  async #reset(): Promise<void> {
    this.#generation += 1
    this.#stored = undefined
    this.#sweep = undefined
    this.#height = 0
    this.#recent = new Map()
    this.#unflushed = { runs: 0, messages: 0 }
    this.#isDamaged = false
    await NamespaceIndex.discard(this.#store)
  }
}
