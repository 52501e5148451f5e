// Whether a waiting reader has a node that would give it the next block. Without one, no news does not mean no blocks.
import { ClientError } from '../transport/errors.ts'
import type { OneNode } from '../transport/options.ts'
import { isReady, reportOf } from '../reading/latest.ts'

/** A frozen node stops counting after this time, long before its request times out. */
const overdueMs = 5_000

export class Contact {
  /** The nodes that responded when last asked, have the reader's blocks, and are ready: neither behind nor cut off. */
  readonly #current = new Set<string>()
  readonly #height: () => number
  readonly #onChange: (hasNode: boolean) => void
  #reported: boolean | undefined

  /** Undefined if nobody listens. */
  static of(height: () => number, onChange: ((hasNode: boolean) => void) | undefined): Contact | undefined {
    return onChange && new Contact(height, onChange)
  }

  /** @param height the reader's last block. */
  constructor(height: () => number, onChange: (hasNode: boolean) => void) {
    this.#height = height
    this.#onChange = onChange
    this.report()
  }

  get hasNode(): boolean {
    return this.#current.size > 0
  }

  /** Passes on a node's page, or that it has none. @param waitMs how long the node may hold the request. */
  async watch<T>(context: OneNode, response: Promise<T | undefined>, waitMs: number): Promise<T | undefined> {
    const lose = () => {
      this.#note(context, false)
      if (!this.hasNode) this.report()
    }
    const timer = setTimeout(lose, waitMs + overdueMs)
    let page: T | undefined
    try {
      page = await response
      if (page === undefined || !this.#current.has(context.node))
        this.#note(context, await this.#isCurrent(context))
    } catch (error) {
      lose()
      throw error
    } finally {
      clearTimeout(timer)
    }
    if (page === undefined || !this.hasNode) this.report()
    return page
  }

  async #isCurrent(context: OneNode): Promise<boolean> {
    try {
      const report = await reportOf(context)
      return report.height >= this.#height() && isReady(report)
    } catch (error) {
      // A proxy may serve only proofs, and a node that has just gone down fails the next request.
      if (error instanceof ClientError) return !context.endpoints.of(context.node).wasNotReady
      throw error
    }
  }

  #note({ node, signal }: OneNode, isCurrent: boolean): void {
    if (signal?.aborted) return
    if (isCurrent) this.#current.add(node)
    else this.#current.delete(node)
  }

  /** Call once the reader has taken a page. Until then, it has only the lag from before the node's return. */
  report(): void {
    const { hasNode } = this
    if (hasNode !== this.#reported) this.#onChange(hasNode)
    this.#reported = hasNode
  }
}
