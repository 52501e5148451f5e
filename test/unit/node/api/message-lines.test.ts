// `POST /v1/messages` with a message a line.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Submission } from '../../../../src/node/api/index.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { idOf } from '../../../support/api-samples.ts'

const ndjson = { 'content-type': 'application/x-ndjson' }
const encode = (text: string): string => Buffer.from(text).toString('base64')
const bytes = (text: string): Buffer => Buffer.from(text)

test('takes lines, in groups, and answers all ids in order', async (t) => {
  const { node, post } = callsTo(t)
  const texts = Array.from({ length: 2_500 }, (_, index) => `line ${index}`)
  const lines = texts.map((text) => JSON.stringify({ data: encode(text) }))
  const reply = await post('/v1/messages', `${lines.join('\n')}\r\n\n`, ndjson)
  assert.equal(reply.statusCode, 202)
  assert.deepEqual(
    reply.json().ids,
    texts.map((text) => idOf({ data: bytes(text), timestamp: 0 })),
  )
  assert.deepEqual(
    node.submissions.map(({ messages }) => messages.length),
    [1_000, 1_000, 500],
  )
})

test('names the line that is refused and the ids accepted before it', async (t) => {
  const { post } = callsTo(t)
  const lines = Array.from({ length: 1_001 }, (_, timestamp) => JSON.stringify({ data: '', timestamp }))
  for (const bad of ['{"data":7}', '{', '{"data":"A"}', '7', '[]']) {
    const reply = await post('/v1/messages', [...lines, bad].join('\n'), ndjson)
    assert.ok([400, 422].includes(reply.statusCode), bad)
    assert.deepEqual([reply.json().index, reply.json().ids.length], [1_001, 1_000], bad)
  }
})

test('reports at which line the mempool was full', async (t) => {
  const { node, post } = callsTo(t)
  node.refusal = { kind: 'refused', code: 'pool-full', reason: 'The pool is full.', index: 1 }
  const reply = await post('/v1/messages', '{"data":""}\n{"data":"AA=="}', ndjson)
  assert.deepEqual([reply.statusCode, reply.headers['retry-after']], [503, '1'])
  assert.deepEqual([reply.json().index, reply.json().ids], [1, []])
})

/** Refuses groups that do not have a thousand lines, for a number of attempts. */
class CrowdedNode extends FakeNode {
  attemptsLeft: number

  constructor(attempts: number) {
    super()
    this.attemptsLeft = attempts
  }

  override async submitMessages(...call: Parameters<FakeNode['submitMessages']>): Promise<Submission> {
    if (call[0].length === 1_000 || this.attemptsLeft === 0) return super.submitMessages(...call)
    this.attemptsLeft -= 1
    return { kind: 'refused', code: 'pool-full', reason: 'The pool is full.' }
  }
}
const twoGroups = Array.from({ length: 1_500 }, (_, timestamp) => JSON.stringify({ data: '', timestamp }))

test('lines wait for room where lines before them were accepted', async (t) => {
  const { node, post } = callsTo(t, {}, new CrowdedNode(3))
  const reply = await post('/v1/messages', twoGroups.join('\n'), ndjson)
  assert.deepEqual([reply.statusCode, reply.json().ids?.length, node.attemptsLeft], [202, 1_500, 0])
})

test('lines do not wait for ever', async (t) => {
  const { node, post } = callsTo(t, { streamedWaitMaxMs: 150 }, new CrowdedNode(1_000))
  const reply = await post('/v1/messages', twoGroups.join('\n'), ndjson)
  assert.deepEqual([reply.statusCode, reply.json().ids.length], [503, 1_000])
  assert.equal(node.attemptsLeft, 997)
})

test('lines do not wait where too much waits already', async (t) => {
  const { node, post } = callsTo(t, { maxWaiting: 0 }, new CrowdedNode(1_000))
  const reply = await post('/v1/messages', twoGroups.join('\n'), ndjson)
  assert.deepEqual([reply.statusCode, reply.json().ids.length, node.attemptsLeft], [503, 1_000, 999])
})

test('many streams that wait for room ask for it no more often than one', async (t) => {
  const { node, post } = callsTo(t, { streamedWaitMaxMs: 1_000 }, new CrowdedNode(10_000))
  const body = twoGroups.join('\n')
  const replies = await Promise.all(Array.from({ length: 20 }, () => post('/v1/messages', body, ndjson)))
  for (const reply of replies) assert.deepEqual([reply.statusCode, reply.json().ids.length], [503, 1_000])
  // Attempts on arrival, and attempts in turn: the first in line tries every tenth of a second.
  const attempts = 10_000 - node.attemptsLeft
  assert.ok(attempts >= 20 && attempts < 100, String(attempts))
})

