// The edges of the rules for "latest" and for covering a range. test/full/cpu/readers.test.ts has every reader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { consume, LightClient } from '../../../src/client/consumer/index.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { freezing } from '../../support/consuming.ts'
import { chainOf } from '../../support/proven-chain.ts'

async function aNode(height: number, { first = 1, validatorCount = 1, ...fields } = {}) {
  const chain = await chainOf(Array(height).fill(['log']), { validatorCount })
  const node = Object.assign(await ReadingNode.of(chain), fields)
  if (first > 1) await Array.fromAsync(chain.builder.store.prune({ whole: first, ids: first }))
  return node
}
const unready = (code: string) => ({ ready: { isReady: false, code, reason: code } })
const nodes = {
  'http://healthy': await aNode(6),
  'http://lagging': await aNode(4),
  'http://pruned': await aNode(6, { first: 4 }),
  'http://short': await aNode(1),
  'http://syncing': await aNode(4, unready('catching-up')),
  'http://cut-off': await aNode(4, unready('no-validators')),
  'http://halted': await aNode(6, unready('no-quorum')),
  'http://overstating': await aNode(4, { reportedHeight: 1_000 }),
  'http://foreign': await aNode(9, { validatorCount: 2 }),
}
const fetch = fetchOf(nodes)
const { trust } = nodes['http://healthy'].chain

/** Options of a client whose pauses take no real time. */
function over(...names: string[]) {
  let nowMs = 0
  const sleep = async (ms: number) => {
    nowMs += ms
  }
  return { nodes: names.map((name) => `http://${name}`), fetch, trust, now: () => nowMs, sleep }
}
const heightsOf = async (all) => (await Array.fromAsync(all, ({ height }) => height)).join(' ')
const read = (options, range = {}) => heightsOf(new Client(options).read('log', range)).catch(String)
/** Keeps the client from hedging, which on a slow machine would let the second node answer before the first. */
const stopTimers = (t) => t.mock.timers.enable({ apis: ['setTimeout'] })

test('a read goes to the node that has the newest and the oldest blocks', async (t) => {
  stopTimers(t)
  assert.equal(await read(over('lagging', 'healthy')), '1 2 3 4 5 6')
  assert.equal(await read(over('lagging', 'healthy'), { order: 'desc', from: 6 }), '6 5 4 3 2 1')
  assert.equal(await read(over('pruned', 'healthy')), '1 2 3 4 5 6')
  assert.equal(await read(over('pruned', 'healthy'), { from: 'oldest' }), '1 2 3 4 5 6')
})

test('a read combines an archive that lags with a current node that has pruned, unless they leave a gap', async (t) => {
  stopTimers(t)
  for (const names of [
    ['pruned', 'lagging'],
    ['lagging', 'pruned'],
  ]) {
    assert.equal(await read(over(...names)), '1 2 3 4 5 6')
    assert.equal(await read(over(...names), { order: 'desc' }), '6 5 4 3 2 1')
  }
  for (const order of ['asc', 'desc'])
    assert.match(
      await read({ ...over('pruned', 'short'), busyTimeoutMs: 0 }, { order }),
      /short is behind: it has blocks up to 1/,
    )
})

test('a read waits 3 s for a block that no node knows of, and busyTimeoutMs for a node that is catching up', async () => {
  for (const [name, range, cause, waitedMs] of [
    ['lagging', { to: 5 }, /is behind, or block 5 is not final yet: it has blocks up to 4/, 3_000],
    ['syncing', {}, /is behind: it has blocks up to 4, and is not ready \(catching-up\)/, 60_000],
  ]) {
    const options = over(name)
    assert.match(await read(options, range), cause)
    assert.equal(options.now(), waitedMs)
  }
})

test('a halted chain, blocks that a syncing node has, and a range without an end are read at once', async () => {
  assert.equal(await read(over('halted')), '1 2 3 4 5 6')
  assert.equal(await read(over('syncing'), { to: 4 }), '1 2 3 4')
  assert.equal(await read(over('healthy'), { to: Infinity }), '1 2 3 4 5 6')
  assert.equal(await read(over('halted'), { order: 'desc', from: Number.MAX_SAFE_INTEGER }), '6 5 4 3 2 1')
  assert.equal(await read(over('healthy'), { from: 50 }), '')
})

test('a bound far beyond a ready node fails, and the error says how to read without one', async () => {
  for (const range of [{ to: 100_007 }, { to: 999_999_999 }, { order: 'desc', from: 999_999_999 }])
    assert.match(await read(over('healthy'), range), /is not final yet: .* omit that bound/)
})

test("a node of another chain, or one that denies the read, does not extend a read's range", async (t) => {
  stopTimers(t)
  assert.equal(await read(over('healthy', 'foreign')), '1 2 3 4 5 6')
  const denying = (url, init) =>
    url.startsWith('http://healthy/v1/namespace') ? Response.json({}, { status: 403 }) : fetch(url, init)
  const denied = { ...over('pruned', 'healthy'), fetch: denying }
  assert.equal(await read(denied, { from: 'oldest' }), '4 5 6')
  assert.equal(await read(over('pruned'), { order: 'desc', to: 'oldest' }), '6 5 4')
  for (const order of ['asc', 'desc'])
    assert.match(await read(denied, { order }), /only has blocks from height 4/)
})

