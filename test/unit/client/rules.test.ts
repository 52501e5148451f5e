// The client's rules (protocol CL1, CL2, CL4 and CL5), case by case. The client's simulation combines them.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { abandonSends } from '../../../src/client/client.ts'
import { Client, type ClientOptions, VerifiedClient } from '../../../src/client/index.ts'
import { messageIdOf } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { consume, LightClient } from '../../../src/client/consumer/index.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { chainOf, idsOf } from '../../support/proven-chain.ts'
import { waitFor } from '../../support/wait.ts'

const [own, other] = ['a', 'b'].map((digit) => digit.repeat(64))
const message = (timestamp: number) => ({ timestamp, data: Uint8Array.of(1) })
const idOf = (timestamp: number) => messageIdOf(message(timestamp), sha256)
const failure = (code: string) => new TypeError('fetch failed', { cause: { code } })

function aNode(id: string, chain = own) {
  const node = { stored: [] as number[], finals: new Set<string>(), fault: undefined, serve }
  async function serve(url: URL, { headers, body }) {
    const reply = (status: number, json: object) =>
      Response.json(json, { status, headers: { 'diseq-node': id, 'diseq-genesis-hash': chain } })
    if ((headers['diseq-genesis-hash'] ?? chain) !== chain)
      return reply(409, { type: 'urn:diseq:problem:other-chain' })
    if ((headers['diseq-node'] ?? id) !== id) return reply(412, {})
    if (url.pathname === '/v1/status')
      return reply(200, { finalHeight: 1, genesisHash: chain, isReady: true })
    const stateOf = (each) =>
      node.finals.has(each) ? 'final' : node.stored.map(idOf).includes(each) ? 'pending' : 'unknown'
    if (url.pathname === '/v1/messages/states')
      return reply(200, {
        messages: JSON.parse(body).ids.map((each) => ({
          id: each,
          state: stateOf(each),
          height: 1,
          index: 0,
        })),
      })
    const timestamps = JSON.parse(body).map(({ timestamp }) => timestamp)
    node.stored.push(...timestamps)
    return reply(202, { ids: timestamps.map(idOf) })
  }
  return node
}

/** @param hosts by name; change them to put another node at an address. Time passes only while the client sleeps. */
function clientOf(hosts, options: Partial<ClientOptions> = {}) {
  const [reported, open] = [[] as string[], new Set<AbortSignal>()]
  let nowMs = 0
  const fetch = async (input, init) => {
    const url = new URL(input)
    const node = hosts[url.hostname]
    open.add(init.signal)
    init.signal.addEventListener('abort', () => open.delete(init.signal))
    try {
      await turn()
      if (node === undefined) throw failure('ECONNREFUSED')
      return (await node.fault?.(url)) ?? (await node.serve(url, init))
    } finally {
      open.delete(init.signal)
    }
  }
  const sleep = async (ms) => {
    await turn()
    nowMs += ms
  }
  const nodes = Object.keys(hosts).map((name) => `http://${name}`)
  const onFailure = ({ node, code }) => reported.push(`${node} ${code}`)
  const client = new Client({ nodes, fetch, sleep, now: () => nowMs, onFailure, ...options })
  return { client, reported, open, now: () => nowMs }
}

const frozen = () => new Promise(() => undefined)
const busy = () =>
  Response.json({ type: 'urn:diseq:problem:rate-limited' }, { status: 429, headers: { 'diseq-node': 'a' } })
const onWrites = (fault) => (url) => (url.pathname === '/v1/messages' ? fault() : undefined)

