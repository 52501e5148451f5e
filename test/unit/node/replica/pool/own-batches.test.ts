// A node's own batches: trailers (O1), releases (O4), and renewal on a chain with eras (E6).
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  encodeMessage,
  isTrailer,
  predecessorsOf,
  releasedBy,
  trailerOf,
} from '../../../../../src/core/codec/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { powerChange } from '../../../../support/power-change.ts'
import { aPoolNode } from '../../../../support/submissions.ts'

/** Sends one request, and returns the batch that it made. */
async function send({ submissions, mempool }, ...messages) {
  const { kind, ids } = await submissions.submit(messages)
  assert.equal(kind, 'accepted')
  return [...mempool.inOrder()].find(({ batch }) => batch.messageIds.includes(ids[0])).batch
}

const inNamespace = (namespace, text = namespace) => aMessage(text, { namespace })
const textsOf = (batches) =>
  batches
    .flatMap(({ messages }) => messages.filter((each) => !isTrailer(each)))
    .map(({ data }) => `${Buffer.from(data)}`)
const pendingOf = ({ mempool }) => [...mempool.inOrder()].map(({ batch }) => batch)

describe("a follower's batches", () => {
  const isFollower = () => true
  const inEach = (...texts) => texts.map((text) => inNamespace(text[0], text))
  const contentsOf = (batches) => batches.map((batch) => textsOf([batch]).join())

  test('hold one namespace each, so that none waits for another namespace', async () => {
    const node = await aPoolNode({ isFollower })
    await send(node, ...inEach('a1', 'b1', 'a2'), aMessage('none'))
    await send(node, ...inEach('b2', 'a3'))
    const [a, b] = node.published
    assert.deepEqual(contentsOf(node.published), ['a1,a2', 'b1', 'none', 'b2', 'a3'])
    assert.deepEqual(node.published.map(predecessorsOf), [[], [], [], [b.id], [a.id]])
  })

  test('keep a group whole', async () => {
    const node = await aPoolNode({ isFollower })
    await node.submissions.submitGroup(inEach('a1', 'b1', 'a2'))
    assert.deepEqual(contentsOf(node.published), ['a1,b1,a2'])
  })

  test('are split when a restart turns the submission log into batches', async () => {
    const node = await aPoolNode({ isFollower, spacingMinMs: 1_000 })
    for (const text of ['a1', 'b1', 'a2', 'b2']) await node.submissions.submit(inEach(text))
    assert.deepEqual(contentsOf(pendingOf(node)), ['a1'])
    const restarted = await aPoolNode({ chain: node.chain, isFollower })
    assert.deepEqual(contentsOf(pendingOf(restarted)).sort(), ['a1', 'a2', 'b1,b2'])
  })
})

