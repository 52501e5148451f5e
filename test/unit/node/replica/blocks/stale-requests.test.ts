// A change request that only one validator holds starts height after height where one commitment is enough for that.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { powerChange } from '../../../../support/power-change.ts'

async function aChain() {
  const chain = await ChainBuilder.create()
  await chain.addBlocksUpTo(1)
  const pool = (request) =>
    chain.mempool.add({
      batch: chain.batch([request]),
      receivedAt: 0,
      from: { kind: 'local' },
      isPinned: true,
    })
  return { chain, pool }
}

test('an empty block removes a request that entered the pool while a rival became final', async () => {
  const { chain, pool } = await aChain()
  const late = powerChange(chain, [2, 1, 1, 1])
  await chain.addBlock({ messages: [powerChange(chain, [1, 2, 1, 1])] })
  pool(late)
  const { refused } = await chain.addBlock()
  assert.match(refused[0]?.reason ?? '', /moved on to validator set 1/)
  assert.equal(chain.mempool.held().size, 0)
})

test('an empty block removes a request once its time is over', async () => {
  const { chain, pool } = await aChain()
  const until = chain.state.time + 5_000
  pool(powerChange(chain, [2, 1, 1, 1], { until }))
  assert.deepEqual((await chain.addBlock({ timeMs: until })).refused, [])
  assert.equal((await chain.addBlock({ timeMs: until + 1 })).refused[0]?.reason, 'the request has expired')
  assert.equal(chain.mempool.held().size, 0)
})

test('an empty block removes a request once its ready confirmations are too old', async () => {
  const { chain, pool } = await aChain()
  const lastMs = chain.state.time + 3_600_000
  pool(powerChange(chain, [2, 1, 1, 1], { until: lastMs + 60_000 }))
  assert.deepEqual((await chain.addBlock({ timeMs: lastMs })).refused, [])
  assert.match(
    (await chain.addBlock({ timeMs: lastMs + 1 })).refused[0]?.reason ?? '',
    /confirmation is too old/,
  )
  assert.equal(chain.mempool.held().size, 0)
})

test('an empty block removes a request whose ready confirmations name a block of an era ago', async () => {
  const { chain, pool } = await aChain()
  await chain.addBlock({ messages: [powerChange(chain, [1, 1, 1, 1], { protocol: 2, eraBlocks: 8 })] })
  await chain.addBlocksUpTo(20)
  pool(powerChange(chain, [2, 1, 1, 1]))
  while (chain.state.height < 26) assert.deepEqual((await chain.addBlock()).refused, [])
  assert.equal((await chain.addBlock()).refused.length, 1)
})