describe('one chain', () => {
  test('a writer does not fail over to another network, and waits for its own node', async () => {
    const [a, b] = [aNode('a'), aNode('b', other)]
    const hosts = { a, b }
    const { client, reported } = clientOf(hosts, { busyTimeoutMs: 5_000 })
    await client.send(message(1))
    hosts.a = undefined
    await assert.rejects(client.send(message(2)), {
      code: 'other-chain',
      node: 'http://b',
      mayBecomeFinal: false,
    })
    const third = client.send(message(3))
    for (let turns = 0; turns < 20; turns++) await turn()
    hosts.a = a
    await third
    assert.deepEqual([a.stored.at(-1), b.stored], [3, []])
    assert.equal(reported.filter((each) => each === 'http://b other-chain').length, 1)
  })

  test('a verifying reader waits for its own node, although the spare is on another network', async () => {
    const chain = await chainOf([['log']])
    const reach = fetchOf({ 'http://a': new ChainNode(chain) })
    const [id] = await idsOf(chain, 1)
    const calls = [
      (options) => new VerifiedClient(options).wait(id),
      (options) => new LightClient(options).followHeaders().next(),
    ]
    for (const call of calls) {
      let count = 0
      const fetch = async (url, init) => {
        if (url.startsWith('http://b')) return Response.json({}, { headers: { 'diseq-genesis-hash': other } })
        if (++count === 1) return Response.json({ type: 'urn:diseq:problem:not-found' }, { status: 404 })
        return count < 5 ? Promise.reject(failure('ECONNREFUSED')) : reach(url, init)
      }
      const nodes = ['http://a', 'http://b']
      await call({ nodes, trust: chain.trust, fetch, sleep: () => turn(), onFailure: () => undefined })
      assert.ok(count >= 5)
    }
  })

  test('a writer does not write to another network that has taken over its address', async () => {
    const hosts = { a: aNode('a') }
    const { client } = clientOf(hosts)
    await client.send(message(1))
    hosts.a = aNode('b', other)
    await assert.rejects(client.send(message(2)), { code: 'other-chain' })
    assert.deepEqual(hosts.a.stored, [])
  })

  for (const options of [{ fanout: 2 }, { isSpread: true }])
    test(`the first node decides the chain with ${Object.keys(options)}, although another is faster`, async (t) => {
      // After a real second, the client would ask the other node too.
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const [a, b] = [aNode('a'), aNode('b', other)]
      a.fault = () => turn().then(turn)
      const { client } = clientOf({ a, b }, options)
      await Promise.all([1, 2, 3].map((each) => client.send(message(each))))
      assert.deepEqual([a.stored.toSorted(), b.stored], [[1, 2, 3], []])
    })

  test('a given chain holds from the first request, for reads too', async () => {
    const [a, b] = [aNode('a', other), aNode('b')]
    const { client } = clientOf({ a, b }, { genesisHash: ` 0x${own.toUpperCase()}\n` })
    await client.send(message(1))
    assert.deepEqual([a.stored, b.stored, (await client.status()).genesisHash], [[], [1], own])
    assert.throws(() => clientOf({ a }, { genesisHash: 'abc' }), /^RangeError: genesisHash: /)
  })
})

describe('one deadline and one signal', () => {
  test('a wait ends at its deadline, although a busy node would be retried for longer', async (t) => {
    // Only the client's own clock may reach the deadline.
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const a = aNode('a')
    const { client, now } = clientOf({ a })
    a.fault = busy
    await assert.rejects(client.wait('1', { timeoutMs: 2_500 }), { code: 'busy' })
    assert.equal(now(), 2_500)
  })

  test('every call ends at its signal, and leaves no request or listener', async () => {
    const hosts = { a: aNode('a'), b: aNode('b') }
    for (const node of Object.values(hosts)) node.fault = frozen
    const { client, open } = clientOf(hosts, { genesisHash: own })
    const stop = new AbortController()
    const call = { signal: stop.signal }
    const calls = [
      ...[
        'status',
        'peers',
        'namespaces',
        'account',
        'evidence',
        'validators',
        'attesters',
        'setChain',
        'genesis',
      ].map((name) => client[name](call)),
      ...['block', 'pool', 'attestations', 'message', 'proof', 'trieProof', 'wait'].map((name) =>
        client[name](1, call),
      ),
      client.readPage('a', call),
      client.usage({ namespaces: ['a'], ...call }),
      ...['namespaceProof', 'spanProof', 'trieRangeProof', 'rangeAttestations'].map((name) =>
        client[name]('a', { from: 1, ...call }),
      ),
      client.block('latest', call),
      client.headerChain({ from: 1, ...call }),
      client.send(message(1), call),
      client.sendMany([[message(2)]], call).next(),
      client.sendMany({ [Symbol.asyncIterator]: () => ({ next: frozen }) }, call).next(),
    ]
    await waitFor('the requests', () => open.size > 20)
    stop.abort('enough')
    for (const { reason } of await Promise.allSettled(calls))
      assert.deepEqual([reason.code, reason.cause], ['aborted', 'enough'])
    // A sender's handshake outlasts its calls.
    abandonSends(client)
    await turn()
    assert.deepEqual([open.size, getEventListeners(stop.signal, 'abort')], [0, []])
  })

  test('a call that ends in the queue is never sent, and one that ends on its way keeps its place', async () => {
    const a = aNode('a')
    const { client } = clientOf({ a })
    const [arrived, released] = [Promise.withResolvers(), Promise.withResolvers()]
    a.fault = onWrites(() => {
      arrived.resolve()
      return released.promise
    })
    const stop = new AbortController()
    const first = client.send(message(1), { signal: stop.signal })
    await arrived.promise
    await assert.rejects(client.send(message(2), { timeoutMs: 1 }), {
      code: 'timeout',
      mayBecomeFinal: false,
    })
    const third = client.send(message(3))
    stop.abort()
    await assert.rejects(first, { code: 'aborted', mayBecomeFinal: true })
    released.resolve()
    await third
    assert.deepEqual(a.stored, [1, 3])
  })

  test('a cancelled call leaves the request that it shares, and the others go on', async () => {
    const a = aNode('a')
    const stop = new AbortController()
    a.fault = onWrites(busy)
    const sleep = async () => {
      stop.abort()
      a.fault = undefined
    }
    const { client } = clientOf({ a }, { sleep })
    const calls = [1, 2, 3].map((each) =>
      client.send(message(each), each === 2 ? { signal: stop.signal } : {}),
    )
    await assert.rejects(calls[1], { code: 'aborted', mayBecomeFinal: false })
    assert.deepEqual([(await calls[0])[0].id, (await calls[2])[0].id, a.stored], [idOf(1), idOf(3), [1, 3]])
  })
})