describe('trailers', () => {
  test('a batch names the newest pending batch of each of its namespaces, also after a restart', async () => {
    const node = await aPoolNode()
    const [a1, b1] = [await send(node, inNamespace('a')), await send(node, inNamespace('b'))]
    const a2 = await send(node, inNamespace('a', 'a2'))
    assert.deepEqual([a1, b1, a2].map(predecessorsOf), [[], [], [a1.id]])
    const restarted = await aPoolNode({ chain: node.chain })
    const mixed = await send(restarted, inNamespace('a', 'a3'), inNamespace('b', 'b2'), aMessage('none'))
    assert.deepEqual(predecessorsOf(mixed), [a2.id, b1.id])
    await restarted.finalize({ batches: [a1, b1, a2, mixed] })
    assert.deepEqual(predecessorsOf(await send(restarted, inNamespace('a', 'a4'))), [])
  })

  test('a trailer is in no block, and is not reported as refused', async () => {
    const node = await aPoolNode()
    const batches = [await send(node, aMessage('1')), await send(node, aMessage('2'))]
    assert.equal(node.mempool.stats().messages, 2)
    const { messages, refused } = await node.finalize({ batches })
    assert.deepEqual([messages.length, refused], [2, []])
  })

  test('a request of the most messages that a batch takes leaves room for trailers', async () => {
    const node = await aPoolNode({ chain: await ChainBuilder.create({ limits: { maxBatchMessages: 3 } }) })
    await send(node, ...'abcdefg'.split('').map((text) => aMessage(text)))
    assert.deepEqual(textsOf(node.published).join(''), 'abcdefg')
    assert.deepEqual(
      node.published.map(predecessorsOf),
      node.published.map((_, at, all) => (at === 0 ? [] : [all[at - 1].id])),
    )
  })

  test('many namespaces share a batch even if a trailer has room for only one predecessor', async () => {
    const node = await aPoolNode({ chain: await ChainBuilder.create({ limits: { maxMessageBytes: 64 } }) })
    for (const round of [1, 2])
      await send(node, ...Array.from({ length: 50 }, (_, at) => inNamespace(`${at}`, `${round}`)))
    assert.deepEqual(
      node.published.map(({ messages }) => messages.length),
      [50, 51],
    )
  })

  test('a restart keeps a batch behind its predecessor, whatever their saved times', async () => {
    const { chain, store } = await aPoolNode()
    const first = chain.batch([aMessage('1')])
    const second = chain.batch([aMessage('2'), trailerOf([first.id])])
    await store.saveStep({
      batches: [first, second].map((batch, at) => ({ batch, receivedAt: 9 - at, pinned: false })),
    })
    const { mempool } = await aPoolNode({ chain })
    assert.deepEqual(
      [...mempool.inOrder()].map(({ after }) => after),
      [[], [first.id]],
    )
  })

  test('a group without room for a trailer is accepted, and withheld until its predecessor is final', async () => {
    const before = await aPoolNode()
    const first = await send(before, aMessage('first'))
    const group = Array.from({ length: 10_000 }, (_, at) => aMessage(`${at}`))
    assert.equal((await before.submissions.submitGroup(group)).kind, 'accepted')
    const last = await send(before, aMessage('last'))
    assert.deepEqual(
      before.published.map(({ id }) => id),
      [first.id, last.id],
    )

    const node = await aPoolNode({ chain: before.chain })
    const [withheld] = predecessorsOf(last)
    assert.deepEqual(
      [...node.mempool.inOrder()].map(({ isWithheld }) => isWithheld),
      [false, true, false],
    )
    await node.finalize({ batches: [first] })
    assert.deepEqual(
      node.published.map(({ id }) => id),
      [withheld],
    )
  })

  test('once the pool refuses a batch, the later messages of its namespace are refused too', async () => {
    // The pool has room for a few small batches, but not for the large one.
    const node = await aPoolNode({ maxPoolBytes: 100_000, maxBytes: 300 })
    const large = aMessage('x'.repeat(50_000), { namespace: 'a' })
    const [refused, other] = await Promise.all([
      node.submissions.submit([inNamespace('a', 'before'), large, inNamespace('a', 'after')]),
      node.submissions.submit([inNamespace('b', 'b'.repeat(300))]),
    ])
    assert.deepEqual([refused.code, other.kind], ['pool-full', 'accepted'])
    assert.deepEqual(textsOf(node.published), ['before', 'b'.repeat(300)])
  })

  test('during a backlog a quiet namespace shares no batch with a flood', async () => {
    const node = await aPoolNode({ maxBytes: 1_000_000 })
    const flood = (round) =>
      Array.from({ length: 900 }, (_, at) => aMessage(`${round}`.padEnd(200), { namespace: `flood ${at}` }))
    for (const round of [1, 2, 3]) await send(node, ...flood(round))
    const [, quiet] = await Promise.all([send(node, ...flood(4)), send(node, aMessage('quiet'.padEnd(200)))])
    assert.equal(quiet.messages.length, 1)
  })
})

