// A node whose chain grows during a test, and that tells waiting requests of each block.
import type { BlockView, FinalBlockEvent } from '../../../src/node/api/index.ts'
import { messagesOf } from '../../../src/state/storage/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { ChainNode } from '../chain-node.ts'

export class LiveNode extends ChainNode {
  readonly listeners = new Set<(event: FinalBlockEvent) => void>()

  override onFinalBlock(listener: (event: FinalBlockEvent) => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  /** The number of requests that wait for a block. The server has three listeners of its own. */
  get heldCount(): number {
    return Math.max(0, this.listeners.size - 3)
  }

  override async makeBlock(messages: readonly Message[] = []): Promise<void> {
    await super.makeBlock(messages)
    await this.announce()
  }

  /** Reports the latest block, which another node of the same chain may have made. */
  async announce(): Promise<void> {
    const height = this.tipHeight()
    const messageIds = (await this.chain.builder.store.readMessages(height))?.map(({ id }) => id) ?? []
    for (const listener of this.listeners) listener({ height, messageIds, dropped: [] })
  }

  override async block(height: number): Promise<BlockView | undefined> {
    const final = await this.chain.builder.store.readFinal(height)
    return final && { kind: 'final', ...final, messages: messagesOf(final) }
  }
}
