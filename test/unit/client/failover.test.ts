// Frozen and restarting nodes. The clients' timeouts are far above those of these tests.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { abandonSends } from '../../../src/client/client.ts'
import { Client, VerifiedClient } from '../../../src/client/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { freezing } from '../../support/consuming.ts'
import { chainOf } from '../../support/proven-chain.ts'

const chain = await chainOf([['log']])
const textsAt = (node: ChainNode) => node.waiting.map(({ data }) => Buffer.from(data).toString())

function twoNodes() {
  const [a, b, frozen] = [new ChainNode(chain), new ChainNode(chain), new Set<string>()]
  const fetch = freezing(fetchOf({ 'http://a': a, 'http://b': b }), frozen)
  return { a, b, frozen, options: { nodes: ['http://a', 'http://b'], fetch, timeoutMs: Infinity } }
}

describe('with a frozen node', { concurrency: true, timeout: 20_000 }, () => {
  test('a writer moves to the next node, and first resends what is not final', async () => {
    const { b, frozen, options } = twoNodes()
    const client = new Client(options)
    await client.send(aMessage('one'))
    frozen.add('http://a')
    await client.send(aMessage('two'))
    // Its next attempt at the frozen node would have no timeout.
    abandonSends(client)
    assert.deepEqual(textsAt(b), ['one', 'two'])
  })

  test('reads get the answer of the next node', async () => {
    const { frozen, options } = twoNodes()
    frozen.add('http://a')
    const verified = new VerifiedClient({ ...options, trust: chain.trust })
    const [status, page] = await Promise.all([
      new Client(options).status(),
      verified.namespace('log', { from: 1 }),
    ])
    assert.deepEqual([status.genesisHash, page.servedBy], [chain.trust.genesis.hash, 'http://b'])
  })

  test('a stream continues at the next node', async () => {
    const event = `id: 1\nevent: block\ndata: {"height":1,"id":"b","time":1,"messages":[]}\n\n`
    const headers = { 'content-type': 'text/event-stream' }
    const serve = async (url) =>
      String(url).includes('stream') ? new Response(event, { headers }) : Response.json({})
    const client = new Client({ ...twoNodes().options, fetch: freezing(serve, new Set(['http://a'])) })
    assert.equal((await Array.fromAsync(client.stream({ from: 1, to: 1 }))).length, 1)
  })

  test('a writer stays with a node that is only slow', async () => {
    const { a, b, options } = twoNodes()
    let probes = 0
    const probed = Promise.withResolvers<void>()
    const fetch = async (url, init) => {
      if (init.method === 'POST') await probed.promise
      else if (++probes === 3) probed.resolve()
      return options.fetch(url, init)
    }
    await new Client({ ...options, fetch }).send(aMessage('one'))
    assert.deepEqual([textsAt(a), textsAt(b)], [['one'], []])
  })
})

describe('with a stalled disk', { concurrency: true, timeout: 20_000 }, () => {
  const reasonCode = 'disk-stalled'
  const problem = { type: 'urn:diseq:problem:no-validator', reasonCode, detail: 'Its disk has stalled.' }

  test('a reader leaves the node, although it responds', async () => {
    const { frozen, options } = twoNodes()
    frozen.add('http://a')
    const event = `id: 1\nevent: block\ndata: {"height":1,"id":"b","time":1,"messages":[]}\n\n`
    const headers = { 'content-type': 'text/event-stream' }
    const fetch = async (url, init) => {
      const isStalled = String(url).startsWith('http://a')
      if (!String(url).includes('stream')) return Response.json(isStalled ? { reasonCode } : {})
      return isStalled ? options.fetch(url, init) : new Response(event, { headers })
    }
    const blocks = new Client({ ...options, fetch }).stream({
      from: 1,
      to: 1,
      signal: AbortSignal.timeout(10_000),
    })
    assert.equal((await Array.fromAsync(blocks).catch(() => [])).length, 1)
  })

  test('even a first write waits for its only node, and then names the disk', async () => {
    const { a, options } = twoNodes()
    let [nowMs, wellAtMs] = [0, 10_000]
    const aClient = () =>
      new Client({
        nodes: ['http://a'],
        fetch: async (...request) =>
          nowMs < wellAtMs ? Response.json(problem, { status: 503 }) : options.fetch(...request),
        now: () => nowMs,
        sleep: async (ms) => {
          nowMs += ms
        },
      })
    await assert.doesNotReject(aClient().send(aMessage('one')))
    wellAtMs = 200_000
    await assert.rejects(aClient().send(aMessage('two')), /disk has stalled/)
    assert.deepEqual(textsAt(a), ['one'])
  })
})

test('a writer outlasts a restart of its only node, but does not wait for one that it never reached', async () => {
  const { a, options } = twoNodes()
  let [nowMs, upAtMs] = [0, 1]
  const client = new Client({
    nodes: ['http://a'],
    fetch: (...request) => (nowMs < upAtMs ? Promise.reject(new Error('down')) : options.fetch(...request)),
    now: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
    },
  })
  await assert.rejects(client.send(aMessage('early')), { code: 'unreachable' })
  nowMs = 1
  await client.send(aMessage('before'))
  upAtMs = 50_000
  await assert.doesNotReject(client.send(aMessage('during')))
  upAtMs = 200_000
  await assert.rejects(client.send(aMessage('too long')), { code: 'unreachable' })
  // The node may have lost the first in its restart.
  assert.deepEqual(textsAt(a), ['before', 'before', 'during'])
})

test('expiry outlasts a restart of its node, although a further node fails internally', async () => {
  const { options } = twoNodes()
  let [nowMs, upAtMs] = [0, 0]
  const client = new VerifiedClient({
    ...options,
    trust: chain.trust,
    fetch: async (url, init) => {
      if (String(url).startsWith('http://b'))
        return Response.json({ type: 'urn:diseq:problem:internal' }, { status: 500 })
      if (nowMs < upAtMs) throw new Error('down')
      return options.fetch(url, init)
    },
    now: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
    },
    onFailure() {},
  })
  const before = await client.expiry()
  upAtMs = 5_000
  assert.equal(await client.expiry().catch(String), before)
  upAtMs = 200_000
  await assert.rejects(client.expiry(), { code: 'failed', status: 500 })
})

test('a first write fails at once if the node reaches no validator', async () => {
  const problem = { type: 'urn:diseq:problem:no-validator', detail: 'No validator.' }
  const fetch = async () => Response.json(problem, { status: 503 })
  const client = new Client({ nodes: ['http://a'], fetch, sleep: () => assert.fail('it waits') })
  await assert.rejects(client.send(aMessage('one')), { code: 'failed', status: 503 })
})
