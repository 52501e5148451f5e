// Notifies the consensus core whenever the pool becomes empty or non-empty (protocol K3). During a rest between
// blocks, the pool counts as empty.
import type { Mempool } from '../../../core/mempool/index.ts'
import type { Inputs } from '../ports.ts'
import type { BlockRest } from './block-rest.ts'

interface PoolWorkOptions {
  readonly mempool: Pick<Mempool, 'held'>
  readonly inputs: Inputs
  readonly rest?: Pick<BlockRest, 'isResting' | 'onPoolChange'> | undefined
}

export class PoolWork {
  readonly #options: PoolWorkOptions
  #hasWork = false

  constructor(options: PoolWorkOptions) {
    this.#options = options
  }

  /** Call when the pool or the rest may have changed. */
  notify(): void {
    const { mempool, inputs, rest } = this.#options
    rest?.onPoolChange()
    const hasWork = mempool.held().size > 0 && rest?.isResting !== true
    if (hasWork === this.#hasWork) return
    this.#hasWork = hasWork
    inputs.add({ kind: 'pool', hasWork })
  }
}
