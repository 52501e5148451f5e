import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { blockBatchKey, heightKey } from '../../../../../src/state/storage/keys.ts'
import { keyOf } from '../../../../../src/core/trie/index.ts'
import { MemoryStore } from '../../../../support/memory-store.ts'
import { provenChain } from '../../../../support/proven-chain.ts'

test('proofs of a damaged block are those of the whole one, which a peer sends again', async () => {
  const store = new MemoryStore()
  const { builder, maker } = await provenChain({ store })
  await builder.addBlocksUpTo(8)
  const chain = builder.store
  const whole = new Map()
  for (let height = 1; height <= 8; height++) whole.set(height, await chain.readFinal(height))
  const { messages, id: batchId } = whole.get(4).batches[0]
  const key = keyOf(messages[0].data, sha256)
  const proofs = {
    trie: () => maker.trie.whole(key),
    'headers up to it': () => maker.headers({ from: 2, count: 3 }),
    'headers beyond it': () => maker.headers({ from: 2, count: 6 }),
    'its batch for a peer': () => chain.readBatches([batchId]),
  }
  const due = Object.fromEntries(
    await Promise.all(Object.entries(proofs).map(async ([name, make]) => [name, await make()])),
  )
  const withRepair: number[] = []
  const repair = async (height: number) => {
    withRepair.push(height)
    return chain.restoreBlock(whole.get(height))
  }
  const changeOf = (key: Uint8Array, at: number) => {
    const value = store.get(key) ?? assert.fail()
    return { type: 'put', key, value: value.with(at, (value.at(at) ?? 0) ^ 1) } as const
  }
  const damages = {
    // The end of the data, before the signature: the message still decodes.
    message: { ...changeOf(blockBatchKey(4, 0), -65), needs: ['trie', 'its batch for a peer'] },
    finalization: { ...changeOf(heightKey('blockHead', 4), 0), needs: ['headers up to it'] },
  }
  for (const [what, { needs, ...damage }] of Object.entries(damages)) {
    for (const name of needs) {
      await store.write([damage])
      chain.repair = undefined
      await assert.rejects(proofs[name](), { code: 'corrupted' }, `${name}, ${what}`)
      chain.repair = repair
      assert.deepEqual(await proofs[name](), due[name], `${name}, ${what}`)
    }
  }
  assert.deepEqual(withRepair, [4, 4, 4])
  // Its block has it too.
  const header = changeOf(heightKey('header', 4), -1)
  await store.write([header])
  assert.deepEqual(await proofs['headers up to it'](), due['headers up to it'])
})
