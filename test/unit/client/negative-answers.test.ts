// Protocol CL7 for reads: what nodes that are not ready say of things that they lack, and what clients make of it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pollMs } from '../../../src/client/transport/retries.ts'
import { Client, VerifiedClient } from '../../../src/client/index.ts'
import { consume } from '../../../src/client/consumer/index.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { ReadingNode } from '../../support/chains/reading-node.ts'
import { chainOf, idsOf } from '../../support/proven-chain.ts'

/** Its newest attester list is of its own height. */
async function aNode(height: number, code?: string, fields = {}) {
  const node = await ReadingNode.of(await chainOf(Array(height).fill(['log']), { validatorCount: 1 }))
  const list = { height, threshold: 1, attesters: [], attestations: [] }
  node.attesters = async () => ({ cards: [], lists: [list], newest: list })
  return Object.assign(node, fields, code && { ready: { isReady: false, code, reason: code } })
}
const nodes = {
  'http://healthy': await aNode(4),
  'http://lagging': await aNode(2),
  'http://syncing': await aNode(2, 'catching-up'),
  'http://outdated': await aNode(2, 'outdated', { bestKnownHeight: () => 4 }),
  'http://cut-off': await aNode(2, 'no-validators'),
}
const fetch = fetchOf({ ...nodes, 'http://restarted': await aNode(3, 'no-validators') })
const { chain } = nodes['http://healthy']
const [[early], [late]] = [await idsOf(chain, 1), await idsOf(chain, 4)]
const absent = 'ab'.repeat(32)

function over(...names: string[]) {
  return { nodes: names.map((name) => `http://${name}`), fetch, trust: chain.trust, catchUpTimeoutMs: 0 }
}
const clientOf = (...names: string[]) => new Client(over(...names))

test('absence is not concluded from nodes that know they are behind', async () => {
  for (const lookUp of [
    (options) => new Client(options).message(absent),
    (options) => new Client(options).proof(absent),
    (options) => new Client(options).proof(absent, { height: 3 }),
    (options) => new Client(options).setChain(),
    async (options) => (await new Client(options).evidence())[0],
    (options) => new VerifiedClient(options).message(absent),
    async (options) => (await new VerifiedClient(options).updateTrust()).sets[1],
  ]) {
    for (const names of [['syncing'], ['outdated'], ['cut-off', 'syncing'], ['down', 'syncing']])
      await assert.rejects(lookUp(over(...names)), { code: 'busy', message: /is behind/ }, `${lookUp}`)
    for (const names of [['cut-off'], ['syncing', 'healthy'], ['healthy', 'syncing']])
      assert.equal(await lookUp(over(...names)), undefined)
  }
})

test('a lookup waits until its node has caught up, and a wait outlasts that limit', async () => {
  for (const [method, catchUpTimeoutMs] of [
    ['message', undefined],
    ['wait', 0],
  ] as const) {
    let name = 'syncing'
    const client = new VerifiedClient({
      ...over('own'),
      catchUpTimeoutMs,
      now: () => 0,
      fetch: (url, init) => fetch(String(url).replace('own', name), init),
      sleep: async () => {
        name = 'healthy'
      },
    })
    assert.equal((await client[method](late))?.block.header.height, 4)
  }
})

test('a node that was catching up is still waited for after its restart', async () => {
  const lastOf = async (items) => (await Array.fromAsync(items)).findLast(({ id }) => id)?.height
  for (const call of [
    async (options) => (await new Client(options).message(late))?.height,
    async (options) => (await new VerifiedClient(options).message(late))?.block.header.height,
    (options) => lastOf(new Client(options).read('log')),
    (options) => lastOf(consume({ ...options, namespace: 'log', to: 'latest' })),
  ]) {
    const states = ['syncing', 'restarted', 'restarted', 'healthy']
    const options = {
      ...over('own'),
      catchUpTimeoutMs: undefined,
      now: () => 0,
      fetch: (url, init) => fetch(String(url).replace('own', states[0]), init),
      sleep: async (ms) => {
        if (ms === pollMs && states.length > 1) states.shift()
      },
    }
    assert.equal(await call(options), 4, `${call}`)
  }
})

test('a consumer that starts at the latest block remembers a node that was catching up through an outage', async () => {
  const states = ['syncing', 'down', 'cut-off', 'cut-off', 'healthy']
  const items = consume({
    ...over('own'),
    namespace: 'log',
    from: 'latest',
    onFailure() {},
    fetch: (url, init) => fetch(String(url).replace('own', states[0]), init),
    // The consumer pauses this long before it starts another search.
    sleep: async (ms) => void (ms === 500 && states.length > 1 && states.shift()),
  })
  assert.equal((await items.next()).value.cursor.from, 5)
  await items.return()
})