test('streams that wait are let in one after another', async (t) => {
  const { node, post } = callsTo(t, {}, new CrowdedNode(12))
  const body = twoGroups.join('\n')
  const replies = await Promise.all(Array.from({ length: 10 }, () => post('/v1/messages', body, ndjson)))
  for (const reply of replies) assert.deepEqual([reply.statusCode, reply.json().ids.length], [202, 1_500])
  assert.equal(node.attemptsLeft, 0)
})

test('lines that wait for room leave others half of the memory for bodies', async (t) => {
  const limits = { maxBodyBytesInFlight: 300_000, streamedWaitMaxMs: 2_000 }
  const { call, node, post } = callsTo(t, limits, new CrowdedNode(10_000))
  const first = twoGroups.slice(0, 1_000).map((line) => `${line}\n`)
  const pieces = async function* () {
    yield Buffer.from(first.join(''))
    while (node.submissions.length === 0) await turn()
    // After its group, whose bytes are free again by now.
    for (let at = 0; at < 10; at++) await turn()
    yield Buffer.from(`{"data":"${'A'.repeat(200_000)}"}`)
  }
  const payload = Readable.from(pieces())
  const waiting = call({ method: 'POST', url: '/v1/messages', headers: ndjson, payload })
  while (node.attemptsLeft === 10_000) await turn()
  await turn()
  // Its body has been read, and the pool was asked.
  const other = await post('/v1/messages', { data: 'A'.repeat(140_000) })
  assert.equal(other.json().code, 'pool-full', other.body)
  assert.deepEqual([(await waiting).statusCode, (await waiting).json().ids.length], [503, 1_000])
})

test('bounds lines in number, in length and in all', async (t) => {
  const { post } = callsTo(t, { maxStreamedMessages: 2, maxStreamedBytes: 1_000_000 })
  const status = async (body: string): Promise<number> =>
    (await post('/v1/messages', body, ndjson)).statusCode
  const line = '{"data":""}\n'
  assert.equal(await status(line.repeat(2)), 202)
  assert.equal(await status(line.repeat(3)), 413)
  assert.equal(await status('x'.repeat(400_000)), 413)
  assert.equal(await status('\n'.repeat(1_000_001)), 413)
  assert.equal(await status(''), 422)
  assert.equal(await status('\n\n'), 422)
})

test('a stalled stream of lines ends with the ids of all lines that came', async (t) => {
  const { call } = callsTo(t, { streamedPauseMs: 20 })
  const payload = new Readable({ read() {} })
  payload.push('{"data":"AA=="}\n{"data":""}\n{"data":')
  const reply = await call({ method: 'POST', url: '/v1/messages', headers: ndjson, payload })
  const ids = [bytes('\0'), bytes('')].map((data) => idOf({ data, timestamp: 0 }))
  assert.deepEqual([reply.statusCode, reply.json().code, reply.json().ids], [408, 'request-timeout', ids])
})

test('a lone line is submitted although no other follows, and the upload continues', async (t) => {
  const { node, call } = callsTo(t)
  const payload = new Readable({ read() {} })
  const submitted = node.nextSubmission()
  payload.push('{"data":"AA=="}\n{"data":')
  const reply = call({ method: 'POST', url: '/v1/messages', headers: ndjson, payload })
  await submitted
  payload.push('""}')
  payload.push(null)
  const ids = [bytes('\0'), bytes('')].map((data) => idOf({ data, timestamp: 0 }))
  assert.deepEqual((await reply).json(), { ids })
})

test('the refusal of a lone line ends an upload that is still open', async (t) => {
  const { node, call } = callsTo(t)
  node.refusal = { kind: 'refused', code: 'expired', reason: 'too late', index: 0 }
  const payload = new Readable({ read() {} })
  payload.push('{"data":"AA=="}\n')
  const reply = await call({ method: 'POST', url: '/v1/messages', headers: ndjson, payload })
  assert.deepEqual([reply.statusCode, reply.json().index], [422, 0])
  // This must not count against the memory budget, which the server's end checks.
  payload.push('{"data":""}\n')
  payload.push(null)
})
