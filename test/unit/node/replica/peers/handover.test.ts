import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeFrame, trailerOf } from '../../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { Mempool } from '../../../../../src/core/mempool/index.ts'
import { Handover } from '../../../../../src/node/replica/peers/handover.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { aClock } from '../../../../support/submissions.ts'

const chain = await ChainBuilder.create()
const rules = fixedSets(chain.genesis).newest

/** @param peers a validator's index or a follower's name for each. @param self its own index, if it is a validator. */
function aNode({ peers = [0, 1, 2, 3], self, blockIntervalMs = 0, answered = Promise.resolve() } = {}) {
  const mempool = new Mempool({ maxBytes: 1 << 28, maxBatches: 16_000, reservedAuthors: [], nextHeight: 1 })
  const clock = aClock()
  const offers = []
  const core = { context: { height: 1, voters: { ...rules, self } }, commitments: new Map() }
  const handover = new Handover({
    transport: {
      peers: () => peers.map((peer) => ({ peerId: peer, validator: typeof peer === 'number' ? peer : null })),
      ask: async (peer, _, { pushed }) => {
        for (const bytes of pushed)
          offers.push({
            peer,
            atMs: clock.nowMs(),
            id: decodeFrame(bytes, { ...rules, sha256 }).value.batch.id,
          })
        await answered
      },
    },
    clock,
    log: { debug() {} },
    core,
    mempool,
    sets: { next: rules },
    blockPace: { intervalMs: blockIntervalMs },
  })
  handover.start()
  const hold = (messages, isOwn) => {
    const batch = chain.batch(messages, isOwn ? 0 : 1)
    mempool.add({ batch, receivedAt: clock.nowMs(), from: { kind: 'restored' }, isPinned: isOwn })
    return batch.id
  }
  const peersOf = (id) => offers.filter((offer) => offer.id === id).map(({ peer }) => peer)
  return { core, handover, mempool, offers, hold, peersOf, pass: clock.pass }
}

test('an own batch goes to every validator, however many older ones of other nodes wait before it', async () => {
  const { hold, pass, peersOf } = aNode({ peers: [1, 2, 3, 'follower'], self: 0 })
  const [foreign] = Array.from({ length: 100 }, (_, at) => hold([aMessage(`${at}`)], false))
  const own = hold([aMessage('own')], true)
  await pass(2_000)
  assert.deepEqual([peersOf(own), peersOf(foreign)], [[1, 2, 3], []])
})

test('an own batch goes to four of many validators twice, and then to all', async () => {
  const { hold, pass, peersOf } = aNode({ peers: [0, 1, 2, 3, 4, 5, 6, 7] })
  const id = hold([aMessage('own')], true)
  await pass(2_000)
  assert.deepEqual(peersOf(id), [4, 5, 6, 7])
  await pass(2_000)
  assert.deepEqual(peersOf(id).slice(4), [0, 1, 2, 3])
  await pass(4_000)
  assert.deepEqual(peersOf(id).slice(8), [0, 1, 2, 3, 4, 5, 6, 7])
})

test('a height to which a quorum has committed pauses offers, for up to ten seconds', async () => {
  const { core, hold, pass, offers } = aNode({ peers: [1], self: 0 })
  hold([aMessage('own')], true)
  core.commitments = new Map([0, 1, 2].map((validator) => [validator, {}]))
  await pass(9_500)
  assert.equal(offers.length, 0)
  await pass(5_500)
  assert.equal(offers.length, 1)
  core.context.height += 1
  await pass(500)
  assert.equal(offers.length, 2)
})

test('a follower offers the batch of another node to one validator at a time', async () => {
  const { hold, pass, peersOf } = aNode()
  const id = hold([aMessage('relayed')], false)
  await pass(4_000)
  assert.deepEqual(peersOf(id), [1, 2])
})

test('a node that reaches no quorum offers every batch to whatever peers it has', async () => {
  for (const options of [{ peers: ['relay'] }, { peers: ['sentry'], self: 0 }, { peers: [3, 'sentry'] }]) {
    const { hold, pass, peersOf } = aNode(options)
    const ids = [hold([aMessage('own')], true), hold([aMessage('relayed')], false)]
    await pass(2_000)
    assert.deepEqual(ids.map(peersOf), [options.peers, options.peers])
  }
})

test('a batch is offered to every peer in the end, although the validators among them are a quorum', async () => {
  const peers = [1, 2, ...Array.from({ length: 20 }, (_, at) => `relay ${at}`)]
  const { hold, pass, peersOf } = aNode({ peers, self: 0 })
  const [own, foreign] = [hold([aMessage('own')], true), hold([aMessage('relayed')], false)]
  await pass(15_000)
  assert.deepEqual([new Set(peersOf(own)), peersOf(foreign)], [new Set([1, 2]), []])
  await pass(9_000)
  for (const id of [own, foreign]) assert.deepEqual(new Set(peersOf(id)), new Set(peers))
})

