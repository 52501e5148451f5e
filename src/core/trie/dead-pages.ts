// Tracks which pages in the log are dead, i.e. no longer used by the trie. Uses a bitmap, because a large trie has
// millions of pages. Only an optimization for log compaction; the set is empty after a restart.

/** At most one page starts within this many bytes of the log, because a page has at least two entries. */
const GRANULE_BYTES = 128
const CHUNK_GRANULES = 64 * 1024

export class DeadPages {
  /** Keyed by log offset; each chunk covers 8 MiB of the log. */
  readonly #chunks = new Map<number, Uint8Array>()

  add(id: number): void {
    const granule = Math.floor(id / GRANULE_BYTES)
    const at = Math.floor(granule / CHUNK_GRANULES)
    const chunk = this.#chunks.get(at) ?? new Uint8Array(CHUNK_GRANULES / 8)
    this.#chunks.set(at, chunk)
    const bit = granule % CHUNK_GRANULES
    chunk[bit >> 3] = (chunk[bit >> 3] ?? 0) | (1 << (bit & 7))
  }

  has(id: number): boolean {
    const granule = Math.floor(id / GRANULE_BYTES)
    const bit = granule % CHUNK_GRANULES
    const bits = this.#chunks.get(Math.floor(granule / CHUNK_GRANULES))?.[bit >> 3] ?? 0
    return (bits & (1 << (bit & 7))) !== 0
  }

  /** Drops the bits for pages before `id`, which have been deleted from the log. */
  pruneBefore(id: number): void {
    const first = Math.floor(id / (GRANULE_BYTES * CHUNK_GRANULES))
    for (const at of this.#chunks.keys()) if (at < first) this.#chunks.delete(at)
  }
}
