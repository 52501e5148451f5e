// Notifies the consensus core whenever the pool becomes empty or non-empty (protocol K3).
import type { Mempool } from '../../mempool/index.ts'
import type { Inputs } from '../ports.ts'

export class PoolWork {
  readonly #mempool: Pick<Mempool, 'held'>
  readonly #inputs: Inputs
  #hasWork = false

  constructor({ mempool, inputs }: { readonly mempool: Pick<Mempool, 'held'>; readonly inputs: Inputs }) {
    this.#mempool = mempool
    this.#inputs = inputs
  }

  /** Call when the pool may have changed. */
  notify(): void {
    const hasWork = this.#mempool.held().size > 0
    if (hasWork === this.#hasWork) return
    this.#hasWork = hasWork
    this.#inputs.add({ kind: 'pool', hasWork })
  }
}
