// Checks bounded memory (invariant 8), as far as it is observable: a node's state for the current height stays
// bounded.
import type { ChainReplica } from '../../node/replica/index.ts'
import type { CheckContext } from './context.ts'

/** The bounds in core/consensus/state.ts, deliberately duplicated so that a change there is noticed. */
const viewsAhead = 8
const viewsBehind = 64
const nextHeightInputsPerValidator = 32

export class BoundsCheck {
  readonly #context: CheckContext
  #checkedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  onPoll(
    node: number,
    replica: ChainReplica,
    limits: { poolMaxBatches: number; poolMaxBytes: number },
  ): void {
    const { core, mempool } = replica
    const validators = this.#context.sets.keysAt(Number.MAX_SAFE_INTEGER).length
    this.#checkedCount += 1
    const withTallies = [...core.views.values()].filter(
      ({ notarizes, nullifies, finalizes }) => notarizes.size + nullifies.size + finalizes.size > 0,
    )
    this.#ensure(node, 'views with votes', withTallies.length, viewsAhead + viewsBehind + 2)
    this.#ensure(node, 'blocks', core.blocks.size, 2 * (viewsAhead + viewsBehind) + 4)
    this.#ensure(node, 'commitments', core.commitments.size, validators)
    for (const kept of core.next.values())
      this.#ensure(node, 'inputs of the next height', kept.length, nextHeightInputsPerValidator)
    this.#ensure(node, 'senders of the next height', core.next.size, validators + 1)
    this.#ensure(node, 'pool batches', mempool.held().size, 4 * limits.poolMaxBatches)
  }

  #ensure(node: number, what: string, count: number, max: number): void {
    if (count > max)
      this.#context.report('bounds', `node ${node} holds ${count} ${what}; the limit is ${max}`)
  }
}