test('batches that stay in the pool do not keep later ones from being offered', async () => {
  const { core, hold, pass, offers } = aNode({ peers: ['relay'] })
  const ids = Array.from({ length: 130 }, (_, at) => hold([aMessage(`${at}`)], false))
  core.commitments = new Map([0, 1, 2].map((validator) => [validator, {}]))
  await pass(61_000)
  assert.deepEqual(new Set(offers.map(({ id }) => id)), new Set(ids))
})

test('the wait doubles with each offer, up to four seconds, and is longer if blocks are slow', async () => {
  const timesWith = async (blockIntervalMs) => {
    const { hold, pass, offers } = aNode({ peers: [1], blockIntervalMs })
    hold([aMessage('own')], true)
    await pass(16_000)
    return offers.map(({ atMs }) => atMs / 1_000)
  }
  assert.deepEqual(await timesWith(0), [1.5, 3.5, 7.5, 11.5, 15.5])
  assert.deepEqual(await timesWith(1_000), [4.5, 8.5, 12.5])
})

test('batches are offered oldest first, a quarter of a mebibyte for each round or block', async () => {
  const { handover, hold, pass, offers } = aNode({ peers: [1] })
  const ids = Array.from({ length: 30 }, (_, at) =>
    hold([aMessage('x'.repeat(50_000), { namespace: `${at}` })], true),
  )
  await pass(2_000)
  assert.equal(offers.length, 10)
  handover.onFinal([])
  assert.deepEqual(
    offers.map(({ id }) => id),
    ids.slice(0, 15),
  )
})

test('offers to a peer on a slow link do not pile up', async () => {
  const { promise: answered, resolve } = Promise.withResolvers()
  const { hold, pass, offers } = aNode({ peers: [1], answered })
  hold([aMessage('x'.repeat(200_000))], true)
  await pass(60_000)
  assert.equal(offers.length, 1)
  resolve()
  await pass(4_000)
  assert.equal(offers.length, 2)
})

test('a batch that falls due while a peer is busy is sent when the peer has answered, unless it is final by then', async () => {
  const { promise: answered, resolve } = Promise.withResolvers()
  const { mempool, hold, pass, peersOf } = aNode({ peers: [1], answered })
  hold([aMessage('first')], true)
  await pass(500)
  const ids = ['pending', 'final'].map((text) => hold([aMessage(text, { namespace: text })], true))
  await pass(8_000)
  assert.deepEqual(ids.map(peersOf), [[], []])
  mempool.settle({ batchIds: ids.slice(1), messageIds: [], nextHeight: 1 })
  resolve()
  await pass(1_000)
  assert.deepEqual(ids.map(peersOf), [[1], []])
})

test('while blocks are full, a chain is offered only if its first batch does not move, and then as a whole', async () => {
  const { handover, mempool, hold, pass, offers } = aNode({ peers: [0, 1, 2] })
  const ids = [hold([aMessage('0')], true)]
  for (let at = 1; at < 100; at++) ids.push(hold([aMessage(`${at}`), trailerOf(ids.slice(-1))], true))
  hold([aMessage('queued at every node')], false)
  const fullBlocks = async (count, takes) => {
    for (let at = 0; at < count; at++) {
      mempool.settle({ batchIds: ids.splice(0, takes), messageIds: [], nextHeight: 1 })
      handover.onFinal([{ bytes: { length: rules.limits.maxBlockBytes }, messages: [] }])
      await pass(250)
    }
  }
  await fullBlocks(16, 1)
  assert.equal(offers.length, 0)
  await fullBlocks(7, 0)
  assert.deepEqual(
    offers.filter(({ peer }) => peer === 0).map(({ id }) => id),
    ids,
  )
})

test('while blocks are full, a batch is not offered for following one that was overdue before it was made', async () => {
  const { handover, hold, pass, offers } = aNode({ peers: [0, 1, 2] })
  const large = (at, after) =>
    hold([aMessage(`${at}`.padEnd(200_000)), ...after.map((id) => trailerOf([id]))], true)
  const ids = [large(0, [])]
  const fullBlocks = async (count) => {
    for (let at = 0; at < count; at++) {
      handover.onFinal([{ bytes: { length: rules.limits.maxBlockBytes }, messages: [] }])
      await pass(250)
    }
  }
  for (const at of [1, 2]) ids.push(large(at, ids.slice(-1)))
  await fullBlocks(6)
  large(3, ids.slice(-1))
  await fullBlocks(7)
  assert.deepEqual([...new Set(offers.map(({ id }) => id))], ids)
})
