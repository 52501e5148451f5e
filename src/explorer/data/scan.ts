// Reads the chain backwards, because nodes have no index by content. The result is unverified: the view that it leads to
// verifies it.
import { type BlockReply, fromBase64 } from '../../client/index.ts'
import type { MessageJson } from '../../core/types/index.ts'
import type { Route } from '../logic/routes.ts'
import { getJson, NodeError } from './api.ts'
import { finalHeight, firstHeight } from './feed.ts'

export type ScannedMessage = BlockReply['messages'][number]

/** What a scan looks for. */
export interface Wanted {
  readonly isMessage: (message: ScannedMessage, height: number) => boolean | Promise<boolean>
  readonly isBlock?: (id: string) => boolean
}

interface BlockPage {
  readonly blocks: readonly (Omit<BlockReply, 'messages'> & {
    readonly messages: readonly MessageJson<ScannedMessage>[]
  })[]
}

/** One call of `advance` ends soon after it has read this much. */
const stepBytes = 4_000_000
const pageBlocks = 100
/** What a block and a message add to a response, besides their data. */
const [blockBytes, messageBytes] = [2_000, 150]

export class Scan {
  /** The lowest height that has been read. */
  #from: number
  #bytesLeft = 0
  readonly #wanted: Wanted

  /** @param knownHeight a final block that the feed may not have reached. */
  constructor(wanted: Wanted, knownHeight = 0) {
    this.#from = Math.max(finalHeight.peek(), knownHeight) + 1
    this.#wanted = wanted
  }

  /** The newest block that has not been read; undefined if the node stores no more. */
  get next(): number | undefined {
    return this.#from > firstHeight.peek() ? this.#from - 1 : undefined
  }

  /** Reads some more blocks, and returns a match. @throws NodeError */
  async advance(): Promise<Route | undefined> {
    this.#bytesLeft = stepBytes
    // Nodes list blocks only upwards, and a block can take megabytes, so the ranges start small.
    for (
      let count = 1;
      this.next !== undefined && this.#bytesLeft > 0;
      count = Math.min(2 * count, pageBlocks)
    ) {
      const found = await this.#readDownTo(Math.max(firstHeight.peek(), this.#from - count))
      if (found !== undefined) return found
    }
    return undefined
  }

  /** If the step ends within the range, the next one reads it again. */
  async #readDownTo(from: number): Promise<Route | undefined> {
    let found: Route | undefined
    let next = from
    while (next < this.#from && this.#bytesLeft > 0) {
      const { blocks = [] } =
        (await getJson<BlockPage>(`/v1/blocks?from=${next}&limit=${this.#from - next}`)) ?? {}
      if (blocks.length === 0) throw new NodeError(`The node does not return block ${next}.`)
      for (const block of blocks) found = (await this.#matchIn(block)) ?? found
      next += blocks.length
    }
    if (next >= this.#from) this.#from = from
    return found
  }

  async #matchIn({ id, height, messages }: BlockPage['blocks'][number]): Promise<Route | undefined> {
    this.#bytesLeft -= messages.reduce((sum, { data }) => sum + messageBytes + data.length, blockBytes)
    if (this.#wanted.isBlock?.(id)) return { view: 'block', height }
    for (const each of messages.toReversed())
      if (await this.#wanted.isMessage({ ...each, data: fromBase64(each.data) }, height))
        return { view: 'message', id: each.id }
    return undefined
  }
}
