// `Client.send` keeps the order of its calls, merges them, and gives each its own result (protocol O5).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { abandonSends } from '../../../src/client/client.ts'
import { Client } from '../../../src/client/index.ts'
import { Entry } from '../../../src/client/writing/entry.ts'
import { Link } from '../../../src/client/writing/link.ts'
import { callOptionsOf } from '../../../src/client/writing/options.ts'
import { Queue } from '../../../src/client/writing/queue.ts'
import { fc } from '../../support/fast-check.ts'

const problem = (status, code, detail = code) =>
  Response.json({ type: `urn:diseq:problem:${code}`, detail }, { status })
const overQuota = (seconds) => {
  const refusal = problem(429, 'over-quota')
  refusal.headers.set('retry-after', `${seconds}`)
  return refusal
}
/** A message's id is its timestamp. */
const message = (timestamp, namespace = 'a', sizeBytes = 1) => ({
  namespace,
  timestamp,
  data: new Uint8Array(sizeBytes),
})
const outcomesOf = async (calls) =>
  (await Promise.allSettled(calls)).map(
    ({ value, reason }) => value?.[0].id ?? reason.status ?? reason.code ?? reason.name,
  )

/** A node that takes `delay()` turns for a request. Its clock moves only while the client sleeps. */
function aNode({ delay = () => 1, nodes = ['http://node'], busyTimeoutMs = 1e7 } = {}) {
  const node = {
    requests: [],
    accepted: [],
    polls: 0,
    started: 0,
    throttled: new Set(),
    slow: new Set(),
    fault: undefined,
    /** Messages in all. */
    quota: Infinity,
  }
  let nowMs = 0
  const submit = (given) => {
    node.requests.push(given.map(({ timestamp }) => timestamp))
    if (node.fault !== undefined) return node.fault()
    const ids = given.map(({ timestamp }) => `${timestamp}`)
    const messages = given.filter(
      ({ timestamp, namespace }) =>
        !node.accepted.some((each) => each.timestamp === timestamp && each.namespace === namespace),
    )
    const invalid = messages.findIndex(({ namespace }) => namespace === '')
    if (invalid >= 0 || ids.length === 0) return problem(422, 'invalid-namespace', `message ${invalid}`)
    if (messages.some(({ namespace }) => namespace === 'forbidden')) return problem(403, 'forbidden')
    if (messages.some(({ namespace }) => node.throttled.has(namespace))) return problem(503, 'pool-full')
    if (node.accepted.length + messages.length > node.quota) return overQuota(86_400)
    node.accepted.push(...messages)
    return Response.json({ ids }, { status: 202 })
  }
  const fetch = async (url, { body }) => {
    if (url.startsWith('http://denying')) return problem(403, 'forbidden')
    if (url.includes('/messages?')) node.started += 1
    for (let turns = delay(); turns > 0; turns--) await turn()
    if (url.endsWith('/status')) return Response.json({ finalHeight: node.polls === 0 ? 1 : 2 })
    if (!url.includes('/states')) return submit(JSON.parse(body))
    node.polls += 1
    const stateOf = (id) => ({
      id,
      state: node.slow.has(id) ? 'pending' : 'final',
      height: 2,
      index: Number(id),
    })
    return Response.json({ messages: JSON.parse(body).ids.map(stateOf) })
  }
  const sleep = async (ms) => {
    await turn()
    nowMs += ms
  }
  return {
    node,
    client: new Client({ nodes, fetch, sleep, now: () => nowMs, busyTimeoutMs }),
  }
}

test('calls that are made while a request is in flight share the next, in their order', async () => {
  const { node, client } = aNode({ delay: () => 3 })
  const calls = [client.send(message(0))]
  while (node.started === 0) await turn()
  for (const number of [1, 2, 3])
    calls.push(client.send(message(number, `ns ${number % 2}`), { wait: number > 0 }))
  assert.deepEqual(await outcomesOf(calls), ['0', '1', '2', '3'])
  assert.deepEqual(node.requests, [[0], [1, 2, 3]])
  assert.equal(node.polls, 1)
})

