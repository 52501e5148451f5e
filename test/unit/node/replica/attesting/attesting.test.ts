import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AttestReply, encodeRange, hexToBytes } from '../../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { Ranges } from '../../../../../src/node/replica/attesting/ranges.ts'
import { sequenceRoot } from '../../../../../src/core/sequencing/index.ts'
import { AttestingWorld, follower } from '../../../../support/ethereum/attesting-world.ts'
import { aMessage } from '../../../../support/chain-builder.ts'
import { idsOf, there } from '../../../../support/proven-chain.ts'

const block = (height: number) => ({ kind: 'block', height, isForAll: false }) as const
const batch = (from: number, to: number, namespace = 'a') =>
  ({ kind: 'batch', namespace, from, to, isForAll: false }) as const
const signersOf = (reply: AttestReply | undefined) => reply?.attestations.map(({ validator }) => validator)
const wordOf = (world: AttestingWorld, validator: number, height = 1) =>
  world.wordOf(validator, 'block', hexToBytes(there(world.chain.builder.store.blockIdAt(height))))
const plain = (attestations: AttestReply['attestations'] = []) =>
  attestations.map(({ validator, address, card, signature }) => [
    validator,
    Buffer.concat([address, card, signature]),
  ])
const off = { attestingKey: undefined }

test('a validator signs its own final blocks, waits a moment for the next, and signs none that does not come', async () => {
  const world = await AttestingWorld.create()
  await world.start([1])
  const early = world.node(1).answer(block(2), world.peerId(0))
  await world.addBlock()
  assert.deepEqual((await world.result(early)).attestations, [await wordOf(world, 1, 2)])
  for (const height of [1, 2, 1])
    assert.deepEqual((await world.answerOf(1, block(height))).attestations, [await wordOf(world, 1, height)])
  for (const request of [
    block(3),
    block(200),
    batch(1, 3),
    { kind: 'attesters', height: 3, cards: [0, 2, 3].map((at) => world.keyOf(at)) } as const,
  ]) {
    const before = world.scheduler.nowMs
    assert.deepEqual(await world.answerOf(1, request), { attestations: [], declined: [1] })
    assert(world.scheduler.nowMs - before >= 2_000)
  }
  const since = world.scheduler.nowMs
  assert.deepEqual(signersOf(await world.answerOf(1, block(1_000))), [])
  assert.equal(world.scheduler.nowMs, since, 'a distant block is not awaited')
})

test('nodes that do not attest, are no validators, stand before a fork or miss their signer sign nothing', async () => {
  const world = await AttestingWorld.create()
  await world.start([0], off)
  await world.start([1])
  await world.start([2], {
    attestingKey: { ...world.keyOf(2), sign: () => Promise.reject(new Error('away')) },
  })
  await world.start([3], { attestingKey: { ...world.keyOf(3), sign: () => new Promise(() => undefined) } })
  await world.start([follower], { attestingKey: world.keyOf(0) })
  await world.pass()
  const requests = [block(1), batch(1, 1), { kind: 'attesters', height: 1, cards: [] } as const]
  for (const request of requests) assert.deepEqual(signersOf(await world.answerOf(1, request)), [1])
  world.node(1).halt()
  for (const at of [0, 1, 2, 3, follower])
    for (const request of requests) assert.deepEqual(signersOf(await world.answerOf(at, request)), [])
  assert(
    world.asked.every(({ from }) => from !== 0),
    'a node with the option off asks nobody by itself',
  )
})

test('a validator that may prune signs blocks and lists, but no range', async () => {
  const world = await AttestingWorld.create()
  await world.start([0], { declinesRanges: true })
  await world.start([1, 2, 3])
  await world.pass()
  for (const request of [block(1), { kind: 'attesters', height: 1, cards: [] } as const])
    assert.deepEqual(signersOf(await world.answerOf(0, request)), [0])
  const reply = await world.result(world.node(0).all(batch(1, 1)))
  assert.deepEqual([reply?.attestations.map(({ validator }) => validator), reply?.declined], [[1, 2, 3], [0]])
})

test('new signatures come 20 a second at most, and known ones at once', async () => {
  const world = await AttestingWorld.create()
  while (world.height < 10) await world.addBlock()
  await world.start([0])
  const all = () =>
    world.result(
      Promise.all(
        Array.from({ length: 10 }, (_, at) => world.node(0).answer(block(at + 1), world.peerId(1))),
      ),
    )
  await all()
  const before = world.scheduler.nowMs
  assert(before >= 450, `${before} ms`)
  await all()
  assert.equal(world.scheduler.nowMs, before)
})

