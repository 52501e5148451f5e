// Validators that leave for good: their operators switch them off as soon as the node says that it may stop. The network has
// to go on without them, with every message that they answered for.
import type { SimulatedNode } from './node.ts'

interface LeaversOptions {
  /** Without twins. */
  readonly nodes: readonly SimulatedNode[]
  /** Whether a set that operators still want has the node. */
  readonly isWanted: (node: SimulatedNode) => boolean
  /** Switches a node off for good. */
  readonly switchOff: (node: SimulatedNode) => void
}

export class Leavers {
  readonly #options: LeaversOptions

  constructor(options: LeaversOptions) {
    this.#options = options
  }

  /** Call every 100 ms. */
  onTick(): void {
    const { nodes, isWanted, switchOff } = this.#options
    for (const node of nodes)
      if (!node.isByzantine && node.replica?.leaving?.mayStop === true && !isWanted(node)) switchOff(node)
  }
}
