// How far a consumer is behind its nodes (protocol N5). A node cannot always tell that it is behind, so its word alone does
// not show that the consumer has caught up.
import { Cancelled } from '../transport/errors.ts'
import type { CallContext } from '../transport/options.ts'
import { survey } from '../reading/latest.ts'
import { type ReaderAnchor, provenReports } from './heights.ts'

export class Lag {
  readonly #context: CallContext
  readonly #to: number
  /** The highest block that any node could prove when all were asked; undefined until they have been. */
  #latest: number | undefined
  #last: number | undefined

  /** @param range.latest the latest block, if the consumer has already asked for it. */
  constructor(context: CallContext, range: { readonly to: number; readonly latest: number | undefined }) {
    this.#context = context
    this.#to = range.to
    this.#latest = range.latest
  }

  /** The lag after a page. @param reported by the node that served it. */
  async afterPage(end: ReaderAnchor, reported: number | undefined): Promise<number | undefined> {
    const { height } = end.block
    if (reported === 0 && height < this.#to && this.#context.nodes.length > 1)
      this.#latest ??= await this.#highestAbove(end)
    this.#last = reported === undefined ? undefined : Math.max(reported, (this.#latest ?? 0) - height)
    return this.#last
  }

  /** The lag when no node has the block after `height`; undefined if it is still that of the last page. */
  withoutPage(height: number): number | undefined {
    this.#latest ??= 0
    // Nodes that are catching up know of later blocks. The lowest claim counts, so one faulty node cannot raise it.
    const { nodes, endpoints } = this.#context
    const claims = nodes.flatMap((node) => endpoints.of(node).awaitedHeight ?? [])
    const lag = Math.max(height, this.#latest, claims.length === 0 ? 0 : Math.min(...claims)) - height
    return lag === this.#last ? undefined : lag
  }

  /** Only a proven height counts, or one faulty node could keep the consumer from ever catching up. */
  async #highestAbove(end: ReaderAnchor): Promise<number> {
    try {
      const claims = (await survey(this.#context)).answers.filter(({ height }) => height > end.block.height)
      const { answers } = await provenReports(this.#context, end, claims)
      return Math.max(0, ...answers.map(({ height }) => height))
    } catch (error) {
      if (error instanceof Cancelled) return 0
      throw error
    }
  }
}