test('each validator speaks for itself alone, and one that does not know the question is left out', async () => {
  const world = await AttestingWorld.create([1, 1, 1, 1, 1])
  await world.start([0, 2])
  await world.start([4], off)
  const words = await Promise.all([0, 1, 2, 3].map((at) => wordOf(world, at)))
  world.answering.set(1, { attest: () => ({ attestations: words, declined: [3] }) })
  world.answering.set(3, {})
  const reply = await world.result(world.node(0).all(block(1)))
  assert.deepEqual([plain(reply?.attestations), reply?.declined], [plain(words.slice(0, 3)), [4]])
})

test('a follower asks three validators for all, and no false reply replaces a correct one', async () => {
  for (const byzantine of [0, 1, 2]) {
    const world = await AttestingWorld.create()
    await world.start([0, 1, 2, 3, follower].filter((at) => at !== byzantine))
    const words = await Promise.all([0, 1, 2, 3].map((at) => wordOf(world, at)))
    const { address, signature } = there(words[byzantine])
    for (const lie of [{ signature: new Uint8Array(64) }, { address, signature }]) {
      const attestations = words.map((word, at) => (at === byzantine ? word : { ...word, ...lie }))
      world.answering.set(byzantine, { attest: () => ({ attestations, declined: [] }) })
      assert.deepEqual(
        plain((await world.result(world.node(follower).all(block(1))))?.attestations),
        plain(words),
      )
      await world.pass(1_500)
    }
    assert.equal(world.asked.filter(({ from }) => from === follower).length, 2 * 3)
  }
})

test('a frozen validator does not cost a node without a vote the answers of the others', async () => {
  const world = await AttestingWorld.create()
  await world.start([0, 1, 2, follower])
  world.answering.set(3, { attest: () => new Promise(() => undefined) })
  assert.deepEqual(signersOf(await world.result(world.node(follower).all(block(1)))), [0, 1, 2])
})

test('a validator that left still signs, for contracts that are behind', async () => {
  const world = await AttestingWorld.create([1, 1, 1, 0])
  await world.start([0, 3])
  assert.deepEqual(signersOf(await world.result(world.node(0).all(block(1)))), [0, 3])
})

test('of 1,000 questions equal ones share an answer, too many are refused, and peers get 20 a second', async () => {
  const world = await AttestingWorld.create()
  await world.start([0, 1], off)
  const questions = Array.from({ length: 1_000 }, (_, at) => world.node(0).all(batch(1, 1, `${at % 100}`)))
  assert.equal(questions.filter((question) => question === undefined).length, 10 * (100 - 4 - 64))
  await world.result(Promise.all(questions))
  assert.equal(world.asked.length, 68)
  assert.equal(world.asked.filter(({ atMs }) => atMs < 1_000).length, 20)
})

test('a range has the messages of its namespace alone, and is not signed without all its blocks', async () => {
  const world = await AttestingWorld.create()
  for (const namespace of ['a', 'ab', 'a']) await world.addBlock([aMessage(`${world.height}`, { namespace })])
  const { store } = world.chain.builder
  const reading = {
    firstHeight: 1,
    readHeaders: store.readHeaders.bind(store),
    readContent: store.readContent.bind(store),
  }
  await world.start([0])
  // It has pruned before the question, and the other two do so while they read.
  await world.start([1], { store: { ...reading, firstHeight: 3 } as never })
  await world.start([2], { store: { ...reading, readContent: async () => undefined } as never })
  await world.start([3], { store: { ...reading, readHeaders: () => store.readHeaders(3, 2) } as never })
  const root = sequenceRoot([...(await idsOf(world.chain, 2)), ...(await idsOf(world.chain, 4))], sha256)
  assert.deepEqual(await world.result(world.node(0).all(batch(2, 4))), {
    attestations: [await world.wordOf(0, 'batch', encodeRange({ ...batch(2, 4), count: 2, root }))],
    declined: [1, 2, 3],
  })
  assert.deepEqual(signersOf(await world.answerOf(1, batch(3, 4))), [1])
})

test('a range ends with the block that exceeds 8 MiB, and 16 ranges wait at most', async () => {
  const messages = [{ id: '00'.repeat(32), message: { namespace: 'a', data: new Uint8Array(2 ** 20 - 200) } }]
  const root = sequenceRoot(
    messages.map(({ id }) => id as never),
    sha256,
  )
  const readHeaders = async (from: number, length: number) =>
    Array.from({ length }, (_, at) => ({
      header: { height: from + at, namespaceCount: 1, sequenceRoot: root },
    }))
  const store = { firstHeight: 1, readHeaders, readContent: async () => ({ messages }) }
  const ranges = new Ranges({
    store,
    head: { state: { height: 100 } },
    clock: { elapsedMs: () => 0 },
  } as never)
  const found = await Promise.all(Array.from({ length: 18 }, (_, at) => ranges.of(batch(1 + at, 100))))
  assert.deepEqual(
    found.map((range) => (typeof range === 'object' ? [range.to - range.from + 1, range.count] : range)),
    [...Array(17).fill([9, 9]), 'busy'],
  )
})