describe("order belongs to a node's id", () => {
  test('messages that only a failed node behind the address had are resent before later ones', async () => {
    const hosts = { all: aNode('a') }
    const { client } = clientOf(hosts)
    for (const each of [1, 2]) await client.send(message(each))
    hosts.all = aNode('b')
    await client.send(message(3))
    assert.deepEqual(hosts.all.stored, [1, 2, 3])
  })

  test('after a failover to a load balancer, a new message follows the resent ones to their node', async () => {
    const [x, y] = [aNode('x'), aNode('y')]
    const hosts = {
      a: aNode('a'),
      all: { serve: (...request) => (x.stored.length === 0 ? x : y).serve(...request) },
    }
    const { client } = clientOf(hosts)
    await client.send(message(1), { isGroup: true })
    hosts.a = undefined
    await client.send(message(2))
    assert.deepEqual([x.stored, y.stored], [[1], [1, 2]])
  })
})

describe('nothing in silence', () => {
  test('a consumer warns once of a certificate, and goes on trying', async (t) => {
    const warn = t.mock.method(console, 'warn', () => undefined)
    const stop = new AbortController()
    let count = 0
    const fetch = async () => {
      if (++count === 10) stop.abort()
      throw failure('DEPTH_ZERO_SELF_SIGNED_CERT')
    }
    const { trust } = await chainOf([])
    await Array.fromAsync(
      consume({ nodes: ['https://tls'], trust, namespace: 'a', fetch, pollMs: 0, signal: stop.signal }),
    )
    assert.deepEqual(
      warn.mock.calls.map((call) => call.arguments[0]).filter((text) => text.includes('//tls')),
      ['diseq: https://tls is unreachable (TLS: its certificate is self-signed)'],
    )
  })

  test('a failure is thrown or else reported, once for each outage', async () => {
    const hosts = { a: undefined }
    const { client, reported } = clientOf(hosts)
    await assert.rejects(client.send(message(1)), { code: 'unreachable', mayBecomeFinal: false })
    assert.deepEqual(reported, [])
    hosts.a = aNode('a')
    for (const outages of [1, 2]) {
      let left = 3
      hosts.a.fault = () => (left-- > 0 ? busy() : undefined)
      await client.status()
      assert.deepEqual(reported, Array(outages).fill('http://a busy'))
    }
  })

  test('a node of another chain is reported once, whatever the status of its responses', async () => {
    const [a, b] = [aNode('a', other), aNode('b')]
    const { client, reported } = clientOf({ a, b }, { genesisHash: own })
    const statuses = [409, 200, 404]
    a.fault = () => Response.json({}, { status: statuses.shift(), headers: { 'diseq-genesis-hash': other } })
    b.fault = () => Response.json({ type: 'urn:diseq:problem:not-found' }, { status: 404 })
    for (let count = 0; count < 3; count++) assert.equal(await client.message(idOf(1)), undefined)
    assert.deepEqual([statuses, reported], [[], ['http://a other-chain']])
  })

  test('a stream tells of the nodes that it skips', async () => {
    const fetch = async (url) => {
      if (url.startsWith('http://a')) throw failure('ECONNREFUSED')
      return new Response('id: 1\n\n', { headers: { 'content-type': 'text/event-stream' } })
    }
    const skipped = []
    const client = new Client({ nodes: ['http://a', 'http://b'], fetch })
    await Array.fromAsync(
      client.stream({ from: 1, to: 1, onFailure: ({ message }) => skipped.push(message) }),
    )
    assert.deepEqual(skipped, ['http://a is unreachable (connection refused)'])
  })
})

test('an acknowledgement counts only with the ids of the messages, in their order', async () => {
  for (const ids of [[2, 1], [1], [1, 2, 3], [1, 3]]) {
    const [a, b] = [aNode('a'), aNode('b')]
    a.fault = onWrites(() => Response.json({ ids: ids.map(idOf) }, { status: 202 }))
    const { client, reported } = clientOf({ a, b })
    await client.send([message(1), { ...message(2), namespace: null, expiresAt: Infinity }])
    assert.deepEqual([b.stored, reported], [[1, 2], ['http://a bad-reply']])
  }
})

test("only a node's 404 for a resource means that it is not there", async () => {
  const a = aNode('a')
  const { client } = clientOf({ a })
  const real = await fetchOf({ 'http://a': new ChainNode(await chainOf([])) })('http://a/v1/none')
  const { type, reasonCode } = await real.json()
  a.fault = () => Response.json({ type, reasonCode }, { status: 404 })
  await assert.rejects(client.block(1), { code: 'bad-reply' })
  a.fault = () => Response.json({ type }, { status: 404 })
  assert.equal(await client.block(1), undefined)
})
