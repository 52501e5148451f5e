// Reads the sequence from the nodes during a run: every block once, from the first node that has it.
import { AssertionError } from 'node:assert'
import { blocksOf } from '../support/chains.ts'
import type { TestbedNode } from './testbed.ts'

export class Finals {
  readonly #nodes: readonly TestbedNode[]
  readonly #ids = new Set<string>()
  readonly #blockIds: string[] = []
  readonly #problems: string[] = []

  constructor(nodes: readonly TestbedNode[]) {
    this.#nodes = nodes
  }

  get height(): number {
    return this.#blockIds.length
  }

  get problems(): readonly string[] {
    return this.#problems
  }

  has(id: string): boolean {
    return this.#ids.has(id)
  }

  /** Reads new blocks from every node that answers. */
  async update(): Promise<void> {
    for (const node of this.#nodes) {
      if (!node.isRunning) continue
      // Also reads the last known block again, which would reveal a node on another chain.
      const blocks = await blocksOf(node, Math.max(1, this.height)).catch((error) => {
        if (error instanceof AssertionError) this.#problems.push(`${node.name}: ${error.message}`)
        return []
      })
      for (const { height, id, messages } of blocks) {
        const known = this.#blockIds[height - 1]
        if (known !== undefined) {
          if (known !== id)
            this.#problems.push(`two final blocks of height ${height}: ${known}, ${id} at ${node.name}`)
          continue
        }
        if (height !== this.height + 1) break
        this.#blockIds.push(id)
        for (const message of messages) {
          if (this.#ids.has(message.id))
            this.#problems.push(`message ${message.id} is final twice, again in block ${height}`)
          this.#ids.add(message.id)
        }
      }
    }
  }
}