test('an invalid or forbidden message fails only its own call, with an index into that call', async () => {
  const { node, client } = aNode()
  const calls = [
    [message(0)],
    [message(1), message(2, '')],
    [message(3)],
    [message(4, 'forbidden')],
    [],
    [message(5, 'b')],
  ].map((messages) => client.send(messages))
  assert.deepEqual(await outcomesOf(calls), ['0', 422, '3', 403, 422, '5'])
  await assert.rejects(calls[1], /message 1/)
  assert.deepEqual(node.accepted.map(({ timestamp }) => timestamp).sort(), [0, 3, 5])
})

test('a throttled namespace holds up no other, whether or not they shared a request', async () => {
  for (const isShared of [false, true]) {
    const { node, client } = aNode()
    node.throttled.add('busy')
    const held = [client.send(message(0, 'busy'))]
    if (!isShared) await turn()
    for (const number of [1, 2, 3]) {
      const other = client.send(message(10 + number))
      held.push(client.send(message(number, 'busy')))
      await other
    }
    assert.ok(node.requests.length < 30, 'the others wait for no timer')
    node.throttled.clear()
    await Promise.all(held)
    assert.deepEqual(
      node.accepted.map(({ timestamp }) => timestamp),
      [11, 12, 13, 0, 1, 2, 3],
    )
  }
})

test('a call does not overtake a paused one of its namespace, although the node has room again', async () => {
  const { node, client } = aNode()
  const later = []
  node.fault = () => {
    node.fault = undefined
    later.push(client.send(message(1)), client.send(message(2, 'other')))
    return problem(503, 'pool-full')
  }
  await client.send(message(0))
  await Promise.all(later)
  assert.deepEqual(node.requests, [[0], [2], [0, 1]])
})

test('only the namespace that a busy node names is paused, although another is larger', async () => {
  const { node, client } = aNode({ busyTimeoutMs: 3_000 })
  const refusal = (index) => Response.json({ type: 'urn:diseq:problem:pool-full', index }, { status: 503 })
  node.throttled.add('stuck')
  node.fault = () => {
    node.fault = undefined
    return refusal(1)
  }
  const [order, stuck] = [client.send(message(0, 'orders', 100)), client.send(message(1, 'stuck'))]
  await order
  assert.deepEqual(node.requests.slice(0, 2), [[0, 1], [0]])
  node.fault = () => refusal(0)
  await assert.rejects(stuck, { code: 'busy', problemCode: 'pool-full', index: undefined })
})

test('a call with two namespaces does not tie one to the other afterwards', async () => {
  const { node, client } = aNode()
  const both = client.send([message(0, 'busy'), message(1)], { isGroup: true })
  const held = client.send(message(2, 'busy'))
  await both
  node.throttled.add('busy')
  await turn()
  const other = client.send(message(3))
  while (node.requests.length < 10) await turn()
  node.throttled.clear()
  await Promise.all([held, other])
  assert.deepEqual(
    node.accepted.map(({ timestamp }) => timestamp),
    [0, 1, 3, 2],
  )
})

test('a rate limit does not split a request into many', async () => {
  const { node, client } = aNode()
  node.fault = () => {
    node.fault = undefined
    return problem(429, 'rate-limited')
  }
  await Promise.all([0, 1].map((number) => client.send(message(number, `ns ${number}`))))
  assert.deepEqual(node.requests, [
    [0, 1],
    [0, 1],
  ])
})

test('when the node is down, waiting calls fail together instead of one request after another', async () => {
  const { node, client } = aNode()
  node.fault = () => Promise.reject(new TypeError('fetch failed'))
  const calls = Array.from({ length: 30 }, (_, number) => client.send(message(number, 'a', 300_000)))
  assert.deepEqual(new Set(await outcomesOf(calls)), new Set(['unreachable']))
  assert.equal(node.requests.length, 1)
})

test("a call that shares a wait is not failed by another call's late message", async () => {
  const { node, client } = aNode()
  node.slow.add('1')
  const calls = [0, 1].map((number) => client.send(message(number), { wait: true, waitTimeoutMs: 1 }))
  assert.deepEqual(await outcomesOf(calls), ['0', 'timeout'])
  await assert.rejects(calls[1], { ids: ['1'] })
})