describe('releases', () => {
  const releasesOf = ({ published }) => published.map(releasedBy).filter((ids) => ids.length > 0)

  test('a batch is released once its predecessor has left the pool, and again while it waits', async () => {
    const node = await aPoolNode()
    const [, second] = [
      await send(node, aMessage('1')),
      await send(node, aMessage('2')),
      await send(node, aMessage('3')),
    ]
    await node.clock.pass(3_000)
    assert.deepEqual(releasesOf(node), [], 'not while the predecessor is pending')
    await node.finalize({ messages: [aMessage('1')] })
    await node.clock.pass(2_000)
    assert.deepEqual(releasesOf(node), [[second.id], [second.id], [second.id]])
    assert.equal(
      new Set(node.published.map(({ id }) => id)).size,
      node.published.length,
      'gossip drops duplicates',
    )
  })

  test('a slow block causes no release; two blocks that pass a batch over do, and so does a halt', async () => {
    let isComing = true
    const node = await aPoolNode({ isBlockComing: () => isComing })
    await send(node, aMessage('1'))
    await send(node, aMessage('2'))
    const counts = []
    for (const data of ['1', 'a', 'b', 'c', 'd']) {
      await node.finalize({ messages: [aMessage(data)] })
      await node.clock.pass(9_000)
      counts.push(releasesOf(node).length)
    }
    assert.deepEqual(counts, [0, 0, 1, 1, 2])
    isComing = false
    await node.clock.pass(500)
    assert.equal(releasesOf(node).length, 3)
  })

  test('a node that never gets the coming block still sends a release every ten seconds', async () => {
    const node = await aPoolNode({ isBlockComing: () => true })
    await send(node, aMessage('1'))
    const second = await send(node, aMessage('2'))
    await node.finalize({ messages: [aMessage('1')] })
    await node.clock.pass(25_000)
    assert.deepEqual(releasesOf(node), [[second.id], [second.id]])
  })

  test('an expired batch in the middle of a chain does not release the next', async () => {
    const node = await aPoolNode()
    const first = await send(node, aMessage('1'))
    await send(node, aMessage('2', { expiresAt: 1 }))
    const third = await send(node, aMessage('3'))
    await node.finalize()
    await node.clock.pass(3_000)
    assert.equal(pendingOf(node).length, 3, 'the expired batch stays, and links the other two')
    const restarted = await aPoolNode({ chain: node.chain })
    await restarted.clock.pass(3_000)
    assert.deepEqual([releasesOf(node), releasesOf(restarted)], [[], []])
    await restarted.finalize({ batches: [first] })
    await restarted.clock.pass(1_000)
    assert.deepEqual(
      [releasesOf(restarted), pendingOf(restarted).map(({ id }) => id)],
      [[[third.id]], [third.id]],
    )
  })
})

