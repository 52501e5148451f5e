import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256, sha256Hex, verifySignature } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { oldBlocksSource, withOldBlocks } from '../../../../../src/node/replica/sync/old-blocks.ts'
import { ValidatorSets } from '../../../../../src/node/replica/validator-sets.ts'
import type { ReceivedBlock } from '../../../../../src/core/sync/index.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { powerChange } from '../../../../support/power-change.ts'

test('block sync reads whole blocks from the disk, and asks a peer for the damaged ones alone', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlocksUpTo(8)
  const blockAt = async (height: number) => (await chain.store.readFinal(height)) ?? assert.fail()
  const asked: object[] = []
  async function* fromPeer(_: PeerId, range: { from: number; count: number }): AsyncGenerator<ReceivedBlock> {
    asked.push(range)
    for (let height = range.from; height < range.from + range.count; height++) yield blockAt(height)
  }
  const old = {
    tipHeight: 6,
    readSets: async () => [],
    blockAt: async (height: number) => {
      assert.ok(height <= 6, 'the old database may be gone once its last block is in the chain')
      const block = await blockAt(height)
      if (height === 3) return undefined
      // A batch is lost, which no signature tells.
      return height === 5 ? { ...block, batches: block.batches.slice(1) } : block
    },
  }
  const verifier = {
    verifyFinalBlock: ({ block }) => (block.header.height === 6 ? { ok: false, detail: '' } : { ok: true }),
  }
  const download = withOldBlocks({ genesis: chain.genesis, old, verifier }, fromPeer)
  const heightsFrom = async (peer: PeerId, count: number) => {
    const heights: number[] = []
    for await (const { block, batches } of download(peer, { from: 1, count })) {
      assert.ok(batches.length > 0)
      heights.push(block.header.height)
    }
    return heights
  }
  assert.deepEqual(await heightsFrom('a peer' as PeerId, 8), [1, 2, 3, 4, 5, 6, 7, 8])
  assert.deepEqual(asked, [
    { from: 3, count: 1 },
    { from: 5, count: 1 },
    { from: 6, count: 1 },
    { from: 7, count: 2 },
  ])
  assert.deepEqual(await heightsFrom(oldBlocksSource, 8), [1, 2], 'the disk alone ends where it is damaged')
})

test('the disk alone gives the whole chain back, also after all first validators have left', async () => {
  const chain = await ChainBuilder.create({ powers: [1, 1, 1, 1, 1] })
  for (const powers of [
    [0, 1, 1, 1, 1],
    [1, 0, 0, 0, 0],
  ]) {
    await chain.addBlock()
    await chain.addBlock({ messages: [powerChange(chain, powers)] })
    await chain.addBlock()
  }
  await chain.addBlocksUpTo(12)
  const { genesis, store } = chain
  const old = {
    tipHeight: 12,
    readSets: () => store.readSets(),
    blockAt: (height: number) => store.readFinal(height),
  }
  const crypto = { sha256, sha256Hex, verifySignature }
  const verifier = new FrameVerifier({ genesis, sets: new ValidatorSets(genesis), crypto })
  const download = withOldBlocks({ genesis, old, verifier }, () => assert.fail('no peer is asked'))
  const heights: number[] = []
  for await (const { block } of download(oldBlocksSource, { from: 1, count: 12 }))
    heights.push(block.header.height)
  assert.deepEqual(heights.at(-1), 12)
})
