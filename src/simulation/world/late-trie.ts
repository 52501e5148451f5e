// A trie that responds with a delay, as if it ran in a worker thread (node/threads/trie-thread.ts). It executes each call
// immediately and in order, and delivers the results later in the same order.
import type {
  ExecutedTrie,
  PagePiece,
  SearchResult,
  SearchScope,
  StateTrie,
  TrieRules,
  TrieTop,
  TrieWrites,
} from '../../core/trie/index.ts'
import type { Random } from './random.ts'

interface LateTrieOptions {
  readonly random: Random
  readonly nowMs: () => number
  /** Runs `action` after a delay, unless the process has exited. */
  readonly after: (delayMs: number, action: () => void) => void
}

/** The typical cross-thread latency, and a rare long one, as caused by a large block or a GC pause. */
const usualMs = 1
const slowMs = 60

export class LateTrie implements StateTrie {
  readonly #trie: StateTrie
  readonly #options: LateTrieOptions
  /** When the latest call's result is delivered. */
  #answeredAtMs = 0
  /** The height known to the caller from the results delivered so far. */
  #height: number
  #top: TrieTop

  constructor(trie: StateTrie, options: LateTrieOptions) {
    this.#trie = trie
    this.#options = options
    this.#height = trie.height
    this.#top = trie.top
  }

  get height(): number {
    return this.#height
  }

  get top(): TrieTop {
    return this.#top
  }

  execute(base: number, data: readonly Uint8Array[], rules?: TrieRules): Promise<ExecutedTrie | undefined> {
    return this.#late(this.#trie.execute(base, data, rules))
  }

  async append(executed: ExecutedTrie): Promise<TrieWrites | undefined> {
    const appending = this.#trie.append(executed)
    const { top } = this.#trie
    const writes = await this.#late(appending)
    if (writes === undefined) return undefined
    this.#height = executed.height
    this.#top = top
    return { ...writes, pages: this.#piecesOf(writes.pages) }
  }

  search(key: Uint8Array, height: number, scope: SearchScope): Promise<SearchResult | undefined> {
    return this.#late(this.#trie.search(key, height, scope))
  }

  close(): Promise<void> {
    return this.#trie.close()
  }

  async *#piecesOf(pieces: TrieWrites['pages']): AsyncGenerator<PagePiece, void> {
    for await (const piece of pieces) yield await this.#late(Promise.resolve(piece))
  }

  async #late<T>(answer: Promise<T>): Promise<T> {
    const { random, nowMs, after } = this.#options
    const delayMs = random.within(0, random.chance(0.1) ? slowMs : usualMs)
    this.#answeredAtMs = Math.max(this.#answeredAtMs, nowMs() + delayMs)
    const leftMs = this.#answeredAtMs - nowMs()
    const value = await answer
    return new Promise((resolve) => after(leftMs, () => resolve(value)))
  }
}
