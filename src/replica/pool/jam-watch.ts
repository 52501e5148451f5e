// Detects a jammed pool (protocol K5). A full pool admits each validator's oldest batch (mempool/shares.ts), so that batch
// is final after about one block per validator. But an author can release a batch falsely at some validators (O4). They
// then disagree on its predecessors, and may each wait for the others.
import type { CoreState } from '../../consensus/index.ts'
import { oldestEntryOf } from '../../sequencing/index.ts'
import type { BatchId, Block } from '../../types/index.ts'
import type { Clock } from '../ports.ts'

/** Far longer than the oldest batch waits otherwise. Blocks alone can be quicker than fetching a large batch. */
const jammedAfter = { blocks: 16, blocksPerValidator: 4, ms: 20_000 } as const

interface JamWatchOptions {
  readonly core: Pick<CoreState, 'context'>
  readonly clock: Pick<Clock, 'elapsedMs'>
}

export class JamWatch {
  readonly #options: JamWatchOptions
  /** This validator's oldest batch, and the number of blocks whose commitments say so. */
  #oldest: { readonly id: BatchId; readonly sinceMs: number; blocks: number } | undefined

  constructor(options: JamWatchOptions) {
    this.#options = options
  }

  /** Call with each final block. Returns true once per jam. Only blocks with this validator's commitment count, so a
   *  validator that is slow or cut off keeps its pool. */
  isJammedAfter({ commitments }: Pick<Block, 'commitments'>): boolean {
    const { voters, leaders } = this.#options.core.context
    const own = commitments.find(({ validator }) => validator === voters.self)
    const id = own && oldestEntryOf(own)?.batchId
    if (id === undefined) return false
    const nowMs = this.#options.clock.elapsedMs()
    if (this.#oldest?.id !== id) this.#oldest = { id, sinceMs: nowMs, blocks: 0 }
    this.#oldest.blocks += 1
    const isJammed =
      this.#oldest.blocks >= jammedAfter.blocks + jammedAfter.blocksPerValidator * leaders.length &&
      nowMs - this.#oldest.sinceMs >= jammedAfter.ms
    if (isJammed) this.#oldest = undefined
    return isJammed
  }
}
