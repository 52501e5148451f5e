import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HeldBatches } from '../../../../src/node/replica/blocks/held-batches.ts'
import { openStateTrie } from '../../../../src/node/replica/blocks/open-trie.ts'
import { heightFrom, loadChain, restorePool, signedEarlier } from '../../../../src/node/replica/restart.ts'
import { Signing } from '../../../../src/node/replica/signing/signing.ts'
import { ChainStore } from '../../../../src/state/storage/index.ts'
import { blockBatchKey, heightKey, metaKeys } from '../../../../src/state/storage/keys.ts'
import { pieceOf } from '../../../contract/page-log.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { aChain as aSigningChain } from '../network/signed-frames.ts'
import {
  aPoolCommitment,
  aVote,
  MemoryRecordFile,
  openRecord,
} from '../../state/storage/signing/signing-fixture.ts'

test('a chain with a hole among its last blocks is damage, not a bug of the program', async () => {
  const backing = new MemoryStore()
  const { genesis, store } = await aChain(backing)
  const restored = await loadChain({ genesis, store, trie: await openStateTrie({ store }) })
  assert.equal(restored.height, 5)

  await backing.write([{ type: 'del', key: heightKey('blockHead', 3) }])
  const damage = { code: 'corrupted', message: /corrupted block head \(height 3\): .*missing/ }
  await assert.rejects(loadChain({ genesis, store, trie: await openStateTrie({ store }) }), damage)
})

test('the replay of the trie pauses between blocks', async () => {
  const backing = new MemoryStore()
  const { genesis } = await aChain(backing)
  await backing.pages.cut({ first: 1, next: 1 })
  const store = await ChainStore.open({ store: backing, genesis })
  const trie = await openStateTrie({ store }, () => undefined)
  const heights: number[] = []
  const pause = async () => void heights.push(trie.height)
  await loadChain({ genesis, store, trie, newPace: () => ({ pageShare: 1, isDue: () => true, pause }) })
  assert.deepEqual(heights, [0, 1, 2, 3, 4])
})

test('a substituted header is not trusted: the block has its own', async () => {
  const backing = new MemoryStore()
  const { genesis, store } = await aChain(backing)
  const [third, fourth] = [3, 4].map((height) => heightKey('header', height))
  const other = fourth === undefined ? undefined : backing.get(fourth)
  assert.ok(third !== undefined && other !== undefined)
  await backing.write([
    { type: 'put', key: third, value: other },
    // Without a checkpoint the trie is computed from the blocks.
    { type: 'del', key: metaKeys.trieCheckpoint },
  ])

  const restored = await loadChain({ genesis, store, trie: await openStateTrie({ store }) })
  assert.equal(restored.height, 5)
})

test('a batch of its last blocks that is missing or another one is damage', async () => {
  for (const change of [() => undefined, (batch: Uint8Array) => Uint8Array.from(batch, (byte) => byte ^ 1)]) {
    const backing = new MemoryStore()
    const { genesis, store } = await aChain(backing)
    const key = blockBatchKey(4, 0)
    const batch = backing.get(key)
    assert.ok(batch)
    const value = change(batch)
    await backing.write([value === undefined ? { type: 'del', key } : { type: 'put', key, value }])
    // The trie's checkpoint already has this block's messages, so nothing else reads them.
    const trie = await openStateTrie({ store })
    assert.ok(trie.height >= 4)
    const damage = { code: 'corrupted', message: /corrupted block (4: one of its batches|batch \(height 4)/ }
    await assert.rejects(loadChain({ genesis, store, trie }), damage)
  }
})

test('pages that are gone are made of the blocks again, and none of them is taken for what it is not', async () => {
  const backing = new MemoryStore()
  const chain = await aChain(backing)
  const { top } = chain.trie
  const store = await ChainStore.open({ store: backing, genesis: chain.genesis })
  assert.ok((await openStateTrie({ store })).height > 0)
  // As if the files were lost. Pages that an interrupted start writes under the same numbers must not count.
  await backing.pages.cut({ first: 1, next: 1 })
  for (let start = 0; start < 2; start += 1) {
    let missing = 0
    const trie = await openStateTrie({ store }, () => (missing += 1))
    assert.equal(missing, start === 0 ? 1 : 0)
    assert.equal(trie.height, 0)
    await backing.pages.append(pieceOf([{ id: 1, bytes: new Uint8Array(1_000) }]))
  }
  const trie = await openStateTrie({ store })
  await loadChain({ genesis: chain.genesis, store, trie })
  assert.deepEqual(trie.top, top)
})

test('a restart restores the pool commitment that was made ahead for the next height', async () => {
  const { restored } = heightFrom(await aRestartedValidator(), 5, [])
  assert.deepEqual(
    restored.commitments.map(({ height }) => height),
    [5, 6],
  )
})

test('a node with a new database finds its recorded signatures when it reaches their height', async () => {
  const validator = await aRestartedValidator()
  assert.equal(signedEarlier(validator, 4), undefined)
  const earlier = signedEarlier(validator, 5)
  assert.deepEqual([earlier?.commitments.length, earlier?.votes.map(({ kind }) => kind)], [1, ['notarize']])
})

test('a restart keeps the batches of every own commitment and saved block until their height is final', async () => {
  const signed = aSigningChain()
  const removed: string[] = []
  const batches = new HeldBatches({
    mempool: { get: () => undefined, isPinned: () => false },
    store: { saveStep: async ({ removedPoolBatches }) => void removed.push(...removedPoolBatches) },
  })
  const listing = (height: number, ...ids: string[]) => ({
    height,
    entries: ids.map((batchId) => ({ batchId })),
  })
  const blockOf = (...commitments: object[]) => ({ kind: 'block', block: { commitments } })
  await restorePool({
    pooled: [...'abcdefg'].map((id) => ({ batch: { ...signed.batch(), id } })),
    logged: [],
    submissionLog: { restore: () => [] },
    commitments: [listing(5, 'a', 'b'), listing(6, 'c')],
    frames: [blockOf(listing(5, 'd'), listing(5, 'e')), { kind: 'certificate' }, blockOf(listing(5, 'f'))],
    batches,
    // None of them returns to the mempool.
    admission: { offer: async () => {} },
    renewal: { reportDropped: async () => {}, renewIfDue: () => {} },
  })
  assert.deepEqual(removed.splice(0), ['g'])
  for (const [height, ids] of [
    [4, ''],
    [5, 'abdef'],
    [6, 'c'],
  ] as const) {
    batches.settle(height)
    await batches.collect()
    assert.deepEqual(removed.splice(0), [...ids])
  }
})

/** Its signing record has a commitment and a vote at height 5, and a commitment for height 6. */
async function aRestartedValidator() {
  const { genesis } = await ChainBuilder.create()
  const record = await openRecord(new MemoryRecordFile())
  await record.signAll([aPoolCommitment(5), aVote('notarize', 5, 0), aPoolCommitment(6)])
  const sets = { indexOf: () => 0 }
  return { genesis, sets, keys: {}, signing: new Signing({ record, sets }) }
}

async function aChain(store: MemoryStore): Promise<ChainBuilder> {
  const chain = await ChainBuilder.create({ store })
  for (const text of ['a', 'b', 'c', 'd', 'e']) await chain.addBlock({ messages: [aMessage(text)] })
  return chain
}
