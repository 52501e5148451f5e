// Tests protocol rule O5 against model nodes, each of which keeps the order in which it acknowledged messages.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { abandonSends } from '../../../src/client/client.ts'
import { Client, type ClientOptions, type OutgoingMessage } from '../../../src/client/index.ts'
import { fc } from '../../support/fast-check.ts'
import { waitFor } from '../../support/wait.ts'

type Fault = 'down' | 'busy' | 'drops' | 'loses-reply' | 'hangs' | 'denies'

interface ModelNode {
  fault?: Fault | undefined
  /** Acknowledged messages that are not final, oldest first. */
  queue: string[]
  readonly requests: { readonly ids: string[]; readonly isGroup: boolean }[]
  status: object
}

const json = (status: number, body: object) => Response.json(body, { status })
const failure = (code: string) => new TypeError('fetch failed', { cause: { code } })
/** A message's id is its first 12 characters. */
const message = (text: string | number, more = {}): OutgoingMessage => ({
  data: Buffer.from(`${text}`),
  ...more,
})

/** Time passes only while the client sleeps. */
function networkOf(options: Partial<ClientOptions> = {}) {
  const nodes = [0, 1, 2].map((): ModelNode => ({ queue: [], requests: [], status: {} }))
  const chain: string[] = []
  const clock = { nowMs: 0 }
  const stateAt = (node: ModelNode, id: string) =>
    chain.includes(id) ? 'final' : node.queue.includes(id) ? 'pending' : 'unknown'
  const submit = (node: ModelNode, body: { data: string }[], isGroup: boolean) => {
    if (node.fault === 'busy') return json(503, { detail: 'full' })
    const ids = body.map(({ data }) => atob(data.slice(0, 16)))
    if (ids.includes('invalid'))
      return json(422, {
        type: 'urn:diseq:problem:invalid-body',
        detail: `message ${ids.indexOf('invalid')}`,
      })
    node.requests.push({ ids, isGroup })
    if (node.fault !== 'drops') node.queue.push(...ids)
    if (node.fault === 'loses-reply') throw failure('ECONNRESET')
    return json(202, { ids })
  }
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const { hostname, pathname, searchParams } = new URL(String(input))
    const node = nodes[Number(hostname.slice(1))]
    await nextTurn()
    if (node.fault === 'down') throw failure('ECONNREFUSED')
    if (node.fault === 'denies') return json(403, {})
    if (node.fault === 'hangs') return new Promise(() => undefined)
    if (pathname === '/v1/status') return json(200, node.status)
    const body = JSON.parse(String(init?.body ?? '{}'))
    if (pathname === '/v1/messages') return submit(node, body, searchParams.has('group'))
    if (pathname === '/v1/messages/states') {
      const messages = (body.ids as string[]).map((id) => ({
        id,
        state: stateAt(node, id),
        height: 0,
        index: chain.indexOf(id),
      }))
      return json(200, { messages })
    }
    const id = pathname.split('/')[3]
    return json(200, { id, state: stateAt(node, id) })
  }
  const client = new Client({
    nodes: nodes.map((_, at) => `http://n${at}`),
    fetch,
    now: () => clock.nowMs,
    sleep: async (ms) => {
      for (let turn = 0; turn < 5; turn++) await nextTurn()
      clock.nowMs += ms
    },
    busyTimeoutMs: 3_000,
    onFailure: () => undefined,
    ...options,
  })
  /** A block takes the oldest messages of one node. */
  const finalize = (node: ModelNode, count = Infinity) => {
    for (const id of node.queue.splice(0, count)) if (!chain.includes(id)) chain.push(id)
  }
  return { client, nodes, chain, clock, finalize }
}

const idsOf = ({ requests }: ModelNode) => requests.map(({ ids }) => ids.join(' '))

test('acknowledged messages keep their order through any failures, whichever node’s batches win', async () => {
  const at = fc.nat(2)
  const step = fc.oneof(
    fc.record({ calls: fc.integer({ min: 1, max: 3 }), isAwaited: fc.boolean() }),
    fc.record({
      at,
      fault: fc.constantFrom<Fault | undefined>('down', 'busy', 'loses-reply', 'denies', undefined),
    }),
    fc.record({ at, finalCount: fc.nat(3) }),
  )
  const steps = fc.array(step, { minLength: 20, maxLength: 40 })
  const property = fc.property(steps, fc.integer({ min: 1, max: 3 }), at, async (plan, fanout, winner) => {
    const { client, nodes, chain, finalize } = networkOf({ fanout })
    const acknowledged: string[] = []
    const predecessors = new Map<string, string[]>()
    const calls: Promise<unknown>[] = []
    for (const each of plan) {
      if ('fault' in each) nodes[each.at].fault = each.fault
      else if ('finalCount' in each) finalize(nodes[each.at], each.finalCount)
      else {
        for (let call = 0; call < each.calls; call++) {
          const id = String(calls.length)
          predecessors.set(id, [...acknowledged])
          calls.push(client.send(message(id)).then(() => acknowledged.push(id), assertUnavailable))
        }
        await (each.isAwaited ? calls.at(-1) : nextTurn())
      }
    }
    await Promise.all(calls)
    abandonSends(client)
    for (const node of [nodes[winner], ...nodes]) finalize(node)
    for (const id of acknowledged) {
      const earlier = chain.slice(0, chain.indexOf(id))
      assert(
        chain.includes(id) && predecessors.get(id)?.every((other) => earlier.includes(other)),
        `${id}: ${chain}`,
      )
    }
  })
  await fc.assert(property, { numRuns: 200 })
})

