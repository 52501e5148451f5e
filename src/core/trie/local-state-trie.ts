// `StateTrie` implemented on the caller's thread: the open trie and the closed tries before it (protocol §5).

import { BoundedMap } from '../../util/bounded-map.ts'
import { equalBytes } from '../../util/bytes.ts'
import { paced, unpaced } from '../../util/steps.ts'
import { type Checkpoint, decodeForestCheckpoint, emptyCheckpoint } from './checkpoint.ts'
import { inClosedTrie, type TrieFailure } from './errors.ts'
import { appendHead, createHead, type ForestNode, forestTop } from './forest.ts'
import { type ClosedTrie, ForestLog, readClosedTrie } from './forest-log.ts'
import { type Inserted, insertGroup } from './insert.ts'
import { LeafGroup } from './leaf-group.ts'
import { listLeaves, type PagedTrie } from './leaves.ts'
import { TriePages } from './pages.ts'
import { PastTries } from './past.ts'
import type { Hasher, TriePageSource } from './ports.ts'
import { EMPTY_TRIE, stateRootOf, type TrieTop, topOf } from './root.ts'
import { scrubTries } from './scrub.ts'
import { type SearchResult, type SearchScope, searchKey } from './search.ts'
import {
  type ExecutedTrie,
  executionsMax,
  type RepairableTrie,
  type TrieRules,
  type TrieSettings,
} from './state-trie.ts'
import {
  type CheckpointRule,
  defaultCheckpointRule,
  StoredTrie,
  type StoredTrieWrites,
} from './stored-trie.ts'

/** A trie is closed once it has this many leaves (protocol F1). */
const fullTrieLeaves = 2 ** 17

/** A closed trie is rebuilt in memory up to this multiple of a full one. Only the first trie of a chain that predates
 *  protocol 3 can be larger. */
const rebuiltSizeMax = 8

/** The open trie of a forest stays in memory, and `ForestLog` stores it. */
const neverStored: CheckpointRule = {
  dirtyBytesMax: Number.POSITIVE_INFINITY,
  leavesMax: Number.POSITIVE_INFINITY,
  blocksMax: Number.POSITIVE_INFINITY,
  pieceBytes: 0,
  slackBytes: Number.POSITIVE_INFINITY,
}

interface LocalStateTrieOptions extends TrieSettings {
  readonly source: TriePageSource
  readonly hash: Hasher
  /** The last complete checkpoint; undefined for a chain without one. */
  readonly checkpoint: Uint8Array | undefined
  /** Number of earlier blocks whose state can be searched. */
  readonly pastMax: number
}

/** The state after a block. */
interface Snapshot extends PagedTrie {
  readonly height: number
  /** First block of the open trie; 0 if it started at genesis. */
  readonly firstHeight: number
  readonly closed: readonly ClosedTrie[]
  /** Leaf count of the open trie, exact up to `fullTrieLeaves`. Not stored in checkpoints, so it is counted on
   *  demand. */
  leaves: number | undefined
}

interface Execution {
  readonly inserted: Inserted
  readonly pages: TriePages
  /** Why the block starts an empty trie, if it does. */
  readonly start: 'era' | 'full' | undefined
  readonly top: TrieTop
}

