// The line: pending batches that commitments attached to the last 64 final blocks listed (protocol §3.1). Half of a
// pool commitment is reserved for it, so validators with long pools list the same batches and blocks fill. The other
// half is for the rest of the pool, so a liar that fills the line shuts nobody out. Validators choose freely what they
// list, and nobody checks it, so the line has no effect on a block's validity.
import type { BatchId, Height, PoolCommitment, ValidatorIndex } from '../types/index.ts'

/** Final blocks whose attached commitments make the line. */
export const lineWindowBlocks = 64

/** A batch listed within the window, shared by all its places. */
interface Listing {
  readonly batchId: BatchId
  /** Number of its places in the window's lists. */
  places: number
  isInChain: boolean
}

interface ListedBlock {
  readonly height: Height
  /** Batches of each attached commitment, ascending by batch id. */
  readonly lists: Map<ValidatorIndex, Listing[]>
}

/** The line's state. A restart rebuilds it by appending the last 64 blocks. Bound: n commitments of K entries a block,
 *  with n·K ≤ 26,214 by the protocol's limits, make at most 1.7 million places of 8 bytes and as many listings. Batches
 *  leave with the block that includes them, so without liars the line is no larger than the validators' pools. */
export class Line {
  readonly #listings = new Map<BatchId, Listing>()
  /** Ascending by height, at most `lineWindowBlocks`. */
  readonly #blocks: ListedBlock[] = []

  /** Adds the next final block and drops the blocks that leave the window.
   *  @param batchIds the block's batches, which no longer wait.
   *  @throws RangeError if a height is missing. */
  appendBlock({
    height,
    commitments,
    batchIds,
  }: {
    readonly height: Height
    readonly commitments: readonly PoolCommitment[]
    readonly batchIds: readonly BatchId[]
  }): void {
    const last = this.#blocks.at(-1)
    if (last !== undefined && height !== last.height + 1)
      throw new RangeError(`block ${height} does not follow block ${last.height}`)
    const lists = new Map<ValidatorIndex, Listing[]>()
    for (const { validator, entries } of commitments) {
      lists.set(
        validator,
        entries.map(({ batchId }) => this.#addPlace(batchId)),
      )
    }
    this.#blocks.push({ height, lists })
    for (const batchId of batchIds) this.#markInChain(batchId)
    while (this.#blocks.length > lineWindowBlocks) this.#dropOldest()
  }

  /** Whether a commitment of the window lists the batch, and no block of it holds it. */
  has(batchId: BatchId): boolean {
    const listing = this.#listings.get(batchId)
    return listing !== undefined && !listing.isInChain
  }

  /** Batches of the line in its order, each once: one of each lister in turn, and each lister's by the height at which
   *  it first listed them, then by batch id. Turns go by validator index and start, height by height, at the next
   *  lister. Otherwise liars with low indices could take every place for ever if half of K is less than the number of
   *  listers. Stop reading when the line changes.
   *  @param held the batches to look for; others in the line are skipped. Each costs one look-up, because the window
   *  may list a hundred times as many that nobody has. */
  heldInTurn(held: Iterable<BatchId>): Generator<BatchId, void> {
    const wanted = new Set<Listing>()
    for (const batchId of held) {
      const listing = this.#listings.get(batchId)
      if (listing !== undefined && !listing.isInChain) wanted.add(listing)
    }
    return this.#takeInTurn(wanted)
  }

  /** As `heldInTurn`, for all pending batches of the line that `isWanted` accepts. */
  inTurn(isWanted: (batchId: BatchId) => boolean): Generator<BatchId, void> {
    return this.heldInTurn([...this.#listings.keys()].filter(isWanted))
  }

  /** Removes each batch from `wanted` when it is taken. */
  *#takeInTurn(wanted: Set<Listing>): Generator<BatchId, void> {
    // Mostly nothing waits in line, and finding the listers would take a look at every block.
    if (wanted.size === 0) return
    let queues = this.#listersInTurn().map((lister) => this.#listingsOf(lister))
    while (wanted.size > 0 && queues.length > 0) {
      const unfinished: typeof queues = []
      for (const queue of queues) {
        const listing = nextWanted(queue, wanted)
        if (listing === undefined) continue
        wanted.delete(listing)
        unfinished.push(queue)
        yield listing.batchId
      }
      queues = unfinished
    }
  }

  /** Listers of the window by index, beginning with the one whose turn is first. */
  #listersInTurn(): ValidatorIndex[] {
    const listers = [...new Set(this.#blocks.flatMap(({ lists }) => [...lists.keys()]))].sort((a, b) => a - b)
    const first = (this.#blocks.at(-1)?.height ?? 0) % Math.max(1, listers.length)
    return [...listers.slice(first), ...listers.slice(0, first)]
  }

  /** A lister's listings from the oldest block on. A batch listed at several heights comes up again, but it is taken or
   *  unwanted by then. */
  *#listingsOf(lister: ValidatorIndex): Generator<Listing, void> {
    for (const { lists } of this.#blocks) {
      const list = lists.get(lister)
      if (list === undefined) continue
      const waiting = this.#withoutInChain(list)
      lists.set(lister, waiting)
      yield* waiting
    }
  }

  /** The list without batches that the chain has by now. The shorter list is stored, so that they are skipped only
   *  once. */
  #withoutInChain(list: Listing[]): Listing[] {
    if (!list.some((listing) => listing.isInChain)) return list
    return list.filter((listing) => {
      if (listing.isInChain) this.#removePlace(listing)
      return !listing.isInChain
    })
  }

  #addPlace(batchId: BatchId): Listing {
    const listing = this.#listings.get(batchId) ?? { batchId, places: 0, isInChain: false }
    if (listing.places === 0) this.#listings.set(batchId, listing)
    listing.places += 1
    return listing
  }

  #removePlace(listing: Listing): void {
    listing.places -= 1
    if (listing.places === 0) this.#listings.delete(listing.batchId)
  }

  #markInChain(batchId: BatchId): void {
    const listing = this.#listings.get(batchId)
    if (listing !== undefined) listing.isInChain = true
  }

  #dropOldest(): void {
    const oldest = this.#blocks.shift()
    for (const list of oldest?.lists.values() ?? []) {
      for (const listing of list) this.#removePlace(listing)
    }
  }
}

function nextWanted(queue: Generator<Listing, void>, wanted: ReadonlySet<Listing>): Listing | undefined {
  for (let next = queue.next(); !next.done; next = queue.next()) {
    if (wanted.has(next.value)) return next.value
  }
  return undefined
}
