// A chain made in this process, copied into another store as a node of a chain with eras stores it: with the ids apart.
import assert from 'node:assert/strict'
import { ChainStore, type KeyValueStore } from '../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../chain-builder.ts'

export const partMessages = 6

/** Two messages in each block, of which the second one comes again in the next. */
export async function aBusyChain(height: number): Promise<ChainBuilder> {
  const chain = await ChainBuilder.create()
  for (let next = 1; next <= height; next += 1) {
    const texts = [`old ${next - 1}`, `new ${next}`, `old ${next}`]
    await chain.addBlock({ messages: texts.map((text) => aMessage(text)) })
  }
  return chain
}

export async function copyOf(chain: ChainBuilder, into: KeyValueStore): Promise<ChainStore> {
  const store = await ChainStore.open({ store: into, genesis: chain.genesis, partMessages })
  for (let height = 1; height <= chain.state.height; height += 1) {
    const { skipped, ...final } = (await chain.store.readFinal(height)) ?? assert.fail()
    const trie = { pages: [], checkpoint: undefined }
    await store.saveFinal({ final, skipped, keepsIds: true, trie, removedPoolBatches: [] })
  }
  return store
}

/** Everything in a store, by key in hex. */
export async function contentOf(store: KeyValueStore): Promise<Map<string, string>> {
  const content = new Map<string, string>()
  for await (const [key, value] of store.iterate({
    gte: Uint8Array.of(0),
    lt: new Uint8Array(64).fill(0xff),
  }))
    content.set(Buffer.from(key).toString('hex'), Buffer.from(value).toString('hex'))
  return content
}
