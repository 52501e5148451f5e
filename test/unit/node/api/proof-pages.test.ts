// The parameters `waitMs` and `maxBytes` of the routes that a consumer reads.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { createServer } from '../../../../src/node/api/index.ts'
import { asSpans, verifyNamespace, verifySpans } from '../../../../src/proofs/index.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { serverOf } from '../../../support/chain-node.ts'
import { LiveNode } from '../../../support/chains/live-node.ts'
import { provenChain } from '../../../support/proven-chain.ts'
import { waitFor } from '../../../support/wait.ts'

const routes = { '/v1/namespace-proofs': verifyNamespace, '/v1/span-proofs': verifySpans }
const entry = (text: string, namespace = 'log') => aMessage(text, { namespace })

/** A node whose timers stand still. */
async function aNode(t: TestContext) {
  const node = new LiveNode(await provenChain({ validatorCount: 1 }))
  const app = serverOf(node).app
  await app.ready()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const hold = async (url: string) => {
    const reply = app.inject(url).then((response) => response)
    while (node.heldCount === 0) await setImmediate()
    return { reply }
  }
  const heldCount = () => setImmediate().then(() => node.heldCount)
  return { node, app, hold, heldCount }
}

for (const [route, verify] of Object.entries(routes)) {
  test(`${route} holds a request until a block has a message of its namespace`, async (t) => {
    const { node, hold, heldCount } = await aNode(t)
    const { reply } = await hold(`${route}?namespace=log&from=1&waitMs=20000`)
    await node.makeBlock([entry('a', 'other')])
    assert.equal(await heldCount(), 1)
    await node.makeBlock([entry('b')])
    assert.equal(await heldCount(), 0)
    assert.equal(verify({ trust: node.chain.trust, proof: (await reply).body }).block.header.height, 2)
  })

  test(`${route} ends a proof soon after maxBytes, and has at least one block`, async () => {
    const node = new LiveNode(await provenChain({ validatorCount: 1, rules: { protocol: 4 } }))
    for (let height = 1; height <= 40; height++)
      await node.makeBlock([entry(`${height}`.padEnd(968)), entry(`${height}`.padEnd(5_000), 'other')])
    const { app } = serverOf(node)
    const countOf = async (from: number, maxBytes: number) => {
      const { body } = await app.inject(`${route}?namespace=log&from=${from}&maxBytes=${maxBytes}`)
      return asSpans(verify({ trust: node.chain.trust, proof: body, from })).blocks.length
    }
    for (const from of [3, 16])
      assert.deepEqual(
        [
          await countOf(from, 0),
          await countOf(from, 2_999),
          await countOf(from, 3_000),
          await countOf(from, 20_500),
        ],
        [1, 3, 4, 21],
      )
  })
}

test('blocks without a message of the namespace end a wait after a while, or at the end of the range', async (t) => {
  const { node, hold, heldCount } = await aNode(t)
  const quiet = await hold('/v1/namespace-proofs?namespace=log&from=1&waitMs=20000')
  await node.makeBlock([entry('a', 'other')])
  t.mock.timers.tick(499)
  assert.equal(await heldCount(), 1)
  t.mock.timers.tick(1)
  assert.equal((await quiet.reply).statusCode, 200)
  for (const url of ['/v1/span-proofs?namespace=log&from=2&to=2', '/v1/headers?from=3']) {
    const { reply } = await hold(`${url}&waitMs=20000`)
    await node.makeBlock()
    assert.equal(await heldCount(), 0)
    assert.equal((await reply).statusCode, 200)
  }
})

test('on a busy chain, a request is held although it has missed blocks, unless one has its message or they are many', async (t) => {
  const { node, app, hold, heldCount } = await aNode(t)
  const urlOf = (from: number) => `/v1/span-proofs?namespace=log&from=${from}&waitMs=20000`
  await node.makeBlock([entry('a', 'other')])
  await node.makeBlock([entry('b')])
  await node.makeBlock([entry('c', 'other')])
  const quiet = await hold(urlOf(3))
  assert.equal((await app.inject(urlOf(1))).statusCode, 200)
  assert.equal(await heldCount(), 1)
  t.mock.timers.tick(500)
  assert.equal((await quiet.reply).statusCode, 200)
  for (let made = 0; made < 16; made++) await node.makeBlock()
  assert.equal((await app.inject(urlOf(3))).statusCode, 200)
})

test('the more requests a client has waiting, the longer other blocks are collected, but not its messages', async (t) => {
  const node = new LiveNode(await provenChain({ validatorCount: 1 }))
  const server = createServer(node, { rateLimit: { requestsPerSecond: 8, burst: 100 } })
  t.after(() => server.close())
  await server.app.ready()
  t.mock.timers.enable({ apis: ['setTimeout'] })
  for (const [count, remoteAddress] of ['192.0.2.1', '192.0.2.1', '192.0.2.1', '192.0.2.2'].entries()) {
    void server.app.inject({ url: '/v1/span-proofs?namespace=log&from=1&waitMs=20000', remoteAddress }).then()
    while (node.heldCount === count) await setImmediate()
  }
  const heldAfter = (ms: number) => {
    t.mock.timers.tick(ms)
    return setImmediate().then(() => node.heldCount)
  }
  await node.makeBlock([entry('a', 'other')])
  assert.deepEqual([await heldAfter(499), await heldAfter(1), await heldAfter(500)], [4, 2, 1])
  await node.makeBlock([entry('b')])
  assert.equal(await heldAfter(0), 0)
})

test('consumers cannot use up the rate limit of a writer at their address', async (t) => {
  const node = new LiveNode(await provenChain({ validatorCount: 1 }))
  const server = createServer(node, { rateLimit: { requestsPerSecond: 1, burst: 3 }, now: () => 0 })
  t.after(() => server.close())
  const statusOf = async (request) =>
    (await server.app.inject({ remoteAddress: '192.0.2.1', ...request })).statusCode
  const urls = ['/v1/headers?from=1', ...Object.keys(routes).map((route) => `${route}?namespace=log&from=1`)]
  for (const status of [404, 429]) for (const url of urls) assert.equal(await statusOf({ url }), status)
  assert.equal(await statusOf({ method: 'POST', url: '/v1/messages', payload: { data: 'AA==' } }), 202)
})

test('a wait ends with 404 at its time, beyond the limit of waits, and when the node stops', async () => {
  const node = new LiveNode(await provenChain({ validatorCount: 1 }))
  const server = createServer(node, { maxConnections: 1 })
  const statusOf = async (waitMs: number) =>
    (await server.app.inject(`/v1/headers?from=1&waitMs=${waitMs}`)).statusCode
  assert.equal(await statusOf(1), 404)
  const held = statusOf(20_000)
  await waitFor('the request to be held', () => node.heldCount === 1)
  assert.equal(await statusOf(20_000), 404)
  assert.equal(node.heldCount, 1)
  // Streams count against the same limit.
  assert.equal((await server.app.inject({ url: '/v1/stream', payloadAsStream: true })).statusCode, 503)
  await server.close()
  assert.equal(await held, 404)
})
