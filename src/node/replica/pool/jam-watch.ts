// Detects a jammed pool (protocol K5). A full pool admits each validator's oldest batch (core/mempool/shares.ts), so that batch
// is final after about one block per validator. But an author can release a batch falsely at some validators (O4). They
// then disagree on its predecessors, and may each wait for the others.
import type { FinalBlock } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import type { BatchId } from '../../../core/types/index.ts'
import type { Clock } from '../ports.ts'

/** Far longer than the oldest batch waits otherwise. Blocks alone can be quicker than fetching a large batch. */
const jammedAfter = { blocks: 16, blocksPerValidator: 4, ms: 20_000 } as const

interface JamWatchOptions {
  readonly core: Pick<CoreState, 'context'>
  readonly mempool: Pick<Mempool, 'oldest'>
  readonly clock: Pick<Clock, 'elapsedMs'>
}

export class JamWatch {
  readonly #options: JamWatchOptions
  /** The pool's oldest batch after the last block. */
  #oldest: BatchId | undefined
  /** The time and the blocks since one included the oldest batch. An expiry is no progress, because an author can plan it. */
  #wait = { sinceMs: 0, blocks: 0 }

  constructor(options: JamWatchOptions) {
    this.#options = options
  }

  /** Call with each final block, once the pool has been updated. Returns true once per jam. Only blocks with this
   *  validator's commitment count, so a validator that is slow or cut off keeps its pool. */
  isJammedAfter({ block, batches }: Pick<FinalBlock, 'block' | 'batches'>): boolean {
    const { core, mempool, clock } = this.#options
    const { voters, leaders } = core.context
    const nowMs = clock.elapsedMs()
    const before = this.#oldest
    this.#oldest = mempool.oldest(1)[0]?.batch.id
    if (before === undefined || this.#oldest === undefined || batches.some(({ id }) => id === before))
      this.#wait = { sinceMs: nowMs, blocks: 0 }
    else if (block.commitments.some(({ validator }) => validator === voters.self)) this.#wait.blocks += 1
    const isJammed =
      this.#wait.blocks >= jammedAfter.blocks + jammedAfter.blocksPerValidator * leaders.length &&
      nowMs - this.#wait.sinceMs >= jammedAfter.ms
    if (isJammed) this.#oldest = undefined
    return isJammed
  }
}