test('a message that cannot be encoded fails only its own call', async () => {
  const { client } = aNode()
  const calls = [message(0), message(1), message(2n), message(3)].map((each) => client.send(each))
  assert.deepEqual(await outcomesOf(calls), ['0', '1', 'TypeError', '3'])
})

test('calls that the quota covers are accepted, although their shared request exceeds it', async () => {
  const { node, client } = aNode()
  node.quota = 5
  const calls = Array.from({ length: 1_000 }, (_, number) => client.send(message(number)))
  assert.deepEqual(await outcomesOf(calls), [...'01234', ...Array(995).fill(429)])
  assert.ok(node.requests.length < 100, `${node.requests.length} requests`)
})

test('sendMany omits an array from a repeated request if an earlier one in it has timed out', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { node, client } = aNode({ delay: () => 20 })
  async function* arrays() {
    yield [message(1)]
    while (node.started === 0) await turn()
    yield [message(2)]
    t.mock.timers.tick(1_000)
    yield [message(3)]
  }
  const states = client.sendMany(arrays(), { timeoutMs: 2_000 })
  await states.next()
  node.fault = () => {
    node.fault = undefined
    t.mock.timers.tick(1_500)
    return problem(429, 'rate-limited')
  }
  // The program is busy, so `sendMany` has not heard of the timeout when the request is repeated.
  await client.send([message(4, 'b')])
  await assert.rejects(states.next(), { code: 'timeout' })
  assert.deepEqual(node.requests[1].slice(0, 2), [2, 3])
  assert.deepEqual(
    node.accepted.map(({ timestamp }) => timestamp),
    [1, 4],
  )
})

test('a long wait for a quota does not use up the patience for a restart', async () => {
  const { node, client } = aNode({ busyTimeoutMs: 2_000 })
  await client.send(message(1))
  let refusalCount = 0
  node.fault = () => {
    if (++refusalCount === 1) return overQuota(60)
    if (refusalCount === 3) node.fault = undefined
    throw new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
  }
  await assert.doesNotReject(
    Array.fromAsync(client.sendMany([[message(2)]], { onOverQuota: () => undefined })),
  )
  assert.equal(node.accepted.length, 2)
})

test('sendMany waits for the quota for a resend, although another node denies access', async () => {
  const { node, client } = aNode({ nodes: ['http://node', 'http://denying'], busyTimeoutMs: 2_000 })
  node.slow.add('1')
  let refusalCount = 0
  async function* arrays() {
    yield [message(1)]
    while (node.accepted.length === 0) await turn()
    node.fault = () => {
      if (++refusalCount === 3) node.fault = undefined
      return refusalCount === 1 ? problem(412, 'other-node') : overQuota(60)
    }
    yield [message(2)]
  }
  await assert.doesNotReject(Array.fromAsync(client.sendMany(arrays(), { onOverQuota: () => undefined })))
  assert.equal(node.accepted.length, 2)
  node.slow.clear()
})

test('an aborted retry says that its message may become final, if the failed call may have stored it', async () => {
  const { node, client } = aNode({ busyTimeoutMs: 0 })
  const signal = AbortSignal.abort()
  const retries = () => [
    client.send(message(1), { signal }),
    client.sendMany([[message(1)]], { signal }).next(),
  ]
  const mayBecomeFinal = async () =>
    (await Promise.allSettled(retries())).map(({ reason }) => reason.mayBecomeFinal)
  assert.deepEqual(await mayBecomeFinal(), [false, false])
  node.fault = () => problem(500, 'internal')
  await assert.rejects(client.send(message(1)), { mayBecomeFinal: true })
  assert.deepEqual(await mayBecomeFinal(), [true, true])
  await assert.rejects(client.send(message(2), { signal }), { mayBecomeFinal: false })
  abandonSends(client)
})

