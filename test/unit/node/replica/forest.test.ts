// The forest of tries in a chain: how it starts, what it writes, and how it comes back after a restart or damage.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkDatabase } from '../../../../src/node/check/check.ts'
import { loadChain, openStateTrie } from '../../../../src/node/replica/index.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import { defaultCheckpointRule, extentOf } from '../../../../src/core/trie/index.ts'
import { packRecords } from '../../../../src/core/trie/log-pieces.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { ForestModel } from '../../../support/forest-model.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { powerChange } from '../../../support/power-change.ts'

const fullTrieLeaves = 20

async function aChain(options = {}) {
  const disk = new MemoryStore()
  return { disk, chain: await ChainBuilder.create({ store: disk, fullTrieLeaves, ...options }) }
}

function nextMessages(chain, count, fields = {}) {
  return Array.from({ length: count }, (_, at) => aMessage(`${chain.state.height + 1}/${at}`, fields))
}

async function copyOf(disk) {
  const copy = new MemoryStore()
  for await (const [key, value] of disk.iterate({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) }))
    await copy.write([{ type: 'put', key, value }])
  for (const { id, bytes } of disk.pages.all()) await copy.pages.append(packRecords([bytes], id))
  return copy
}

async function restart(disk, { genesis }, onMissing) {
  const store = await ChainStore.open({ store: disk, genesis })
  const trie = await openStateTrie({ store, fullTrieLeaves }, onMissing)
  const replayed = store.tip.height - trie.height
  return { replayed, ...(await loadChain({ genesis, store, trie })) }
}

async function problemsOf(disk, { genesis }) {
  const rebuild = async () => new MemoryStore()
  return (await checkDatabase({ genesis, stored: disk, rebuild, fullTrieLeaves, fewestEraBlocks: 4 }))
    .problems
}

test('a change request closes the large trie of an older chain two blocks later, and no earlier root changes', async () => {
  const { disk, chain } = await aChain()
  const model = new ForestModel(fullTrieLeaves)
  for (let height = 1; height <= 24; height += 1) {
    const messages =
      height === 12 ? [powerChange(chain, [1, 1, 1, 1], { protocol: 3 })] : nextMessages(chain, 8)
    await chain.addBlock({ messages })
    model.add(
      messages.map(({ data }) => data),
      { isForest: height >= 14 },
    )
    assert.equal(chain.state.stateRoot, model.roots[height], `after block ${height}`)
  }
  assert.deepEqual(
    [...chain.trie.tries()].map(({ first }) => first),
    [1, 14, 17, 20, 23],
  )
  assert.deepEqual(await problemsOf(disk, chain), [])
})

test('a restart at any height restores the root, from genesis with eras too, and replays few blocks', async () => {
  for (const rules of [{ protocol: 3 }, { protocol: 3, eraBlocks: 16 }]) {
    const { disk, chain } = await aChain({ rules })
    for (let height = 1; height <= 40; height += 1) {
      const lasting = rules.eraBlocks === undefined ? {} : { lastHeight: height + 1 }
      await chain.addBlock({ messages: nextMessages(chain, height % 16 < 4 ? 20 : 1, lasting) })
      const { stateRoot, replayed } = await restart(await copyOf(disk), chain)
      assert.equal(stateRoot, chain.state.stateRoot, `after block ${height}`)
      assert.ok(replayed <= 5, `${replayed} blocks replayed after block ${height}`)
      if (height % 13 === 0) assert.deepEqual(await problemsOf(disk, chain), [])
    }
    assert.equal(chain.trie.tries().next().value.first, rules.eraBlocks === undefined ? 1 : 33)
  }
})

test('a range of heights that ends before the era has no paths', async () => {
  const { chain } = await aChain({ rules: { protocol: 3, eraBlocks: 4 } })
  await chain.addBlocksUpTo(5)
  const search = (to) => chain.trie.search(new Uint8Array(32), 5, { from: 1, to, pathsMax: 1 })
  assert.equal(await search(4), undefined)
  assert.equal((await search(5)).paths.length, 1)
})

test('lost pages are rebuilt from the blocks', async () => {
  const { disk, chain } = await aChain({ rules: { protocol: 3 } })
  for (let height = 1; height <= 12; height += 1) await chain.addBlock({ messages: nextMessages(chain, 8) })
  await disk.pages.cut({ first: 1, next: 1 })
  assert.notDeepEqual(await problemsOf(disk, chain), [])
  let missing = 0
  const { stateRoot, replayed } = await restart(disk, chain, () => (missing += 1))
  assert.deepEqual([stateRoot, replayed, missing], [chain.state.stateRoot, 12, 1])
  assert.deepEqual(await problemsOf(disk, chain), [])
})

test('a message adds a constant number of bytes to the page log, also with one message in a block', async () => {
  const checkpointRule = { ...defaultCheckpointRule, blocksMax: 10 }
  const { chain } = await aChain({ rules: { protocol: 3 }, fullTrieLeaves: 200, checkpointRule })
  await chain.addBlock({ messages: nextMessages(chain, 200) })
  await chain.addBlocksUpTo(3)
  const logBytes = () => extentOf(chain.store.readTrieCheckpoint()).nextId
  const before = logBytes()
  await chain.addBlocksUpTo(203)
  const bytes = (logBytes() - before) / 200
  assert.ok(bytes > 150 && bytes < 220, `${bytes} bytes a message`)
})