test('a node that is behind still answers for its blocks, and can be polled', async () => {
  const client = clientOf('syncing')
  const pending = 'cd'.repeat(32)
  nodes['http://syncing'].pendingIds.add(pending)
  assert.ok(await new VerifiedClient(over('syncing')).message(early))
  assert.ok(await client.proof(early))
  assert.equal(await client.proof(absent, { height: 2 }), undefined)
  assert.equal(await client.message(absent, { height: 2 }), undefined)
  assert.equal(await client.proof(pending), undefined)
  assert.equal(await client.block(3), undefined)
})

test('only a node that is not ready marks its negative answers, with the same status', async () => {
  for (const path of [
    '/v1/blocks/9',
    `/v1/blocks/${absent}`,
    '/v1/blocks?from=9',
    '/v1/headers?from=9',
    '/v1/namespaces/none/messages',
    '/get/block/9',
    '/get/height',
  ]) {
    const replies = await Promise.all(Object.keys(nodes).map((node) => fetch(node + path)))
    assert.deepEqual(
      replies.map(({ headers }) => headers.get('diseq-not-ready')),
      [null, null, 'catching-up', 'catching-up', 'no-validators'],
    )
    assert.equal(new Set(replies.map(({ status }) => status)).size, 1)
  }
})

test('a node that is not ready tells no relayer that there is nothing newer', async () => {
  for (const node of ['http://syncing', 'http://cut-off']) {
    for (const path of ['/v1/attesters', '/v1/attestations?namespace=a&from=3'])
      assert.equal((await fetch(node + path)).status, 503)
    const { newest, changes } = await (await fetch(`${node}/v1/attesters?stale=true`)).json()
    assert.deepEqual([newest, changes.length], [undefined, 1])
  }
})

test('the latest validators and attesters come from a current node', async () => {
  for (const name of ['lagging', 'syncing', 'cut-off']) {
    assert.equal((await clientOf(name, 'healthy').attesters()).newest?.height, 4)
    assert.equal(await clientOf(name, 'healthy').rangeAttestations('a', { from: 5 }), undefined)
  }
  assert.equal((await clientOf('cut-off', 'healthy').validators())?.height, 5)
  assert.equal((await clientOf('cut-off', 'down').validators())?.height, 3)
  assert.equal((await clientOf('cut-off').attesters()).changes.length, 1)
})

test('a wait for a message does not end with the 404 of a node that is behind', async () => {
  await assert.rejects(clientOf('syncing').wait(late, { timeoutMs: 0 }), { code: 'timeout' })
})

test("a consumer's lag includes the blocks that its nodes know they lack", async () => {
  const progressAt = async (names: string[], cursor?) => {
    for await (const item of consume({ ...over(...names), namespace: 'log', cursor }))
      if (item.kind === 'progress') return item
    return assert.fail()
  }
  const { lag, cursor } = await progressAt(['outdated'])
  assert.equal(lag, 2)
  assert.equal((await progressAt(['outdated', 'down'], cursor)).lag, 2)
  assert.equal((await progressAt(['outdated', 'lagging'], cursor)).lag, 0, 'one claim is not enough')
  assert.equal((await progressAt(['cut-off'], cursor)).lag, 0)
})

test("a wait does not take another message's state from a cache for its own", async () => {
  const client = new Client({
    nodes: ['http://cached', 'http://own'],
    onFailure: () => undefined,
    fetch: async (url) => {
      const { hostname, pathname } = new URL(String(url))
      if (pathname !== '/v1/messages/states') return Response.json({ ids: ['own'] })
      const state =
        hostname === 'own'
          ? { id: 'own', state: 'final', height: 2, index: 7 }
          : { id: early, state: 'final', height: 1, index: 0 }
      return Response.json({ messages: [state] })
    },
  })
  assert.deepEqual(await client.send({ data: Uint8Array.of(1) }, { wait: true }), [
    { id: 'own', state: 'final', height: 2, index: 7 },
  ])
})

test('an error whose JSON cannot become a string fails only its own node', async () => {
  for (const status of [404, 500])
    for (const body of [{ toString: 1 }, { detail: { toString: 1 } }]) {
      const faulty = async (url: string | URL, init?: RequestInit) =>
        String(url).startsWith('http://faulty') ? Response.json(body, { status }) : fetch(url, init)
      const client = new Client({ nodes: ['http://faulty', 'http://healthy'], fetch: faulty })
      assert.equal((await client.block(1))?.header.height, 1)
    }
})
