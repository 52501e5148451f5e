// Times the heap samples of a node that faults may restart: one after its process has warmed up, and one at the end.
import { heightOf } from '../support/chains.ts'
import { waitFor } from '../support/wait.ts'
import { type HeapSample, judgedBlocksMin, judgeHeap, sampleHeap, warmUpBlocks } from './live-heap.ts'
import type { TestbedNode } from './testbed.ts'
import type { Verdict } from './verdict.ts'

export class HeapWatch {
  readonly #node: TestbedNode
  /** The height at which the current process was first seen. */
  #start: { readonly pid: number | undefined; readonly height: number } | undefined
  #height = 0
  #first: HeapSample | undefined

  constructor(node: TestbedNode) {
    this.#node = node
  }

  /** Call with the chain's height whenever the node has caught up. */
  observe(height: number): void {
    const { pid } = this.#node
    if (this.#start?.pid !== pid) this.#start = { pid, height }
    this.#height = height
  }

  get isFirstSampleDue(): boolean {
    return this.#first === undefined && this.#height - (this.#start?.height ?? this.#height) >= warmUpBlocks
  }

  async takeFirstSample(): Promise<void> {
    this.#first = await sampleHeap(this.#node)
  }

  /** Resolves when the chain has grown enough since the first sample, if there is one. That is twice the minimum, because
   *  faults make the heap vary by some hundred kilobytes. */
  async awaitEnoughBlocks(): Promise<void> {
    const needed = this.#first === undefined ? 0 : this.#first.height + 2 * judgedBlocksMin
    let [before, height] = [0, 0]
    const isReached = async () => {
      before = height
      height = await heightOf(this.#node)
      return height >= needed
    }
    await waitFor(`block ${needed} is final`, isReached, { hasProgressed: () => height > before })
  }

  async verdict(): Promise<Verdict> {
    const { result, text } = judgeHeap(this.#first ? [this.#first, await sampleHeap(this.#node)] : [])
    return { result, text: `${this.#node.name}: ${text}` }
  }
}