function assertUnavailable(error: { code: string; status?: number }): void {
  if (error.status !== 403) assert.match(error.code, /^(unreachable|busy|outcome-unknown)$/, String(error))
}

test('a call to several nodes at once fails in time, although each answers its handshake again', async () => {
  const { client, nodes, clock } = networkOf({ fanout: 3 })
  nodes[2].fault = 'loses-reply'
  await client.send(message(0))
  nodes[1].fault = 'busy'
  await client.send(message(1))
  nodes[2].fault = 'busy'
  nodes[0].fault = 'loses-reply'
  const call = new AbortController()
  const sending = client.send(message(2), { signal: call.signal }).catch(({ code }) => code)
  while (clock.nowMs < 60_000 && (await Promise.race([sending, nextTurn()])) === undefined);
  call.abort()
  abandonSends(client)
  assert.equal(await sending, 'busy')
})

test('a failover resends its queue in one request, and the client stays', async () => {
  const { client, nodes, finalize } = networkOf()
  for (const id of [1, 2, 3]) await client.send(message(id))
  finalize(nodes[0], 1)
  nodes[0].fault = 'down'
  await client.send(message(4))
  nodes[0].fault = undefined
  await client.send(message(5))
  assert.deepEqual(nodes.map(idsOf), [['1', '2', '3'], ['1 2 3 4', '5'], []])
})

test('a node that failed gets everything again, because it may have lost its database', async () => {
  const { client, nodes } = networkOf({ nodes: ['http://n0', 'http://n1'] })
  await client.send(message(1))
  nodes[0].fault = 'down'
  await client.send(message(2))
  Object.assign(nodes[0], { fault: undefined, queue: [] })
  nodes[1].fault = 'down'
  await client.send(message(3))
  assert.deepEqual(nodes[0].queue, ['1', '2', '3'])
})

test('a wait ends with an error when all nodes keep dropping its message', async () => {
  const { client, nodes } = networkOf()
  for (const node of nodes) node.fault = 'drops'
  await assert.rejects(client.send(message(1), { isFinalAwaited: true }), { code: 'refused', ids: ['1'] })
  abandonSends(client)
  assert(nodes.every(({ requests }) => requests.length >= 2))
})

test('with fanout, several nodes get each message, and one that hangs is replaced', async () => {
  const { client, nodes } = networkOf({ fanout: 2 })
  await client.send(message(1))
  nodes[0].fault = 'hangs'
  for (const id of [2, 3]) await client.send(message(id))
  await waitFor('the third node', () => nodes[2].queue.length === 3)
  abandonSends(client)
  assert.deepEqual(
    nodes.map(({ queue }) => queue.join(' ')),
    ['1', '1 2 3', '1 2 3'],
  )
  for (const fanout of [0, 1.5, Number.NaN])
    assert.throws(() => networkOf({ fanout }), /^RangeError: fanout: /)
})

test('sendMany merges queued groups in order, also from a source that reuses its buffer', async () => {
  const { client, nodes } = networkOf()
  const texts = Array.from({ length: 90 }, (_, at) => String(10 + at))
  const data = Buffer.alloc(2)
  async function* source() {
    for (const text of texts) {
      if (text.endsWith('0')) await nextTurn()
      data.write(text)
      yield [{ data }]
    }
  }
  const yielded: string[] = []
  for await (const states of client.sendMany(source())) {
    yielded.push(states.map(({ id }) => id).join())
    if (yielded.length === 30) nodes[0].fault = 'loses-reply'
  }
  assert.deepEqual([yielded, nodes[1].queue], [texts, texts])
  assert(nodes[0].requests.length + nodes[1].requests.length < 15)
})

test('sendMany keeps atomic groups apart, and merged requests below a proxy’s limit', async () => {
  const atomic = networkOf()
  await Array.fromAsync(
    atomic.client.sendMany(
      [1, 2, 3].map((id) => [message(id)]),
      { isGroup: true },
    ),
  )
  assert.deepEqual(idsOf(atomic.nodes[0]), ['1', '2', '3'])
  const { client, nodes } = networkOf()
  await Array.fromAsync(client.sendMany([1, 2, 3, 4].map((id) => [message(`${id}`.padEnd(300_000))])))
  assert.deepEqual(
    nodes[0].requests.map(({ ids }) => ids.length),
    [2, 2],
  )
})

test('sendMany sends every group before an invalid one or an error of its source, and none after', async () => {
  const endings = [
    { last: () => [message('invalid')], error: /message 0/ },
    { last: () => [{ data: 'text' } as unknown as OutgoingMessage], error: /^TypeError: data: / },
    { last: () => assert.fail('no more input'), error: /no more input/ },
  ]
  for (const { last, error } of endings) {
    const { client, nodes } = networkOf()
    function* source() {
      for (const id of [1, 2, 3]) yield [message(id)]
      yield last()
      yield [message(4)]
    }
    let count = 0
    await assert.rejects(async () => {
      for await (const _ of client.sendMany(source())) count += 1
    }, error)
    await nextTurn()
    assert.deepEqual([count, nodes[0].queue], [3, ['1', '2', '3']])
  }
})

test('outside browsers a read bypasses caches by a header, because not every fetch has the option', async () => {
  const fetch: typeof globalThis.fetch = async (_input, init) => {
    assert.deepEqual([init?.cache, new Headers(init?.headers).get('cache-control')], [undefined, 'max-age=0'])
    return json(200, { finalHeight: 1 })
  }
  assert.equal((await new Client({ nodes: ['http://a'], fetch }).status()).finalHeight, 1)
})
