// Simulates operators resolving a fork in the synchronous model (protocol X1, X3). Once all their nodes report it,
// they choose a branch, as with `diseq fork --follow`. Until then the canonical chain is unknown, so final blocks are
// held back from the checks.
import type { BlockId, Height } from '../../core/types/index.ts'
import type { SimulatedNode } from '../node.ts'

interface ForkChoiceOptions {
  /** Honest nodes that are not permanently down. */
  readonly nodes: () => readonly SimulatedNode[]
  /** Moves a stopped node's database aside. */
  readonly moveAside: (node: SimulatedNode) => void
  readonly trace: (text: string) => void
}

interface HeldBlock {
  readonly node: SimulatedNode
  readonly height: Height
  readonly id: BlockId
  readonly check: () => void
}

export class ForkChoice {
  readonly #options: ForkChoiceOptions
  /** Undefined once the operators have chosen. */
  #held: HeldBlock[] | undefined = []

  constructor(options: ForkChoiceOptions) {
    this.#options = options
  }

  /** Describes what the operators are still waiting for; undefined once they are done. */
  get awaited(): string | undefined {
    return this.#held && 'not all nodes report the fork'
  }

  /** Checks a final block as soon as its node is known to be on the chosen branch. */
  onFinal(block: HeldBlock): void {
    if (this.#held === undefined) block.check()
    else this.#held.push(block)
  }

  /** Call every 100 ms once the network has healed. */
  onTick(): void {
    const { moveAside, trace } = this.#options
    const [nodes, held] = [this.#options.nodes(), this.#held]
    if (held === undefined || nodes.some(({ history }) => history.forks.length === 0)) return
    const [ahead] = nodes.toSorted((a, b) => finalizedTo(b) - finalizedTo(a))
    const blockOf = (node: SimulatedNode | undefined, height: Height) =>
      held.find((each) => each.node === node && each.height === height)?.id
    this.#held = undefined
    const left = nodes.filter((node) =>
      held.some((each) => each.node === node && each.id !== blockOf(ahead, each.height)),
    )
    trace(`operators choose the branch of node ${ahead?.number}`)
    for (const { node, check } of held) if (!left.includes(node)) check()
    for (const node of nodes) {
      node.crash({ losesPower: false })
      if (left.includes(node)) moveAside(node)
      node.history.forks = node.history.forks.map((fork) => {
        const followed = blockOf(ahead, fork.height)
        return followed === undefined ? fork : { ...fork, followed }
      })
      node.start()
    }
  }
}

/** The highest height at which a node's validator has voted to finalize, which `diseq fork` prints. */
function finalizedTo({ signing }: SimulatedNode): Height {
  const votes = signing?.entries().filter(({ subject }) => subject.kind === 'finalize') ?? []
  return Math.max(0, ...votes.map(({ subject }) => subject.height))
}
