// Tests that large writes are charged by their items, take turns, and are refused unread while the pool is full.
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { WriteQueue } from '../../../../src/node/api/budget/write-queue.ts'
import { type Submission, WriteBudget } from '../../../../src/node/api/index.ts'
import { maxCalls, RequestBudget } from '../../../../src/node/blob-api/request-budget.ts'
import type { Message } from '../../../../src/core/types/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { waitFor } from '../../../support/wait.ts'

const listOf = (count: number): string => JSON.stringify(Array(count).fill({ namespace: 'n', data: '' }))
/** Costs 1.92 MB, which fills the window. */
const list = listOf(10_000)
const single = { data: '' }
const ndjson = { 'content-type': 'application/x-ndjson' }

/** Answers submissions of several messages only once it is opened. */
class SlowNode extends FakeNode {
  readonly counts: number[] = []
  readonly opened = Promise.withResolvers<void>()
  isFull = false

  override async submitMessages(
    messages: readonly Message[],
    context: { address: string },
  ): Promise<Submission> {
    this.counts.push(messages.length)
    if (messages.length > 1) await this.opened.promise
    if (this.isFull) return { kind: 'refused', code: 'pool-full', reason: 'the pool is full' }
    return super.submitMessages(messages.slice(0, 1), context)
  }
}

function rawPost(body: string, query = ''): string {
  return `POST /v1/messages${query} HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`
}

test('large lists wait for a turn, a small write does not, and lists beyond the budget are refused', async (t) => {
  const { node, post } = callsTo(t, { maxBodyBytesInFlight: 11_000_000 }, new SlowNode())
  const replies = Array.from({ length: 6 }, () => post('/v1/messages', list))
  await waitFor('a full window', () => node.counts.length === 1)
  // Six lists have 1.6 MB, but cost 11.5 MB.
  for (const body of [list, listOf(100)]) assert.equal((await post('/v1/messages', body)).json().code, 'busy')
  assert.equal((await post('/v1/messages', single)).statusCode, 202)
  assert.deepEqual(node.counts, [10_000, 1])
  node.opened.resolve()
  const codes = (await Promise.all(replies)).map((reply) => reply.json().code ?? reply.statusCode)
  assert.deepEqual(codes.sort(), Array(6).fill(202))
})

test('lines and large bodies on /schedule wait for the same turns', async (t) => {
  const { node, post } = callsTo(t, {}, new SlowNode())
  const replies = [post('/v1/messages', list)]
  await waitFor('a full window', () => node.counts.length === 1)
  replies.push(post('/v1/messages', '{"data":""}\n'.repeat(100), ndjson))
  replies.push(post('/schedule', { data: Array(5_000).fill(1), timestamp: 0 }))
  for (let count = 0; count < 20; count++) await turn()
  assert.equal(node.counts.length, 1)
  node.opened.resolve()
  const statuses = (await Promise.all(replies)).map(({ statusCode }) => statusCode)
  assert.deepEqual(statuses, [202, 202, 200])
})

test('a small write does not overtake a waiting list on its connection', async (t) => {
  const { node, post, server } = callsTo(t, {}, new SlowNode())
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
  const replies = [post('/v1/messages', list)]
  await waitFor('a full window', () => node.counts.length === 1)
  let arrived = 0
  server.app.server.on('request', (request) => request.on('end', () => arrived++))
  const socket = connect(port, '127.0.0.1').resume()
  socket.write(rawPost(listOf(100)) + rawPost(JSON.stringify(single)))
  await waitFor('both bodies', () => arrived === 2)
  node.opened.resolve()
  await waitFor('both submissions', () => node.counts.length === 3)
  assert.deepEqual(node.counts.slice(1), [100, 1])
  await Promise.all(replies)
  socket.destroy()
})

test('a request that fails gives its turn back', async (t) => {
  const { post } = callsTo(t)
  const invalid = [list.slice(0, -1), list.replace('"data"', '"date"'), list.replace('""', '"!"')]
  for (const body of [...invalid, ...invalid, ...invalid])
    assert.match((await post('/v1/messages', body)).json().code, /^invalid-/)
  assert.equal((await post('/v1/messages', listOf(100))).statusCode, 202)
})

test('a client that disconnects before its response gives its memory back', async (t) => {
  const { node, post, server } = callsTo(t, { maxBodyBytesInFlight: 1_500_000 }, new SlowNode())
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
  let isClosed = false
  server.app.server.on('connection', (accepted) => accepted.on('close', () => (isClosed = true)))
  const socket = connect(port, '127.0.0.1')
  socket.write(rawPost(listOf(4_000)) + rawPost(listOf(3_000)))
  await waitFor('the submissions', () => node.counts.length === 2)
  socket.destroy()
  await waitFor('the disconnect', () => isClosed)
  assert.equal((await post('/v1/messages', list)).json().code, 'busy')
  node.opened.resolve()
  await waitFor(
    'the memory',
    async () => (await post('/v1/messages', listOf(10_000) + ' '.repeat(1_000_000))).statusCode === 202,
  )
})

