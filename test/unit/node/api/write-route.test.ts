// Writes that arrive together, over real connections, and the limits on them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ApiOptions } from '../../../../src/node/api/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { Pipeline, postText } from '../../../support/pipeline.ts'
import { waitFor } from '../../../support/wait.ts'

const route = '/v1/messages'
const small = (timestamp: number) => ({ data: 'A'.repeat(268), timestamp })

async function aServer(t: TestContext, options: Partial<ApiOptions> = {}) {
  const pipelines: Pipeline[] = []
  t.after(() => {
    for (const pipeline of pipelines) pipeline.close()
  })
  const calls = callsTo(t, { trustProxy: '127.0.0.1', now: () => 0, ...options })
  const { port } = await calls.server.listen({ host: '127.0.0.1', port: 0 })
  const connect = () => pipelines[pipelines.push(new Pipeline(port)) - 1] as Pipeline
  const statusesOf = async (requests: string[]) =>
    (await connect().send(requests)).map(({ status }) => status)
  return { ...calls, connect, statusesOf }
}

function chunked(...chunks: string[]): string {
  const head = postText(route, '').replace('content-length: 0', 'transfer-encoding: chunked')
  return head + [...chunks, ''].map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`).join('')
}

test('writes that arrive together are each accepted or refused by themselves, in their order', async (t) => {
  const { node, statusesOf } = await aServer(t, { maxBodyBytes: 300_000 })
  const cases = [
    [postText('/schedule', { data: [1], timestamp: 1 }), 200],
    [postText(route, small(2)), 202],
    [postText(route, '{"data":'), 400],
    [postText(route, ''), 400],
    [postText(route, { date: '' }), 422],
    [postText(`${route}?wait=soon`, small(0)), 400],
    [postText(route, small(0), 'diseq-node: another\r\n'), 412],
    [postText(route, { ...small(0), expiresAt: 0 }), 422],
    [chunked('{"data"', ':"",', '"timestamp"', ':3}'), 202],
    [postText(route, { data: 'A'.repeat(200_000), timestamp: 4 }), 202],
    [postText(route, [small(5), small(6)]), 202],
    [postText('/schedule', { data: Array(3_000).fill(1), timestamp: 7 }), 200],
    [postText(route, small(8)), 202],
  ] as const
  assert.deepEqual(
    await statusesOf(cases.map(([request]) => request)),
    cases.map(([, status]) => status),
  )
  const timestamps = node.submissions.flatMap(({ messages }) => messages.map(({ timestamp }) => timestamp))
  assert.deepEqual(timestamps, [1, 2, 3, 4, 5, 6, 7, 8])
})

test("a connection's pipelined writes keep their order", async (t) => {
  const { node, statusesOf } = await aServer(t)
  const lines = (messages: object[]) =>
    postText(route, messages.map((each) => JSON.stringify(each)).join('\n')).replace('/json', '/x-ndjson')
  const kinds = [
    (at: number) => postText('/schedule', { data: [1], timestamp: at }),
    (at: number) => postText(route, small(at)),
    (at: number) => lines([small(at)]),
    (at: number) => lines(Array(5).fill(small(at))),
  ]
  const requests = [0, 1, 1, 0, 3, 2, 1, 2, 0, 1].map((kind, at) => kinds[kind](at + 1))
  await statusesOf(requests)
  const timestamps = node.submissions.flatMap(({ messages }) => messages.map(({ timestamp }) => timestamp))
  assert.deepEqual([...new Set(timestamps)], [1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
})

test('a body without an announced length keeps to the size limit, also if it has arrived whole', async (t) => {
  const { statusesOf } = await aServer(t, { maxBodyBytes: 1_024 })
  const padded = (sizeBytes: number) => chunked('{"data":""}', ' '.repeat(sizeBytes - 11))
  assert.deepEqual(await statusesOf([padded(1_024), padded(1_025)]), [202, 413])
})

test('writes that are acknowledged together share the lookup before their wait, and get their own states', async (t) => {
  const { node, connect } = await aServer(t)
  const written = Promise.withResolvers<void>()
  const submit = node.submitMessages.bind(node)
  t.mock.method(node, 'submitMessages', async (...write: Parameters<typeof submit>) => {
    const submission = await submit(...write)
    await written.promise
    return submission
  })
  const lookUp = t.mock.method(node, 'messageStates')
  const responses = [0, 1, 2, 3].map((at) => connect().send([postText(`${route}?wait=final`, small(at))]))
  await waitFor('all submissions', () => node.submissions.length === 4)
  node.finalise()
  written.resolve()
  const states = (await Promise.all(responses)).flat().map(({ body }) => JSON.parse(body).messages[0])
  const order = node.submissions.map(({ messages }) => messages[0]?.timestamp)
  assert.deepEqual(
    states.map(({ index }) => order[index]),
    [0, 1, 2, 3],
  )
  // The others are the tickets', for messages that were final before their acknowledgement.
  assert.equal(lookUp.mock.calls.filter((call) => call.arguments[0].length === 4).length, 1)
})

/** How many requests a remote client gets through in the second after it has used up its burst. */
async function admittedPerSecond(
  t: TestContext,
  path: string,
  bodyOf: (at: number) => unknown,
  options = {},
) {
  let nowMs = 0
  const { connect } = await aServer(t, { now: () => nowMs, ...options })
  const pipeline = connect()
  const remote = 'x-forwarded-for: 192.0.2.1\r\n'
  await pipeline.send(Array(1_000).fill(postText(route, '', remote)))
  nowMs = 1_000
  for (let count = 0; ; count++) {
    const [response] = await pipeline.send([postText(path, bodyOf(count), remote)])
    if (response?.status === 429) return count
  }
}

test('by default a client may write 2,000 small messages a second, and no more bytes than with large ones', async (t) => {
  // The last request needs a whole token, of which it gets nine tenths back.
  const rate = await admittedPerSecond(t, route, small)
  assert.ok(rate >= 1_990 && rate <= 2_000, String(rate))
  const padded = (at: number) => JSON.stringify(small(at)).padEnd(8 * 1024)
  assert.equal(await admittedPerSecond(t, route, padded), 399)
})

const costly: Record<string, [string, (at: number) => unknown, Partial<ApiOptions>?]> = {
  'reserved messages': [route, (at) => ({ ...small(at), namespace: 'diseq/evidence' })],
  'refused messages': [route, (at) => ({ ...small(at), expiresAt: 0 })],
  duplicates: [route, (at) => [small(at), small(at)]],
  groups: [`${route}?group=true`, (at) => [small(at)]],
  receipts: [`${route}?receipt=true`, small],
  reads: [`${route}/states`, () => ({ ids: ['ab'.repeat(32)] })],
  "writes under an operator's own limit": [
    route,
    small,
    { rateLimit: { requestsPerSecond: 200, burst: 1_000 } },
  ],
}
for (const [what, [path, bodyOf, options]] of Object.entries(costly))
  test(`${what} count as whole requests`, async (t) => {
    assert.equal(await admittedPerSecond(t, path, bodyOf, options), 200)
  })

test('streams and waits for finality together leave connections free, and streams leave some for waits', async (t) => {
  const { node, server, post, statusesOf } = await aServer(t, { maxConnections: 16 })
  const stream = async () =>
    (await server.app.inject({ url: '/v1/stream', payloadAsStream: true })).statusCode
  const waits: Promise<{ statusCode: number }>[] = []
  const wait = async () => {
    const submitted = node.nextSubmission()
    waits.push(post(`${route}?wait=final`, small(waits.length)))
    await submitted
    // Its response shows that the wait has begun.
    await post(route, { data: '' })
  }
  for (let count = 0; count < 10; count++) assert.equal(await stream(), 200)
  await wait()
  await wait()
  assert.equal(await stream(), 503)
  await wait()
  assert.deepEqual(await statusesOf([postText(`${route}?wait=final`, small(9))]), [202])
  node.finalise()
  assert.deepEqual(
    (await Promise.all(waits)).map(({ statusCode }) => statusCode),
    [200, 200, 200],
  )
  assert.equal(await stream(), 200)
})

test('headers that are too large get 431, and an error repeats only the start of an unknown field', async (t) => {
  const { connect, post } = await aServer(t)
  const [response] = await connect().send([postText(route, small(1), `cookie: ${'a'.repeat(20_000)}\r\n`)])
  assert.deepEqual([response?.status, JSON.parse(response?.body ?? '').code], [431, 'headers-too-large'])
  const { detail } = (await post(route, { data: '', ['x'.repeat(100_000)]: 1 })).json()
  assert.equal(detail, `Invalid body: it has the unknown field "${'x'.repeat(100)}…".`)
})
