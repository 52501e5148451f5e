// A fake node whose blocks and namespace index are real.
import type { BlockView } from '../../../src/node/api/index.ts'
import { namespacePorts, usagePorts } from '../../../src/node/process/api/namespace-view.ts'
import { messagesOf, NamespaceIndex } from '../../../src/state/storage/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { FakeNode } from '../api-node.ts'
import { aMessage, ChainBuilder } from '../chain-builder.ts'
import { MemoryStore } from '../memory-store.ts'

/** Flushes often, so that short chains have heads and older segments. */
export const flushOften = { runs: 12, blocks: 5, messages: 1_000 }

export async function settle(index: NamespaceIndex): Promise<void> {
  while (await index.step());
}

export interface IndexedNode {
  readonly node: FakeNode
  readonly builder: ChainBuilder
  readonly disk: MemoryStore
  readonly index: NamespaceIndex
  /** Heights that were read as whole blocks. */
  readonly blockReads: number[]
  /** Adds a block that the index has yet to see. A name stands for a message of that namespace, whose text is its position. */
  addBlock(messages: readonly (string | undefined | Message)[]): Promise<void>
}

/** @param blocks as for `addBlock`; they are indexed. */
export async function anIndexedNode(
  blocks: readonly (readonly (string | undefined | Message)[])[],
): Promise<IndexedNode> {
  const disk = new MemoryStore()
  const builder = await ChainBuilder.create({ store: disk, validatorCount: 1 })
  const { store } = builder
  const index = new NamespaceIndex(disk, store, flushOften)
  const blockReads: number[] = []
  const tipHeight = () => store.tip.height
  const fake = new FakeNode()
  const status = fake.status()
  const node = Object.assign(fake, namespacePorts({ store, index, tipHeight }), {
    ...usagePorts({ store, index, tipHeight }),
    tipHeight,
    firstHeight: () => store.firstHeight,
    status: () => ({
      ...status,
      genesisHash: builder.genesis.hash,
      firstHeight: store.firstHeight,
      finalHeight: tipHeight(),
    }),
    block: async (height: number): Promise<BlockView | undefined> => {
      blockReads.push(height)
      const final = await store.readFinal(height)
      return final && { kind: 'final', ...final, messages: messagesOf(final) }
    },
  })
  const addBlock: IndexedNode['addBlock'] = async (given) => {
    const messages = given.map((namespace, at) =>
      typeof namespace === 'object'
        ? namespace
        : aMessage(`${tipHeight() + 1}/${at}`, namespace === undefined ? {} : { namespace }),
    )
    await builder.addBlock({ messages })
  }
  for (const messages of blocks) await addBlock(messages)
  await settle(index)
  return { node, builder, disk, index, blockReads, addBlock }
}
