// Repairs the stored tries of a running node. A damaged closed trie is rebuilt from its own blocks, while the searches
// that need it wait and everything else goes on. Any other damage to a forest is repaired from memory.
import { setTimeout as pause } from 'node:timers/promises'
import type { ChainStore } from '../../../state/storage/index.ts'
import {
  type ExecutedTrie,
  type RepairableTrie,
  type StateTrie,
  TrieError,
  type TrieTop,
  type TrieWrites,
} from '../../../core/trie/index.ts'
import { type Scan, wholeScan } from '../../../util/progress.ts'

type Store = Pick<ChainStore, 'tip' | 'repairs' | 'readMessages' | 'saveTrie'>

export class RepairingTrie implements StateTrie {
  readonly #trie: RepairableTrie
  readonly #store: Store
  readonly #onLost: (error: unknown) => void
  /** Height of the last block whose append has begun. */
  #appended: number
  /** Appends wait for this. */
  #rewriting: Promise<unknown> | undefined
  #repairCount = 0
  #isClosed = false

  /** @param onLost called for damage that only rebuilding all pages repairs, with the node stopped, and for a
   *  rewrite that failed halfway. */
  constructor(trie: RepairableTrie, store: Store, onLost: (error: unknown) => void) {
    this.#trie = trie
    this.#store = store
    this.#onLost = onLost
    this.#appended = trie.height
  }

  get height(): number {
    return this.#trie.height
  }

  get top(): TrieTop {
    return this.#trie.top
  }

  execute(...block: Parameters<StateTrie['execute']>): ReturnType<StateTrie['execute']> {
    return this.#trie.execute(...block)
  }

  async append(executed: ExecutedTrie): Promise<TrieWrites | undefined> {
    while (this.#rewriting !== undefined) await this.#rewriting
    this.#appended = executed.height
    const writes = await this.#trie.append(executed)
    this.#appended = this.#trie.height
    return writes
  }

  async search(...query: Parameters<StateTrie['search']>): ReturnType<StateTrie['search']> {
    const repaired = new Set<string>()
    for (;;) {
      const repairCount = this.#repairCount
      try {
        return await this.#trie.search(...query)
      } catch (error) {
        if (!(error instanceof TrieError)) throw error
        // The search may have read pages that were being replaced.
        if (repairCount !== this.#repairCount) continue
        if (repaired.has(partOf(error)) || !(await this.#repair(error))) throw error
        repaired.add(partOf(error))
      }
    }
  }

  /** Reads every page, and repairs the damaged parts. Yields between steps. */
  async *scrub(scan: Scan = wholeScan): AsyncGenerator<void, void> {
    for (;;) {
      const repairCount = this.#repairCount
      const step =
        this.#isSaved && this.#rewriting === undefined ? await this.#trie.scrub(scan.from) : await pause(1)
      if (step === 'done') return
      if (typeof step === 'number') scan.onStep(step, step, this.height)
      else if (step !== undefined && repairCount === this.#repairCount)
        await this.#repair(new TrieError(step))
      yield
    }
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#trie.close()
  }

  /** Whether the last append's writes are in the store. */
  get #isSaved(): boolean {
    return this.#store.tip.height >= this.#appended
  }

  #repair(error: TrieError): Promise<boolean> {
    const { failure, message } = error
    return this.#store.repairs.run({ kind: 'trie', part: partOf(error), reason: message }, async () => {
      const isRebuilt = failure.code !== 'bad-trie' || (await this.#rebuild(failure))
      if (isRebuilt && (await this.#rewrite())) return true
      this.#onLost(error)
      return false
    })
  }

  async #rebuild({ first, last }: { readonly first: number; readonly last: number }): Promise<boolean> {
    for (let height = first; height <= last; height += 1) {
      // If the block was pruned, its era is over and the trie is gone.
      const data = ((await this.#store.readMessages(height)) ?? []).map(({ message }) => message.data)
      if (!(await this.#trie.rebuild(height, data))) return false
      await this.#store.repairs.pause()
    }
    return true
  }

  /** Pages must reach the log in the order of their numbers, so this runs between two blocks. */
  #rewrite(): Promise<boolean> {
    const rewrite = async () => {
      while (!this.#isSaved && !this.#isClosed) await pause(1)
      const writes = await this.#trie.rewrite()
      if (writes !== undefined) await this.#store.saveTrie(writes)
      return writes !== undefined
    }
    const rewriting = rewrite().finally(() => {
      this.#rewriting = undefined
      this.#repairCount += 1
    })
    this.#rewriting = rewriting.catch(this.#onLost)
    return rewriting
  }
}

function partOf({ failure }: TrieError): string {
  return failure.code === 'bad-trie'
    ? `the trie of blocks ${failure.first} to ${failure.last}`
    : 'the open trie'
}
