// A node that answers every read from a real chain and namespace index.
import type { BlockView, MessageState } from '../../../src/node/api/index.ts'
import { setOfGenesis } from '../../../src/core/codec/index.ts'
import { namespacePorts } from '../../../src/node/process/api/namespace-view.ts'
import { messagesOf, NamespaceIndex } from '../../../src/state/storage/index.ts'
import type { BlockId, MessageId } from '../../../src/core/types/index.ts'
import { ChainNode } from '../chain-node.ts'
import { MemoryStore } from '../memory-store.ts'
import type { ProvenChain } from '../proven-chain.ts'
import { settle } from './indexed-node.ts'

export class ReadingNode extends ChainNode {
  /** Replaces the height in its status. */
  reportedHeight: number | undefined
  readonly pendingIds = new Set<string>()

  /** The chain must be complete, and have one validator set. */
  static async of(chain: ProvenChain): Promise<ReadingNode> {
    const { store } = chain.builder
    const index = new NamespaceIndex(new MemoryStore(), store)
    await settle(index)
    const node = new ReadingNode(chain)
    return Object.assign(node, namespacePorts({ store, index, tipHeight: () => node.tipHeight() }))
  }

  override firstHeight(): number {
    return this.chain.builder.store.firstHeight
  }

  override status() {
    const { height, blockId: finalBlockId, time: finalBlockTime } = this.chain.builder.state
    const range = { firstHeight: this.firstHeight(), finalHeight: this.reportedHeight ?? height }
    return { ...super.status(), ...range, finalBlockId, finalBlockTime }
  }

  override async block(height: number): Promise<BlockView | undefined> {
    const { genesis, store } = this.chain.builder
    if (height === 0) return { kind: 'genesis', id: genesis.hash as string as BlockId, time: genesis.time }
    const final = await store.readFinal(height)
    return final && { kind: 'final', ...final, messages: messagesOf(final) }
  }

  override async blockOrder(height: number) {
    const final = await this.chain.builder.store.readFinal(height)
    return final && { block: final.block, batches: [] }
  }

  override async validatorSet(height: number) {
    return height > this.tipHeight() + 2
      ? undefined
      : { from: 1, verifiedFrom: 1, set: setOfGenesis(this.chain.builder.genesis) }
  }

  override async messageStates(ids: readonly MessageId[]): Promise<readonly MessageState[]> {
    const positions = await this.chain.builder.store.messagePositions(ids)
    return ids.map((id, at) => {
      const position = positions[at]
      if (position !== undefined) return { state: 'final', height: position.height, index: position.index }
      return { state: this.pendingIds.has(id) ? 'pending' : 'unknown' }
    })
  }
}
