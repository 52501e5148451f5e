// A chain with eras of six blocks, from the request for them to the disk of a node that starts again.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { checkDatabase } from '../../../../src/node/check/check.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { openStateTrie } from '../../../../src/node/replica/blocks/open-trie.ts'
import { loadChain } from '../../../../src/node/replica/index.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import { inclusionOf, keyOf } from '../../../../src/core/trie/index.ts'
import type { Height, Message } from '../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'
import { pathIn } from '../../../support/trie.ts'

const eraBlocks = 6
/** Block 2 takes the request, so that it is in force from 4 on. */
const firstEra = 4 + eraBlocks

const lasting = (text: string, lastHeight: Height): Message => aMessage(text, { lastHeight })

async function aChain(height: Height) {
  const store = new MemoryStore()
  const chain = await ChainBuilder.create({ store })
  await chain.addBlock({ messages: [aMessage('before')] })
  const request = powerChange(chain, [1, 1, 1, 1], { protocol: 2, eraBlocks })
  assert.equal((await chain.addBlock({ messages: [request] })).messageIds.length, 1)
  await grow(chain, height)
  return { store, chain }
}

/** Each block has a message that names it. */
async function grow(chain: ChainBuilder, height: Height): Promise<void> {
  while (chain.state.height < height) {
    const next = chain.state.height + 1
    await chain.addBlock({ messages: [next < 4 ? aMessage(`${next}`) : lasting(`${next}`, next + 2)] })
  }
}

async function takes(chain: ChainBuilder, message: Message): Promise<boolean> {
  return (await chain.addBlock({ messages: [message] })).messageIds.length === 1
}

describe('a chain with eras', () => {
  test('says so in its set, and takes messages for eras from then on', async () => {
    const { chain } = await aChain(2)
    assert.deepEqual([chain.state.nextSet.eraBlocks, chain.state.nextSet.firstEra], [eraBlocks, firstEra])
    await assert.rejects(takes(chain, lasting('early', 5)), /no honest validator lists/)
    await grow(chain, 3)
    assert.equal(await takes(chain, lasting('in time', 4)), true)
  })

  test('takes none that could last for an era', async () => {
    const { chain } = await aChain(20)
    assert.equal(await takes(chain, lasting('long', 21 + eraBlocks)), false)
    assert.equal(await takes(chain, lasting('short', 21 + eraBlocks)), true)
    assert.equal(await takes(chain, lasting('short', 21 + eraBlocks)), false)
  })

  test('takes a message once in an era, whatever last height each node gives it', async () => {
    const { chain } = await aChain(20)
    assert.equal(await takes(chain, lasting('x', 23)), true)
    assert.equal(await takes(chain, lasting('x', 26)), false)
    await grow(chain, 20 + eraBlocks - 1)
    assert.equal(await takes(chain, lasting('x', 28)), false)
    assert.equal(await takes(chain, lasting('x', 29)), true)
  })

  test('takes messages of before until the first era', async () => {
    const { chain } = await aChain(firstEra - 2)
    assert.equal(await takes(chain, aMessage('last')), true)
    assert.equal(await takes(chain, aMessage('late')), false)
  })

  test('begins its trie anew with each era, so that it has the data of one alone', async () => {
    const { chain } = await aChain(firstEra)
    const alone = await ChainBuilder.create()
    const first = lasting(`${firstEra}`, firstEra + 2).data
    const executed = await alone.trie.execute(0, [first])
    assert.equal(chain.state.stateRoot, executed?.stateRoot)
    await grow(chain, firstEra + 2)
    const isThere = async (height: Height, at: Height) => {
      const key = keyOf(aMessage(`${height}`).data, sha256)
      const path = await pathIn(chain.trie, key, at)
      return path && inclusionOf(path, key, chain.store.dataOf) !== undefined
    }
    const tip = firstEra + 2
    assert.deepEqual([await isThere(firstEra - 1, tip), await isThere(firstEra, tip)], [false, true])
    assert.deepEqual([await isThere(tip, firstEra), await isThere(firstEra, firstEra)], [false, true])
    assert.equal(await isThere(firstEra - 1, firstEra - 1), undefined, 'the trie of the era before is gone')
  })

  test('proves by the last trie of an era until the next block is stored', async () => {
    const { chain } = await aChain(firstEra)
    const key = keyOf(aMessage(`${firstEra - 1}`).data, sha256)
    const path = await pathIn(chain.trie, key, firstEra - 1)
    assert.notEqual(path && inclusionOf(path, key, chain.store.dataOf), undefined)
  })

  test('has the same roots after a restart at any height', async () => {
    const { store, chain } = await aChain(firstEra - 2)
    for (; chain.state.height < firstEra + 2 * eraBlocks + 1; await grow(chain, chain.state.height + 1)) {
      const opened = await ChainStore.open({ store, genesis: chain.genesis })
      const trie = await openStateTrie({ store: opened })
      const state = await loadChain({ genesis: chain.genesis, store: opened, trie })
      assert.equal(state.stateRoot, chain.state.stateRoot, `after block ${state.height}`)
    }
  })

  test('passes a check of its database', async () => {
    const { store, chain } = await aChain(firstEra + eraBlocks + 3)
    const { problems } = await checkDatabase({
      genesis: chain.genesis,
      stored: store,
      rebuild: async () => new MemoryStore(),
      fewestEraBlocks: eraBlocks,
    })
    assert.deepEqual(problems, [])
  })
})
