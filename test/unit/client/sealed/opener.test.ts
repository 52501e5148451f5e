// When validators answer calls for sealed messages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeAnswer, encodeCall } from '../../../../src/core/codec/index.ts'
import { deriveOpeningKey } from '../../../../src/node/process/signing/opening-key.ts'
import type { Message, MessageId } from '../../../../src/core/types/index.ts'
import { powerChange } from '../../../support/power-change.ts'
import { callFor, deadline, World } from './world.ts'

test('validators answer by block time, whatever their own clocks say', async () => {
  const world = await World.make()
  const bid = await world.bid('120')
  world.timeMs = deadline - 1
  await world.block(bid, callFor(bid))
  await world.work()
  assert.equal(world.count('answer'), 0)
  world.timeMs = deadline
  await world.block(callFor(bid, { timestamp: 1 }))
  await world.work()
  const answers = world.node.waiting.map(({ data }) => decodeAnswer(data))
  assert.deepEqual(answers.map((answer) => answer?.validator).sort(), [0, 1, 2, 3])
  assert(answers.every((answer) => answer?.blockId === world.blocks[1]?.final.block.id))
})

test('a call in another namespace is not answered, and does not displace a queued one', async () => {
  const world = await World.make()
  const [bid, other] = [await world.bid('120'), await world.bid('95')]
  world.timeMs = deadline
  await world.block(
    callFor(bid),
    callFor(bid, { namespace: 'other' }),
    callFor(other, { namespace: 'other' }),
  )
  await world.work()
  assert.deepEqual(
    world.node.waiting.map(({ namespace }) => namespace),
    ['lot', 'lot', 'lot', 'lot'],
  )
})

test('malformed messages are ignored, and wrong shares get a complaint', async () => {
  const world = await World.make()
  const malformed = [
    { ...(await world.bid('copied')), timestamp: 1 },
    await world.bid('reserved deadline', { opensAt: 0 }),
    await world.bid('unknown set', { bend: (sealed) => ({ ...sealed, setNumber: 1 }) }),
    await world.bid('too few points', {
      bend: (sealed) => ({ ...sealed, points: sealed.points.slice(0, 3) }),
    }),
  ]
  const wrong = await world.bid('wrong', {
    bend: (sealed) => ({ ...sealed, points: sealed.points.toReversed() }),
  })
  world.timeMs = deadline
  await world.block(...[...malformed, wrong].map((message) => callFor(message)))
  await world.work()
  assert.deepEqual(world.counts, { shares: 0, complaint: 1, ignored: 4, dropped: 0 })
  assert.equal(world.count('answer'), 4)
})

test('for a set that only older links name, a validator gives matching shares and never complains', async () => {
  const world = await World.make()
  const { builder } = world.chain
  const change = async (powers) => {
    await world.block(powerChange(builder, powers))
    await world.block({ timestamp: powers[0], data: Uint8Array.of(1) })
  }
  await world.block({ timestamp: 0, data: Uint8Array.of(1) })
  await change([2, 1, 1, 1])
  const bids = [
    await world.bid('right'),
    await world.bid('wrong', { bend: (sealed) => ({ ...sealed, points: sealed.points.toReversed() }) }),
  ]
  await change([3, 1, 1, 1])
  const tied = (await builder.store.readSets()).slice(1)
  builder.store.readSets = async () => tied
  world.timeMs = deadline
  await world.block(...bids.map((message) => callFor(message)))
  await world.work()
  assert.deepEqual(world.counts, { shares: 1, complaint: 0, ignored: 1, dropped: 0 })
})

test('a validator that is catching up skips old calls, and one with a full pool answers later', async () => {
  const world = await World.make({ validatorCount: 1 })
  const bid = await world.bid('120')
  Object.assign(world, { timeMs: deadline, bestKnownHeight: 66, isPoolFull: true })
  await world.block(callFor(bid))
  await world.work()
  assert.equal(world.counts.shares, 0)
  await world.block(callFor(bid, { timestamp: 1 }))
  await world.work()
  assert.equal(world.count('answer'), 0)
  world.isPoolFull = false
  await world.work()
  assert.deepEqual([world.count('answer'), world.counts.shares], [1, 1])
})

test('a flood of calls is bounded, and another namespace is answered in the first step', async () => {
  const world = await World.make({ validatorCount: 1 })
  const [bid, large] = [await world.bid('120'), await world.bid('x'.repeat(64_000), { namespace: 'flood' })]
  world.timeMs = deadline
  await world.block(bid)
  const flood = Array.from({ length: 300 }, (_, timestamp) => callFor({ ...large, timestamp: timestamp + 1 }))
  const sequenced = (message: Message) => ({ id: '' as MessageId, message })
  world.show({ ...(world.blocks[0] ?? assert.fail()), messages: [callFor(bid), ...flood].map(sequenced) })
  world.show({ ...(world.blocks[0] ?? assert.fail()), messages: flood.slice(-100).map(sequenced) })
  await world.work()
  // 258 of these fit into 16 MiB. Repeated ones take no room.
  assert.deepEqual(world.counts, { shares: 1, complaint: 0, ignored: 15, dropped: 42 })
})

test('a key gives no share before the deadline by the local clock, whatever time a block has', async () => {
  const world = await World.make({ validatorCount: 1 })
  const { keys, genesis } = world.chain.builder
  const bid = await world.bid('tomorrow', { opensAt: Date.now() + 86_400_000 })
  const open = deriveOpeningKey(keys[0].votingSeed, genesis.hash)
  assert.deepEqual(await open([{ call: encodeCall(bid), first: 1, count: 1 }]), [null])
})

test("a signer's key gives no share for a deadline that its own clock rules out", async () => {
  const world = await World.make({ validatorCount: 1 })
  const { keys, genesis } = world.chain.builder
  const open = deriveOpeningKey(
    keys[0]?.votingSeed ?? assert.fail(),
    genesis.hash,
    (opensAt) => opensAt <= deadline,
  )
  const bids = [await world.bid('now'), await world.bid('later', { opensAt: deadline + 1 })]
  const replies = await open(bids.map((bid) => ({ call: encodeCall(bid), first: 1, count: 1 })))
  assert.deepEqual(
    replies.map((reply) => reply && Object.keys(reply)),
    [['shares'], null],
  )
})
