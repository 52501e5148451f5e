// The trie's page log on a simulated disk. A power loss can drop any subset of the unsynced pages, because the OS
// writes back a file's blocks in any order.
import type { PageLog, PageRange } from '../../state/storage/index.ts'
import { nextPageId, pagesOf, type StoredPage } from '../../core/trie/index.ts'
import type { Random } from './random.ts'

/** A snapshot of the log. */
export type PageImage = ReadonlyMap<number, Uint8Array>

export class SimulatedPages {
  readonly #random: Random
  /** Ascending. */
  #pages = new Map<number, Uint8Array>()
  #unsynced: number[] = []
  /** The id of the next page; undefined if any id is valid. */
  #next: number | undefined

  constructor(random: Random) {
    this.#random = random
  }

  /** Opens the log for a new process.
   *  @param assertUsable throws if the process has exited or the disk is damaged.
   *  @param assertWritable also throws if the disk is full. */
  open(assertUsable: () => void, assertWritable: () => void): PageLog {
    return {
      get: (id) => {
        assertUsable()
        return this.#pages.get(id)
      },
      from: (id) => {
        assertUsable()
        const bytes = this.#pages.get(id)
        return bytes === undefined ? [] : [{ id, bytes }]
      },
      append: async (piece) => {
        assertWritable()
        for (const page of pagesOf(piece)) this.#add(page)
      },
      sync: async () => {
        assertWritable()
        this.#unsynced = []
      },
      release: async (first) => {
        assertUsable()
        for (const id of this.#pages.keys()) if (id < first) this.#pages.delete(id)
      },
      cut: async (range) => {
        assertUsable()
        this.#cut(range)
        return true
      },
    }
  }

  losePower(): void {
    for (const id of this.#unsynced) if (this.#random.chance(0.5)) this.#pages.delete(id)
    this.#unsynced = []
  }

  image(): PageImage {
    return new Map(this.#pages)
  }

  restore(image: PageImage): void {
    this.#pages = new Map(image)
    this.#unsynced = []
  }

  #add({ id, bytes }: StoredPage): void {
    if (id !== (this.#next ?? id)) throw new RangeError(`page ${id} is not the next one`)
    this.#pages.set(id, new Uint8Array(bytes))
    this.#unsynced.push(id)
    this.#next = nextPageId({ id, bytes })
  }

  /** Synced pages are never lost here, so a page missing from the range means that the node referenced it before it was
   *  durable. */
  #cut({ first, next }: PageRange): void {
    let end = first
    for (const [id, bytes] of this.#pages) {
      if (id >= next || first === next) this.#pages.delete(id)
      else if (id === end) end = nextPageId({ id, bytes })
    }
    this.#next = this.#pages.size === 0 ? undefined : next
    if (end !== next) throw new RangeError(`a checkpoint references page ${end}, which was not durable yet`)
  }
}
