// The lowest block that can contain a message which is first sent now (protocol CL8). Only nodes' reports move it. A stale value
// is safe, but a node that has pruned that block refuses to take the message a second time.
import type { NodeStatus } from '../json/replies.ts'

/** Far less than the two eras that every node keeps. */
const freshMs = 10_000

export class Since {
  /** 0 until a node has reported one. */
  height = 0
  #hasEras = true
  #learnedAtMs = -Infinity

  get isStale(): boolean {
    return this.#hasEras && performance.now() - this.#learnedAtMs > freshMs
  }

  /** @param height that of a block which the chain had not reached before the node's response, if it names one. */
  note(height = 0): void {
    if (Number.isSafeInteger(height) && height >= 1) this.height = height
    this.#learnedAtMs = performance.now()
  }

  noteStatus({ finalHeight = Number.NaN, isReady, eraBlocks }: Partial<NodeStatus>): void {
    this.note(isReady === false ? Math.max(this.height, finalHeight + 1) : finalHeight + 1)
    if (isReady !== false) this.#hasEras = eraBlocks !== 0
  }
}