describe('with eras', () => {
  const eraBlocks = 16
  const askForEras = (node) =>
    node.finalize({ messages: [powerChange(node.chain, [1], { protocol: 2, eraBlocks })] })

  async function aNode(options = {}) {
    const node = await aPoolNode({ chain: await ChainBuilder.create({ validatorCount: 1 }), ...options })
    await node.finalize()
    return node
  }
  async function aNodeWithEras(options = {}) {
    const node = await aNode(options)
    await askForEras(node)
    await node.finalize()
    return node
  }
  const lastHeightsOf = (node) =>
    new Set(pendingOf(node).flatMap(({ messages }) => messages.flatMap(({ lastHeight }) => lastHeight ?? [])))

  test('messages that a node accepts while it catches up stay pending, in their order, under one last height', async () => {
    const node = await aNode()
    await send(node, aMessage('before eras'))
    await askForEras(node)
    const texts = ['before eras']
    for (let count = 0; count < 3 * eraBlocks; count++) {
      const { expired } = await node.finalize()
      texts.push(`${count}`)
      await send(node, aMessage(`${count}`))
      assert.deepEqual([expired, lastHeightsOf(node).size], [[], 1])
    }
    assert.deepEqual(textsOf(pendingOf(node)), texts)
    assert.deepEqual(textsOf(pendingOf(await aPoolNode({ chain: node.chain }))), texts)
  })

  test('a message from before eras is renewed although its expiry is more than an era away', async () => {
    const node = await aNode()
    await send(node, aMessage('distant', { expiresAt: 1_000 }))
    await askForEras(node)
    for (let count = 0; count < 2 * eraBlocks; count++) await node.finalize()
    assert.deepEqual(textsOf(pendingOf(node)), ['distant'])
  })

  test('what has no room for a last height stays whole and in order until the first era; the rest is renewed', async () => {
    const limits = { maxMessageBytes: 4_096, maxBatchBytes: 8_192 }
    let node = await aPoolNode({ chain: await ChainBuilder.create({ validatorCount: 1, limits }) })
    const overheadBytes = encodeMessage(aMessage('')).length
    const sized = (bytes, name) => aMessage(`${name}`.padEnd(bytes - overheadBytes))
    const hundred = (name, bytes) => Array.from({ length: 100 }, (_, at) => sized(bytes, `${name} ${at}`))
    const [first, large, last] = [sized(4_088, 'first'), sized(4_089, 'large'), sized(20, 'last')]
    // Below 128 bytes, their number would fill a batch before their size does.
    await send(node, first, sized(20, 'beside'), large, ...hundred('single', 130))
    assert.equal((await node.submissions.submitGroup(hundred('group', 80))).kind, 'accepted')
    await send(node, last)
    const texts = textsOf(pendingOf(node))
    const sizes = () => pendingOf(node).map((batch) => textsOf([batch]).length)
    const before = sizes()
    await node.finalize()
    await askForEras(node)
    while (node.chain.state.height < node.chain.state.nextSet.firstEra - 2) {
      await node.finalize()
      if (node.chain.state.height % 5 === 0) node = await aPoolNode({ chain: node.chain })
      assert.deepEqual([textsOf(pendingOf(node)), sizes()], [texts, before])
    }
    assert.equal((await node.finalize()).expired.length, 101)
    const isRenewed = (text) => !/^(large|group)/.test(text)
    assert.equal(node.mempool.stats().messages, texts.filter(isRenewed).length)
    const leased = pendingOf(node).filter(({ messages }) => messages[0].lastHeight > node.chain.state.height)
    assert.deepEqual(textsOf(leased), texts.filter(isRenewed))
  })

  test('a flood’s backlog still counts against its namespace and client after a renewal and a restart', async () => {
    const node = await aNodeWithEras()
    await node.submissions.submit([inNamespace('flood', 'x'.repeat(10_000))], 'client', { client: 'flooder' })
    const hasRoom = ({ own }, namespace, client) =>
      own.shares.haveRoomFor([{ message: { namespace }, client }], 5_000)
    const [{ id }] = pendingOf(node)
    while (node.mempool.get(id) !== undefined) await node.finalize()
    assert.equal(hasRoom(node, 'quiet', 'flooder'), false)
    for (const each of [node, await aPoolNode({ chain: node.chain })])
      assert.deepEqual([hasRoom(each, 'flood'), hasRoom(each, 'quiet')], [false, true])
  })

  test('a logged message has the lease of the pending ones, so that it cannot outlive them after a crash', async () => {
    const node = await aNodeWithEras({ spacingMinMs: 1_000 })
    await send(node, aMessage('first'))
    for (let count = 0; count < eraBlocks / 4; count++) await node.finalize()
    await node.submissions.submit([aMessage('logged')])
    const [{ messages }] = await node.store.loadLog()
    assert.equal(messages[0].message.lastHeight, pendingOf(node)[0].messages[0].lastHeight)
  })

  test('a client’s own expiry is not extended', async () => {
    const node = await aNodeWithEras()
    const expiresAt = node.chain.state.height + eraBlocks
    await send(node, aMessage('expires', { expiresAt }), aMessage('stays'))
    while (node.chain.state.height < expiresAt - 1) await node.finalize()
    assert.equal(node.mempool.stats().messages, 2)
    assert.equal((await node.finalize()).expired.length, 1)
    assert.equal(node.mempool.stats().messages, 1)
  })

  test('a node that has skipped an era renews no message, whatever its clock says', async () => {
    const node = await aNodeWithEras()
    await send(node, inNamespace('a', 'old'))
    node.clock.nowMs = () => node.chain.state.time + 3_600_000
    await send(node, inNamespace('b', 'accepted by a fast clock'))
    for (let count = 0; count < 2 * eraBlocks; count++) await node.chain.addBlock()
    assert.deepEqual(pendingOf(await aPoolNode({ chain: node.chain })), [])
    assert.deepEqual(await node.store.loadPool(), [])
  })
})
