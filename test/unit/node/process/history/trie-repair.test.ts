// A running node's repair of its tries: a closed one from its own blocks, the rest of a forest from memory.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { checkDatabase } from '../../../../../src/node/check/check.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { RepairingTrie } from '../../../../../src/node/process/history/trie-repair.ts'
import { loadChain, openStateTrie } from '../../../../../src/node/replica/index.ts'
import { PageFiles } from '../../../../../src/state/storage/index.ts'
import { TrieThread } from '../../../../../src/node/threads/trie-thread.ts'
import { defaultCheckpointRule, isThere, keyOf, type StateTrie } from '../../../../../src/core/trie/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

/** Tries of two blocks each, and a file for each append. */
const [fullTrieLeaves, height] = [60, 9]
const settings = { fullTrieLeaves, rule: { ...defaultCheckpointRule, blocksMax: 1 } }
const messagesOf = (block: number) => Array.from({ length: 30 }, (_, at) => aMessage(`${block}/${at}`))
const keyIn = (block: number, at = 0) => keyOf(Buffer.from(`${block}/${at}`), sha256)

async function aForest(t: TestContext, blocks = height) {
  const directory = tempDir(t)
  const pages = await PageFiles.open(directory, { fileBytesMax: 1 })
  defer(t, () => pages.close())
  const disk = Object.assign(new MemoryStore(), { pages })
  const options = { rules: { protocol: 3 }, fullTrieLeaves, checkpointRule: settings.rule, validatorCount: 1 }
  const chain = await ChainBuilder.create({ ...options, store: disk })
  const { store, genesis } = chain
  for (let block = 1; block <= blocks; block += 1) await chain.addBlock({ messages: messagesOf(block) })
  // The next block stores the checkpoint.
  await chain.addBlock({ messages: [] })
  const read: number[] = []
  const readMessages = store.readMessages.bind(store)
  const lost: string[] = []
  const open = async (hasThread = false) => {
    const inner = hasThread
      ? await TrieThread.open({ ...settings, store, directory, onFailed: assert.ifError })
      : await openStateTrie({ ...settings, store })
    const trie = new RepairingTrie(inner, store, ({ code }) => lost.push(code))
    defer(t, () => trie.close())
    await loadChain({ genesis, store, trie })
    store.readMessages = (block) => readMessages(read[read.push(block) - 1] ?? 0)
    return trie
  }
  const filesWith = (bytes: Uint8Array) =>
    readdirSync(directory)
      .map((name) => join(directory, name))
      .filter((path) => readFileSync(path).includes(Buffer.from(bytes)))
  const spoil = (key: Uint8Array) => {
    for (const path of filesWith(key)) writeFileSync(path, readFileSync(path).fill(9), { flag: 'r+' })
  }
  const problems = async () =>
    (await checkDatabase({ genesis, stored: disk, rebuild: async () => new MemoryStore(), fullTrieLeaves }))
      .problems
  return { chain, store, open, read, lost, filesWith, spoil, problems }
}

async function assertHas(trie: StateTrie, key: Uint8Array): Promise<void> {
  const [path] = (await trie.search(key, trie.height, { pathsMax: 0 }))?.paths ?? []
  assert.ok(path !== undefined && isThere(path, key))
}

describe('a damaged forest', () => {
  for (const hasThread of [false, true])
    it(`gets one trie back from its blocks, for good${hasThread ? ', on a thread' : ''}`, async (t) => {
      const { store, open, read, spoil, problems } = await aForest(t)
      const trie = await open(hasThread)
      spoil(keyIn(3))
      await Promise.all([3, 4, 3].map((block, at) => assertHas(trie, keyIn(block, at))))
      await Array.fromAsync(trie.scrub())
      assert.deepEqual([read, store.repairs.counts.get('trie')], [[3, 4], 1])
      assert.deepEqual(await problems(), [])
    })

  it('is scrubbed from the trie on at which the scrub was interrupted', async (t) => {
    const { open, read, spoil } = await aForest(t)
    const trie = await open(true)
    for (const block of [3, 5]) spoil(keyIn(block))
    const positions: number[] = []
    await Array.fromAsync(trie.scrub({ from: 5, onStep: (at) => positions.push(at) }))
    assert.deepEqual(
      [read, positions],
      [
        [5, 6],
        [5, 7],
      ],
    )
  })

  it('starts without the file of a closed trie, which the scrub rebuilds', async (t) => {
    const { open, read, filesWith, problems } = await aForest(t)
    for (const path of filesWith(keyIn(5))) rmSync(path)
    await Array.fromAsync((await open()).scrub())
    assert.deepEqual(read, [5, 6])
    assert.deepEqual(await problems(), [])
  })

  it("starts without the open trie's leaves, and the scrub writes them again", async (t) => {
    const { open, read, spoil, problems } = await aForest(t)
    spoil(keyIn(height))
    assert.notDeepEqual(await problems(), [])
    const trie = await open()
    await assertHas(trie, keyIn(height))
    await Array.fromAsync(trie.scrub())
    assert.deepEqual([read, await problems()], [[], []])
  })

  it('holds its rewrite back until the block that is being written is in the store', async (t) => {
    const { chain, store, open, spoil, problems } = await aForest(t)
    const trie = await open()
    spoil(keyIn(3))
    const saveFinal = store.saveFinal.bind(store)
    let searching: Promise<void> | undefined
    store.saveFinal = async (step) => {
      const data = messagesOf(height + 2).map((message) => message.data)
      const executed = await trie.execute(trie.height, data, { isForest: true })
      const writes = (await trie.append(executed ?? assert.fail())) ?? assert.fail()
      const rebuilt = Promise.withResolvers<void>()
      store.repairs.pause = async () => void setImmediate(rebuilt.resolve)
      searching = assert.doesNotReject(assertHas(trie, keyIn(3)))
      await rebuilt.promise
      await saveFinal({ ...step, trie: writes })
    }
    await assert.doesNotReject(chain.addBlock({ messages: messagesOf(height + 2) }))
    await searching
    assert.deepEqual(await problems(), [])
  })

  it('has the node rebuild the only trie, which blocks are executed on', async (t) => {
    const { open, lost, spoil } = await aForest(t, 1)
    const trie = await open()
    spoil(keyIn(1))
    await Array.fromAsync(trie.scrub())
    assert.deepEqual(lost, ['bad-page'])
  })
})
