// A node's API over a chain whose validators change (header-chain.ts). A request that it gets is in the next block.
import { decodeSetChange } from '../../../src/core/codec/index.ts'
import type { Message, MessageId } from '../../../src/core/types/index.ts'
import { FakeNode } from '../api-node.ts'
import type { HeaderChain } from './header-chain.ts'

export class HeaderNode extends FakeNode {
  readonly chain: HeaderChain
  /** Whether it proves changes of the validators. */
  tellsSets = true
  readonly askedAfter: number[] = []

  constructor(chain: HeaderChain) {
    super()
    this.chain = chain
  }

  override tipHeight(): number {
    return this.chain.blocks.length
  }

  override genesisText(): string {
    return JSON.stringify(this.chain.genesisJson)
  }

  override status() {
    const finalHeight = this.tipHeight()
    const finalBlockId = this.chain.blocks.at(-1)?.finalization.blockId ?? super.status().finalBlockId
    return { ...super.status(), genesisHash: this.chain.genesis.hash, finalHeight, finalBlockId }
  }

  override async headers({ from, count }: { from: number; count: number }) {
    const last = Math.min(from + count - 1, this.chain.blocks.length)
    return last < from ? undefined : JSON.stringify(this.chain.headers(from, last))
  }

  override async validatorSet(height: number) {
    if (height > this.tipHeight() + 2) return undefined
    const set = this.chain.setAt(height)
    let from = height
    while (from > 1 && this.chain.setAt(from - 1) === set) from -= 1
    return { from, verifiedFrom: from, set }
  }

  override async setChain(after: number) {
    this.askedAfter.push(after)
    const chain = this.chain.setChain(after)
    return this.tellsSets && chain.links.length > 0 ? JSON.stringify(chain) : undefined
  }

  override submitMessages(messages: readonly Message[], context: { address: string }) {
    for (const { data } of messages) {
      const change = decodeSetChange(data)
      if (!change.ok) throw new Error(change.reason)
      const powers = change.value.request.validators.map(({ power }) => power)
      this.chain.add({ powers }).add()
    }
    return super.submitMessages(messages, context)
  }

  override async messageStates(ids: readonly MessageId[]) {
    return ids.map(() => ({ state: 'final' as const, height: this.tipHeight() - 1, index: 0 }))
  }
}