test('a call behind a paused one costs no pass over the waiting calls', () => {
  const context = { nodes: ['a'], now: () => 0 }
  const queue = new Queue(context, { repeatsAreRetries: false })
  const link = new Link({ context, queue }, { node: 'a' }, { wants: () => true })
  let visits = 0
  const add = (namespace) => {
    const number = queue.callCount++
    const entry = new Entry([message(number, namespace)], callOptionsOf({}), number)
    queue.add(entry)
    return entry
  }
  add('busy').pauses = { get: () => ++visits && 1_000 }
  for (let count = 0; count < 100; count++) {
    add('busy')
    assert.deepEqual(link.nextRequest(), { entries: [], resumeAtMs: 1_000 })
  }
  const other = add('other')
  assert.deepEqual([link.nextRequest().entries, visits], [[other], 1])
})

test('an empty group does not end sendMany', async () => {
  const { client } = aNode()
  const groups = [[message(0)], [message(1)], [], [message(2)]]
  const results = await Array.fromAsync(client.sendMany(groups)).catch(assert.ifError)
  assert.deepEqual(
    results.map(({ length }) => length),
    [1, 1, 0, 1],
  )
})

test('whatever is refused, throttled or slow, every call settles, and each namespace keeps its order', async () => {
  const namespace = fc.constantFrom('a', 'a', 'b', 'c', 'busy', 'busy', 'forbidden', '')
  const call = fc.record({
    namespaces: fc.array(namespace, { minLength: 1, maxLength: 2 }),
    isGroup: fc.nat(5).map((draw) => draw === 0),
    pauses: fc.nat(2),
  })
  const delays = fc.array(fc.nat(4), { minLength: 1 })
  const run = fc.assert(
    fc.property(fc.array(call, { maxLength: 25, size: 'max' }), delays, async (calls, turns) => {
      let requests = 0
      const { node, client } = aNode({ delay: () => turns[requests++ % turns.length] })
      node.throttled.add('busy')
      const sent = []
      for (const [number, { namespaces, isGroup, pauses }] of calls.entries()) {
        const messages = namespaces.map((name, at) => message(2 * number + at, name))
        sent.push(
          client.send(messages, { isGroup }).then(
            () => messages,
            () => [],
          ),
        )
        for (let left = pauses - 1; left > 0; left--) await turn()
      }
      node.throttled.clear()
      const acknowledged = await Promise.all(sent)
      const isValid = ({ namespaces }) => !namespaces.includes('') && !namespaces.includes('forbidden')
      assert.deepEqual(
        acknowledged.map(({ length }) => length > 0),
        calls.map(isValid),
      )
      const inOrder = (messages) =>
        Object.groupBy(
          messages.map(({ namespace, timestamp }) => [namespace, timestamp]),
          ([name]) => name,
        )
      assert.deepEqual(inOrder(node.accepted), inOrder(acknowledged.flat()))
    }),
    { numRuns: 300 },
  )
  await assert.doesNotReject(run)
})

test('sendMany closes its source when it ends early, and does not wait for one that is blocked', async () => {
  const closed = []
  const blocked = Promise.withResolvers()
  function* endless(namespace) {
    try {
      for (let at = 0; ; at++) yield [message(at, namespace, 100_000)]
    } finally {
      closed.push(namespace)
    }
  }
  async function* slow() {
    try {
      yield [message(1, '')]
      await blocked.promise
      yield [message(2)]
    } finally {
      closed.push('slow')
    }
  }
  const { client } = aNode()
  await assert.rejects(Array.fromAsync(client.sendMany(endless('forbidden'))), { status: 403 })
  for await (const _ of client.sendMany(endless('left'))) break
  await assert.rejects(Array.fromAsync(client.sendMany(slow())), { status: 422 })
  assert.deepEqual(closed, ['forbidden', 'left'])
  blocked.resolve()
  await turn()
  assert.equal(closed.at(-1), 'slow')
})

test("if two links find the same message expired, it is reported once, and the call's other message stays", () => {
  const reported = []
  const reports = { noteUnknown: (_node, ids) => reported.push(...ids) }
  const queue = new Queue(
    { nodes: ['a'], now: () => 0, endpoints: { reports } },
    { repeatsAreRetries: false },
  )
  const entry = new Entry([message(1), message(2)], callOptionsOf({}), 0)
  queue.add(entry)
  entry.moveTo('acknowledged')
  for (const node of ['a', 'b']) queue.expire(entry, node, [0])
  assert.deepEqual([reported, queue.has(entry), entry.toSend], [[entry.ids[0]], true, [1]])
})