test('while the pool keeps refusing a client, its lists are refused unread, and others are served', async (t) => {
  let nowMs = 0
  const { node, post, call } = callsTo(t, { now: () => nowMs }, new SlowNode())
  node.opened.resolve()
  node.isFull = true
  for (let count = 0; count < 6; count++) {
    const reply = await post('/v1/messages', list)
    assert.deepEqual([reply.json().code, reply.headers['retry-after']], ['pool-full', '1'])
  }
  assert.equal(node.counts.length, 2)
  node.isFull = false
  assert.equal((await post('/v1/messages', single)).statusCode, 202)
  const headers = { 'content-type': 'application/json' }
  const other = await call({
    method: 'POST',
    url: '/v1/messages',
    headers,
    payload: list,
    remoteAddress: '127.0.0.2',
  })
  assert.equal(other.statusCode, 202)
  nowMs += 1_000
  assert.equal((await post('/v1/messages', list)).statusCode, 202)
})

test('the ids of a long upload count against the budget', async (t) => {
  const { post } = callsTo(t, { maxBodyBytesInFlight: 500_000 })
  const reply = await post('/v1/messages', '{"data":""}\n'.repeat(8_000), ndjson)
  assert.deepEqual([reply.json().code, reply.json().ids.length], ['busy', 5_000])
})

test('the blob API charges a request by its items until it is answered, and parses in order', async () => {
  const budget = new RequestBudget(new WriteBudget(), 8_000_000)
  const connection = {}
  const order: number[] = []
  const large = Buffer.from(`{"id":7,"params":${list}}`)
  const bodies = [large, large, large, large, Buffer.from('{}')]
  const [first] = await Promise.all(
    bodies.map((body, at) => budget.parse(body, connection).finally(() => order.push(at))),
  )
  assert.deepEqual(order, [0, 1, 2, 3, 4])
  const refused = await budget.parse(large, connection)
  assert.match('response' in refused ? refused.response : '', /"id":7,.*too many concurrent requests/)
  assert.ok(first !== undefined && 'release' in first)
  first.release()
  assert.ok('value' in (await budget.parse(large, connection)))
})

test('the blob API limits the calls in progress, however small, and counts each member of a batch', async () => {
  const budget = new RequestBudget(new WriteBudget(), 80_000_000)
  const call = { id: 7, method: 'header.WaitForHeight', params: [9] }
  const parse = (value: unknown) => budget.parse(Buffer.from(JSON.stringify(value)), {})
  for (let count = 0; count < maxCalls - 10; count += 10)
    assert.ok('value' in (await parse(Array(10).fill(call))))
  assert.ok('response' in (await parse(Array(11).fill(call))))
  const last = await parse(Array(10).fill(call))
  const refused = await parse(call)
  assert.match('response' in refused ? refused.response : '', /"id":7,.*too many concurrent requests/)
  assert.ok('release' in last)
  last.release()
  assert.ok('value' in (await parse(call)))
})

test('the queue rests after a request that overfills the window by itself, but not after smaller ones', async () => {
  const startsAtOnce = async (costs) => {
    let nowMs = 0
    const queue = new WriteQueue(new WriteBudget(() => nowMs), 'api')
    const turns = costs.map((costBytes) => queue.take(costBytes))
    let hasStarted = false
    const next = queue.take(10_000).due.then(() => (hasStarted = true))
    nowMs += 1_000
    for (const each of turns) each.end()
    for (let count = 0; count < 4; count++) await turn()
    const result = hasStarted
    await next
    return result
  }
  assert.deepEqual(
    [await startsAtOnce([1_000_000, 1_000_000]), await startsAtOnce([2_000_000])],
    [true, false],
  )
})

test('the servers of a node take turns, and do one window of work per iteration of the event loop in all', async () => {
  const budget = new WriteBudget()
  const servers = ['api', 'internal', 'blob']
  const started = []
  const passes = servers.flatMap((server) => {
    budget.addServer(server, 0)
    const queue = new WriteQueue(budget, server)
    return Array.from({ length: 8 }, () => queue.pass(512 * 1024).then(() => started.push(server)))
  })
  const waiting = () => budget.figures().map(({ waiting }) => waiting)
  assert.deepEqual(waiting(), [6, 8, 8])
  await Promise.all(passes.slice(0, 2))
  while (started.length < passes.length) {
    const before = started.length
    await turn()
    assert.ok(started.length - before <= 2)
  }
  assert.deepEqual(started.slice(2, 8), [...servers, ...servers])
  assert.deepEqual(waiting(), [0, 0, 0])
})
