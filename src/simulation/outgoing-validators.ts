// Shuts down validators that have left the set permanently, as soon as their nodes report that it is safe. The network
// must continue without them, and finalize every message that they accepted.
import type { SimulatedNode } from './node.ts'

interface OutgoingValidatorsOptions {
  /** Excludes twins. */
  readonly nodes: readonly SimulatedNode[]
  /** Whether the node is in a current or future validator set. */
  readonly isWanted: (node: SimulatedNode) => boolean
  /** Shuts a node down permanently. */
  readonly shutDown: (node: SimulatedNode) => void
}

export class OutgoingValidators {
  readonly #options: OutgoingValidatorsOptions

  constructor(options: OutgoingValidatorsOptions) {
    this.#options = options
  }

  /** Call every 100 ms. */
  onTick(): void {
    const { nodes, isWanted, shutDown } = this.#options
    for (const node of nodes)
      if (!node.isByzantine && node.replica?.leaving?.mayStop === true && !isWanted(node)) shutDown(node)
  }
}