export class LocalStateTrie implements RepairableTrie {
  readonly #rule: CheckpointRule
  readonly #pastMax: number
  readonly #fullLeaves: number
  #open: StoredTrie
  /** Undefined until a trie is closed. Until then `#open` persists itself. */
  #log: ForestLog | undefined
  #latest: Snapshot
  /** The state before the last block. Its pages remain until the next append. */
  #before: Snapshot | undefined
  #top: TrieTop
  /** Earlier roots of recently closed tries, by their last height. */
  readonly #closedHistories = new Map<number, PastTries>()
  /** Pages for the new trie, in case the next block starts one. */
  #nextPages: TriePages | undefined
  /** Candidate executions for the next height, oldest first. */
  readonly #executions = new BoundedMap<number, Execution>(executionsMax, ({ pages, inserted }) =>
    pages.discard(inserted),
  )
  #nextExecution = 0
  #scrubbing: Generator<TrieFailure | number | undefined, void> | undefined
  #rebuilding: { readonly trie: StoredTrie; leaves: number } | undefined

  /** @throws TrieError if the checkpoint, or a page that it references, cannot be read. */
  constructor(options: LocalStateTrieOptions) {
    const { source, hash, checkpoint, pastMax, cachedBytesMax, rule = defaultCheckpointRule } = options
    const cache = cachedBytesMax === undefined ? {} : { cachedBytesMax }
    const pages = new TriePages({ source, hash, ...cache })
    this.#rule = rule
    this.#pastMax = pastMax
    this.#fullLeaves = options.fullTrieLeaves ?? fullTrieLeaves
    const forest = checkpoint && decodeForestCheckpoint(checkpoint)
    if (forest === undefined) {
      this.#open = new StoredTrie({ pages, checkpoint, pastMax, rule })
    } else {
      const { log, root, height } = ForestLog.load(forest, pages)
      const start = emptyCheckpoint(log.closed.at(-1)?.last ?? 0, forest.nextId)
      this.#log = log
      this.#open = this.#inMemory({ ...start, root, height }, pages)
    }
    this.#latest = this.#snapshot(undefined)
    const { root, closed, firstHeight } = this.#latest
    this.#top = topOver(closed.at(-1)?.joined, topOf(root), firstHeight, hash)
  }

  get height(): number {
    return this.#latest.height
  }

  get top(): TrieTop {
    return this.#top
  }

  /** Yields all tries, oldest first, loading each lazily. The last append's writes must already be in the store. */
  *tries(): Generator<PagedTrie & { readonly first: number; readonly closed?: ClosedTrie }, void> {
    const { root, pages, firstHeight, closed } = this.#latest
    for (const trie of closed) yield { ...readClosedTrie(trie, pages), first: trie.first, closed: trie }
    yield { root, pages, first: Math.max(1, firstHeight) }
  }

  async execute(
    base: number,
    data: readonly Uint8Array[],
    rules: TrieRules = {},
    pace = unpaced,
  ): Promise<ExecutedTrie | undefined> {
    const height = base + 1
    const { hash } = this.#latest.pages
    const leaves = await paced(LeafGroup.ofBlockInSteps(height, data), pace)
    // There must be no await from here on, because an append frees pages.
    const before = this.#after(base)
    if (before === undefined) return undefined
    const isFull = rules.isForest === true && data.length > 0 && this.#isFull(before)
    const start = rules.beginsEra === true ? 'era' : isFull ? 'full' : undefined
    const { root, pages } = start === undefined ? before : { root: EMPTY_TRIE, pages: this.#emptyPages(base) }
    const inserted = insertGroup(root, leaves, pages)
    let joined = start === 'era' ? undefined : before.closed.at(-1)?.joined
    if (start === 'full') {
      const heights = { first: Math.max(1, before.firstHeight), last: base }
      joined = appendHead(joined, createHead(topOf(before.root), heights, hash), hash)
    }
    const top = topOver(joined, topOf(inserted.root), start === undefined ? before.firstHeight : height, hash)
    const execution = this.#nextExecution++
    // An execution on the state before the last block can no longer become final, so it is not kept.
    if (base === this.height) this.#executions.set(execution, { inserted, pages, start, top })
    return { height, top, stateRoot: stateRootOf(top), execution }
  }

  async append({ height, execution }: ExecutedTrie): Promise<StoredTrieWrites | undefined> {
    const executed = this.#executions.get(execution)
    if (executed === undefined) return undefined
    const { inserted, pages, start, top } = executed
    const previous = this.#open
    if (start === 'era') this.#beginEra(pages)
    if (start === 'full') this.#beginNextTrie(pages)
    const ownWrites = this.#open.append({ height, inserted })
    const closing = start === 'full' ? previous : undefined
    const writes = this.#log?.append(this.#open, closing, this.#rule.blocksMax) ?? ownWrites
    const leaves = start === undefined ? this.#latest.leaves : 0
    this.#before = this.#latest
    this.#latest = this.#snapshot(leaves === undefined ? undefined : leaves + inserted.added)
    this.#top = top
    this.#closedHistories.delete(this.#oldestHeight - 1)
    this.#nextPages = undefined
    this.#executions.delete(execution)
    for (const other of this.#executions.values()) other.pages.discard(other.inserted)
    this.#executions.clear()
    return writes
  }

  async search(key: Uint8Array, height: number, scope: SearchScope): Promise<SearchResult | undefined> {
    const state = this.#after(height) ?? this.#latest
    // The empty trie that starts an era is not the state after the preceding block.
    const firstHeight = state.closed[0]?.first ?? state.firstHeight
    if (height > state.height || height < Math.max(firstHeight, this.#oldestHeight)) return undefined
    if ((scope.to ?? height) < firstHeight) return undefined
    const before = this.#before
    const unwritten = state.closed.findLast(({ last }) => last === before?.height)
    const read = (trie: ClosedTrie): PagedTrie =>
      trie === unwritten && before !== undefined ? before : readClosedTrie(trie, state.pages)
    const closed = state.closed.filter(({ last }) => last < height)
    // The trie that was open at that height may since have been closed.
    const later = state.closed[closed.length]
    const now = later === undefined ? state : { ...read(later), height: later.last }
    const root = inClosedTrie(later, () => this.#pastOf(later).at(height, key, now))
    return searchKey({ closed, open: { root, pages: now.pages }, since: later, read, unwritten }, key, scope)
  }

  async scrub(from: number): Promise<TrieFailure | 'done' | number | undefined> {
    this.#scrubbing ??= scrubTries(() => {
      const { closed, pages } = this.#latest
      const { descriptorIds = [], pageRange = this.#open.liveRange } = this.#log ?? {}
      return {
        closed,
        pages,
        descriptorIds,
        range: { ...pageRange, first: descriptorIds.at(-1) ?? pageRange.first },
      }
    }, from)
    // A pass that has thrown must not count as done.
    const steps = this.#scrubbing
    this.#scrubbing = undefined
    const { done, value } = steps.next()
    if (done === true) return 'done'
    this.#scrubbing = steps
    return value
  }

  async rebuild(height: number, data: readonly Uint8Array[]): Promise<boolean> {
    const closed = this.#latest.closed.find(({ first, last }) => first <= height && height <= last)
    if (height === closed?.first)
      this.#rebuilding = {
        trie: this.#inMemory(emptyCheckpoint(height - 1, 0), this.#latest.pages.emptyCopy()),
        leaves: 0,
      }
    const rebuilding = this.#rebuilding
    this.#rebuilding = undefined
    // A new era has deleted the trie.
    if (closed === undefined || rebuilding === undefined) return true
    const { trie } = rebuilding
    const inserted = insertGroup(trie.root, LeafGroup.ofBlock(height, data), trie.pages)
    trie.append({ height, inserted })
    rebuilding.leaves += inserted.added
    const due = height < closed.last ? trie.root : readClosedTrie(closed, trie.pages).root
    const isRight = equalBytes(trie.root.hash ?? new Uint8Array(), due.hash ?? new Uint8Array())
    if (isRight && rebuilding.leaves <= rebuiltSizeMax * fullTrieLeaves) this.#rebuilding = rebuilding
    return this.#rebuilding !== undefined
  }

  async rewrite(): Promise<StoredTrieWrites | undefined> {
    const writes = this.#log?.rewrite(this.#open, this.#rebuilding?.trie)
    const closed = this.#log?.closed ?? []
    const before = this.#before
    this.#rebuilding = undefined
    this.#latest = { ...this.#latest, closed }
    if (before !== undefined && writes !== undefined)
      this.#before = { ...before, closed: closed.slice(0, before.closed.length) }
    return writes
  }

  async close(): Promise<void> {
    // Nothing to close: this trie holds no resources.
  }

  /** The oldest searchable height. It is `pastMax` + 1 blocks back, because until the latest block is stored, callers
   *  still count `pastMax` from the block before it. */
  get #oldestHeight(): number {
    return this.height - 1 - this.#pastMax
  }

  #pastOf(closed: ClosedTrie | undefined): PastTries {
    if (closed === undefined) return this.#open.past
    const past = this.#closedHistories.get(closed.last) ?? new PastTries(this.#pastMax)
    this.#closedHistories.set(closed.last, past)
    return past
  }

  #isFull(state: Snapshot): boolean {
    state.leaves ??= listLeaves(state, { limit: this.#fullLeaves }).length
    return state.leaves >= this.#fullLeaves
  }

  #emptyPages(base: number): TriePages {
    if (base !== this.height) return this.#latest.pages.emptyCopy()
    this.#nextPages ??= this.#latest.pages.emptyCopy()
    return this.#nextPages
  }

  #beginEra(pages: TriePages): void {
    this.#open = this.#open.emptyCopy(pages, (this.#log ?? this.#open).pageRange, this.#rule)
    this.#log = undefined
  }

  #beginNextTrie(pages: TriePages): void {
    const { height, past, liveRange } = this.#open
    this.#log ??= new ForestLog(liveRange)
    this.#closedHistories.set(height, past)
    this.#open = this.#inMemory(emptyCheckpoint(height, liveRange.next), pages)
  }

  #inMemory(checkpoint: Checkpoint, pages: TriePages): StoredTrie {
    return new StoredTrie({ pages, checkpoint, pastMax: this.#pastMax, rule: neverStored })
  }

  #snapshot(leaves: number | undefined): Snapshot {
    const { root, pages, height, firstHeight } = this.#open
    return { root, pages, height, firstHeight, closed: this.#log?.closed ?? [], leaves }
  }

  #after(height: number): Snapshot | undefined {
    return [this.#latest, this.#before].find((state) => state?.height === height)
  }
}

function topOver(closed: ForestNode | undefined, open: TrieTop, first: number, hash: Hasher): TrieTop {
  return closed === undefined ? open : forestTop(closed, createHead(open, { first, last: 0 }, hash), hash)
}