test('a read that needs pruned blocks only by default names the option that skips them', async () => {
  assert.match(await read(over('pruned')), /pass from: 'oldest'$/)
  assert.match(await read(over('pruned'), { order: 'desc' }), /pass to: 'oldest'$/)
  assert.match(await read(over('pruned'), { from: 2 }), /^(?!.*'oldest').*only has blocks from height 4/)
  await assert.rejects(new Client(over('pruned')).readPage('log'), {
    status: 410,
    message: /from: 'oldest'$/,
  })
})

test('a read fails if the only node that has the last blocks goes down', async (t) => {
  stopTimers(t)
  let requests = 0
  const dying = (url, init) =>
    url.startsWith('http://healthy') && requests++ > 0 ? Promise.reject(new Error('down')) : fetch(url, init)
  assert.match(await read({ ...over('lagging', 'healthy'), fetch: dying }), /but block 6 is final/)
})

test('a read behind a load balancer does not end at a node that is behind the one that reports', async () => {
  const through = (turns: string[]) => {
    let count = 0
    const balance = async (url, init) => {
      const name = turns[Math.min(count++, turns.length - 1)]
      const response = await fetch(url.replace('//all', `//${name}`), init)
      response.headers.set('diseq-node', name)
      return response
    }
    return { ...over('all'), fetch: balance }
  }
  for (const name of ['lagging', 'syncing']) {
    const turns = [name, 'healthy', name, 'healthy']
    assert.equal(await read(through(turns)), '1 2 3 4 5 6')
    assert.equal(await read(through(turns), { order: 'desc' }), '6 5 4 3 2 1')
  }
  const rarely = ['lagging', 'healthy', ...Array(20).fill('lagging'), 'healthy']
  assert.equal(await read(through(rarely)), '1 2 3 4 5 6')
})

test('a slow node of a halted chain is asked once, and counts', async (t) => {
  stopTimers(t)
  const options = over('lagging', 'halted')
  const slow = async (url, init) => {
    if (url === 'http://halted/v1/status') await options.sleep(300)
    return fetch(url, init)
  }
  assert.equal(await read({ ...options, fetch: slow }), '1 2 3 4 5 6')
  assert.equal(options.now(), 300)
})

test("a balancer's report still counts after only a cut-off node has responded for long", async () => {
  let statuses = 0
  const balance = async (url, init) => {
    const name = url.endsWith('/status') && statuses++ === 0 ? 'healthy' : 'cut-off'
    const response = await fetch(url.replace('//all', `//${name}`), init)
    response.headers.set('diseq-node', name)
    return response
  }
  const options = { ...over('all'), fetch: balance, catchUpTimeoutMs: 1_500 }
  assert.match(await read(options), /up to 4, but block 6 is final/)
})

test('an answer that says that its node is catching up ends no range, unless a ready node is at its height', async (t) => {
  stopTimers(t)
  const withoutStatus = (url, init) =>
    url === 'http://syncing/v1/status' ? new Response('', { status: 502 }) : fetch(url, init)
  const options = (...names) => ({ ...over('syncing', ...names), fetch: withoutStatus, catchUpTimeoutMs: 0 })
  const behind = /syncing is behind: it has blocks up to 4, but a node knows of later ones/
  assert.match(await read(options()), behind)
  assert.match(await read(options('short')), behind)
  assert.match(await read(options('cut-off')), behind)
  await assert.rejects(new Client(options()).namespaces(), behind)
  await assert.rejects(new Client(options()).usage(), /a node knows of later ones/)
  assert.equal(await read(options('lagging')), '1 2 3 4')
  assert.equal(await read(options('halted')), '1 2 3 4 5 6')
})

test('a cut-off node does not overrule one that is catching up at the same height', async (t) => {
  stopTimers(t)
  const options = { ...over('cut-off', 'syncing'), catchUpTimeoutMs: 0 }
  assert.match(await read(options), /syncing is behind: it has blocks up to 4/)
})

test('a second node that hangs delays only the first of several reads', async (t) => {
  const hanging = freezing(fetch, new Set(['http://frozen']))
  const client = new Client({ ...over('healthy', 'frozen'), fetch: hanging })
  await client.readPage('log')
  // Only short timers fire from now on, so a read that waited longer would never end.
  const start = setTimeout
  t.mock.method(globalThis, 'setTimeout', (action, ms) => start(ms <= 100 ? action : () => {}, ms))
  for (let count = 0; count < 5; count++) assert.equal((await client.readPage('log')).messages.length, 6)
})

test('the latest block of a consumer is one that a node proves', async (t) => {
  stopTimers(t)
  const items = (...names: string[]) => consume({ ...over(...names), namespace: 'log', to: 'latest' })
  await assert.rejects(items('overstating').next(), /cannot prove the final height that it reports/)
  assert.equal((await Array.fromAsync(items('overstating', 'foreign', 'healthy'))).at(-1).height, 6)
})

test('a light client does not take a pruned block that the other nodes lack for the end of the chain', async () => {
  const light = new LightClient(over('pruned', 'short'))
  assert.equal((await light.nextHeaders()).length, 1)
  await assert.rejects(light.nextHeaders(), /pruned has pruned block 2, and the other nodes are behind it/)
  // The claim alone must not stop it.
  const lying = (url, init) =>
    url.startsWith('http://short/v1/headers') ? Response.json({}, { status: 410 }) : fetch(url, init)
  const other = new LightClient({ ...over('short', 'lagging'), fetch: lying })
  assert.deepEqual([(await other.nextHeaders()).length, await other.nextHeaders()], [4, []])
})
