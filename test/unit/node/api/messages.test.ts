import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { setImmediate as turn } from 'node:timers/promises'
import { callsTo } from '../../../support/api-calls.ts'
import { idOf } from '../../../support/api-samples.ts'

const problemType = 'application/problem+json; charset=utf-8'
const ndjson = { 'content-type': 'application/x-ndjson' }
const encode = (text: string): string => Buffer.from(text).toString('base64')
const bytes = (text: string): Buffer => Buffer.from(text)

test('takes one message and answers 202 with its id', async (t) => {
  const { node, post } = callsTo(t)
  const full = { data: encode('hello'), namespace: 'a/b', timestamp: 7, expiresAt: 9 }
  const reply = await post('/v1/messages', full)
  const message = { data: bytes('hello'), namespace: 'a/b', timestamp: 7, expiresAt: 9 }
  assert.equal(reply.statusCode, 202)
  assert.deepEqual(reply.json(), { ids: [idOf(message)] })
  assert.deepEqual(node.submissions, [{ messages: [message], address: '127.0.0.1' }])
})

test('takes an absent timestamp as 0, and empty data', async (t) => {
  const { post } = callsTo(t)
  const reply = await post('/v1/messages', { data: '' })
  assert.deepEqual(reply.json(), { ids: [idOf({ data: bytes(''), timestamp: 0 })] })
})

test('takes null in a field that may be absent for its absence, also in lines', async (t) => {
  const { node, post } = callsTo(t)
  const body = { data: encode('a'), namespace: null, timestamp: null, expiresAt: null }
  for (const reply of [
    await post('/v1/messages', body),
    await post('/v1/messages', JSON.stringify(body), ndjson),
  ])
    assert.deepEqual(reply.json().ids, [idOf({ data: bytes('a'), timestamp: 0 })])
  assert.deepEqual(node.submissions[0]?.messages, [{ data: bytes('a'), timestamp: 0 }])
})

test('takes a list, and answers ids in its order', async (t) => {
  const { node, post } = callsTo(t)
  const reply = await post('/v1/messages', [{ data: encode('b') }, { data: encode('a') }])
  const ids = ['b', 'a'].map((text) => idOf({ data: bytes(text), timestamp: 0 }))
  assert.deepEqual(reply.json(), { ids })
  assert.equal(node.submissions.length, 1)
})

test('takes a list of 10,000, not an empty one and not one more', async (t) => {
  const { post } = callsTo(t)
  const list = Array.from({ length: 10_000 }, (_, timestamp) => ({ data: 'AA==', timestamp }))
  assert.equal((await post('/v1/messages', list)).statusCode, 202)
  assert.equal((await post('/v1/messages', [...list, { data: 'AA==' }])).statusCode, 422)
  assert.equal((await post('/v1/messages', [])).statusCode, 422)
})

test('refuses fields of another form with 422 and one sentence that names the field', async (t) => {
  const { node, post } = callsTo(t)
  const refused: [unknown, RegExp][] = [
    [{}, /must have required property 'data'/],
    [{ data: 7 }, /data must be string/],
    [{ data: 'AA==', timestamp: '0' }, /timestamp must be integer/],
    [{ data: 'AA==', timestamp: 1.5 }, /timestamp must be integer/],
    [{ data: 'AA==', timestamp: 4294967296 }, /timestamp must be <= 4294967295/],
    [{ data: 'AA==', timestamp: -1 }, /timestamp must be >= 0/],
    [{ data: 'AA==', expiresAt: 2 ** 53 }, /expiresAt must be <= 9007199254740991/],
    [{ data: 'AA==', namespace: '' }, /namespace must NOT have fewer than 1 characters/],
    [{ data: 'AA==', namespace: 'a'.repeat(65) }, /namespace must NOT have more than 64 characters/],
    [{ data: 'AA==', namespace: 7 }, /namespace must be string\.$/],
    [{ data: null }, /data must be string/],
    [{ data: 'AA==', nonce: 1 }, /unknown field "nonce"/],
    [JSON.parse('{"data":"AA==","__proto__":{}}'), /unknown field "__proto__"/],
    [[{ data: 'AA==' }, { data: 'AA==', timestamp: true }], /1\.timestamp must be integer/],
    [7, /must be object/],
    [null, /must be object/],
  ]
  for (const [body, sentence] of refused) {
    const reply = await post('/v1/messages', body)
    assert.equal(reply.statusCode, 422, JSON.stringify(body))
    assert.equal(reply.headers['content-type'], problemType)
    assert.equal(reply.json().code, 'invalid-body')
    assert.match(reply.json().detail, sentence)
  }
  assert.equal(node.submissions.length, 0)
})

test('names the message of a list that has another form', async (t) => {
  const { post } = callsTo(t)
  const good = { data: 'AA==' }
  for (const bad of [7, {}, { data: 7 }, { data: 'A' }, { ...good, nonce: 1 }])
    assert.equal((await post('/v1/messages', [good, good, bad])).json().index, 2, JSON.stringify(bad))
  assert.equal((await post('/v1/messages', { data: 7 })).json().index, undefined)
  assert.equal((await post('/v1/messages', [])).json().index, undefined)
})

test('refuses what is no canonical base64', async (t) => {
  const { post } = callsTo(t)
  for (const data of ['A', 'AA', 'AA=', 'AB==', '-_8=', 'A A=', 'AA==\n', 'AAA=A', '====', 'ü']) {
    const reply = await post('/v1/messages', [{ data: 'AA==' }, { data }])
    assert.equal(reply.statusCode, 422, data)
    assert.equal(reply.json().index, 1)
  }
})

test('refuses a namespace that is too long in bytes or no well-formed text, and takes the longest', async (t) => {
  const { post } = callsTo(t)
  assert.equal((await post('/v1/messages', { data: '', namespace: 'ü'.repeat(32) })).statusCode, 202)
  for (const body of [
    JSON.stringify({ data: '', namespace: 'ü'.repeat(33) }),
    '{"data":"","namespace":"\\ud800"}',
  ]) {
    const reply = await post('/v1/messages', body)
    assert.deepEqual([reply.statusCode, reply.json().code], [422, 'invalid-namespace'])
  }
})

test('refuses bodies that are no JSON, too large, or of another type', async (t) => {
  const { call, post } = callsTo(t, { maxBodyBytes: 100 })
  const status = async (body: string | Buffer, type = 'application/json'): Promise<number> =>
    (await post('/v1/messages', body, { 'content-type': type })).statusCode
  assert.equal(await status('{'), 400)
  assert.equal(await status(''), 400)
  assert.equal(await status(Buffer.from([0x22, 0xff, 0x22])), 400)
  assert.equal(await status('{"data":"AA=="} x'), 400)
  assert.equal(await status('{"data":"AA=="}'.padEnd(101)), 413)
  assert.equal(await status('{"data":"AA=="}'.padEnd(100)), 202)
  assert.equal(await status('{"data":"AA=="}', 'text/plain'), 415)
  assert.equal(await status('{"data":"AA=="}', 'application/json; charset=utf-8'), 202)
  assert.equal((await call({ method: 'POST', url: '/v1/messages' })).statusCode, 415)
})

test('passes on why the node refuses, by code', async (t) => {
  const { node, post } = callsTo(t)
  const codes = [
    ['pool-full', 503, 'pool-full'],
    ['too-large', 413, 'message-too-large'],
    ['invalid-namespace', 422, 'invalid-namespace'],
    ['reserved-namespace-invalid', 422, 'reserved-namespace-invalid'],
    ['expired', 422, 'expired'],
  ] as const
  for (const [code, status, told] of codes) {
    node.refusal = { kind: 'refused', code, reason: 'It is so.', index: 0 }
    const reply = await post('/v1/messages', { data: 'AA==' })
    assert.deepEqual([reply.statusCode, reply.json().code, reply.json().detail], [status, told, 'It is so.'])
    assert.equal(reply.json().index, 0)
    assert.equal(reply.headers['retry-after'], code === 'pool-full' ? '1' : undefined)
  }
})

test('says why as a sentence, however the node worded it', async (t) => {
  const { node, post } = callsTo(t)
  for (const [reason, told] of [
    ['the pool is full; retry shortly', 'The pool is full; retry shortly.'],
    ['expiresAt 0 has passed', 'expiresAt 0 has passed.'],
    ['Evidence must have timestamp 0.', 'Evidence must have timestamp 0.'],
  ] as const) {
    node.refusal = { kind: 'refused', code: 'expired', reason }
    assert.equal((await post('/v1/messages', { data: 'AA==' })).json().detail, told)
    assert.equal((await post('/schedule', '{"data":[1],"timestamp":0}')).body, told)
  }
})

test('names in words what a parameter has to be', async (t) => {
  const { get, post } = callsTo(t)
  const hash = '64 lowercase hex digits'
  for (const [url, told] of [
    ['/v1/pool?limit=-1', 'Invalid query: limit must be a non-negative integer.'],
    ['/v1/headers?from=0', 'Invalid query: from must be a positive integer.'],
    ['/v1/headers', "Invalid query: it must have required property 'from'."],
    ['/v1/pool?x=1', 'Invalid query: it has the unknown field "x".'],
    [
      '/v1/blocks/x',
      'Invalid path: height must be a height, "latest" or a block id of 64 lowercase hex digits.',
    ],
    ['/v1/messages/x', `Invalid path: id must be ${hash}.`],
    ['/v1/trie/x/proof', `Invalid path: key must be ${hash}.`],
  ] as const) {
    const reply = await get(url)
    assert.deepEqual([reply.statusCode, reply.json().detail], [400, told])
  }
  assert.equal(
    (await post('/v1/messages?wait=now', { data: 'AA==' })).json().detail,
    'Invalid query: wait must be one of: final.',
  )
})

test('refuses a message that has expired, and takes one that may be in the next block', async (t) => {
  const { node, post } = callsTo(t)
  node.finalise()
  assert.equal((await post('/v1/messages', { data: '', expiresAt: 1 })).statusCode, 422)
  assert.equal((await post('/v1/messages', { data: '', expiresAt: 2 })).statusCode, 202)
})

test('waits until all are final when asked to', async (t) => {
  const { node, post } = callsTo(t)
  const submitted = node.nextSubmission()
  const reply = post('/v1/messages?wait=final', [{ data: encode('a') }, { data: encode('b') }])
  await submitted
  node.finalise()
  const { statusCode, json } = await reply
  const [a, b] = ['a', 'b'].map((text) => idOf({ data: bytes(text), timestamp: 0 }))
  assert.equal(statusCode, 200)
  assert.deepEqual(json(), {
    messages: [
      { id: a, state: 'final', height: 1, index: 0 },
      { id: b, state: 'final', height: 1, index: 1 },
    ],
    ids: [a, b],
  })
})

test('answers a wait for what is final already, and for what expired', async (t) => {
  const { node, post } = callsTo(t)
  await post('/v1/messages', { data: encode('a') })
  node.finalise()
  assert.equal((await post('/v1/messages?wait=final', { data: encode('a') })).json().messages[0].height, 1)
  const submitted = node.nextSubmission()
  const reply = post('/v1/messages?wait=final', { data: encode('b') })
  await submitted
  const id = idOf({ data: bytes('b'), timestamp: 0 })
  node.expire(id, 'its height has passed')
  assert.deepEqual((await reply).json(), {
    ids: [id],
    messages: [{ id, state: 'expired', reason: 'its height has passed' }],
  })
})

test('answers 202 with the ids after the time of a wait, and where too many wait', async (t) => {
  for (const limits of [{ waitFinalTimeoutMs: 1 }, { maxWaiting: 0 }, { maxWaitedMessages: 0 }]) {
    const { post } = callsTo(t, limits)
    const reply = await post('/v1/messages?wait=final', { data: encode('a') })
    assert.equal(reply.statusCode, 202)
    const { ids, detail } = reply.json()
    assert.deepEqual(ids, [idOf({ data: bytes('a'), timestamp: 0 })])
    assert.match(detail, /not yet final/)
  }
})

test('refuses other parameters', async (t) => {
  const { post } = callsTo(t)
  for (const query of ['wait=yes', 'wait=', 'wait=final&wait=final', 'what=1']) {
    const reply = await post(`/v1/messages?${query}`, { data: '' })
    assert.deepEqual([reply.statusCode, reply.json().code], [400, 'invalid-parameter'], query)
  }
})

test('says where a message is', async (t) => {
  const { node, get, post } = callsTo(t)
  const { ids } = (await post('/v1/messages', { data: encode('a') })).json()
  const url = `/v1/messages/${ids[0]}`
  assert.deepEqual((await get(url)).json(), { id: ids[0], state: 'pending' })
  node.finalise()
  assert.deepEqual((await get(url)).json(), { id: ids[0], state: 'final', height: 1, index: 0 })
  const unknown = await get(`/v1/messages/${'0'.repeat(64)}`)
  assert.deepEqual([unknown.statusCode, unknown.json().code], [404, 'not-found'])
  for (const id of ['0', 'A'.repeat(64), '0'.repeat(65)]) {
    assert.equal((await get(`/v1/messages/${id}`)).statusCode, 400)
  }
})

test('says where many messages are, at once or when none is pending any more', async (t) => {
  const { node, post } = callsTo(t)
  const { ids } = (await post('/v1/messages', [{ data: encode('a') }, { data: encode('b') }])).json()
  const unknown = '0'.repeat(64)
  const url = '/v1/messages/states'
  const pending = await post(`${url}?waitMs=0`, { ids: [...ids, unknown] })
  assert.deepEqual(
    pending.json().messages.map(({ state }: { state: string }) => state),
    ['pending', 'pending', 'unknown'],
  )
  const waiting = post(`${url}?waitMs=60000`, { ids })
  while (node.listenerCount === 0) await turn()
  await turn()
  node.finalise()
  assert.deepEqual((await waiting).json().messages[1], { id: ids[1], state: 'final', height: 1, index: 1 })
  const late = await post('/v1/messages', { data: encode('late') })
  const cut = await post(`${url}?waitMs=1`, late.json())
  assert.equal(cut.json().messages[0].state, 'pending')
  assert.equal((await post(`${url}?waitMs=1.5`, { ids })).statusCode, 400)
  for (const body of [{ ids: [] }, { ids: ['x'] }, {}]) assert.equal((await post(url, body)).statusCode, 422)
})

test('says which of the messages sent add nothing', async (t) => {
  const { node, post } = callsTo(t)
  const [a, b] = [{ data: encode('a') }, { data: encode('b') }]
  assert.deepEqual((await post('/v1/messages', [a, b, a])).json().duplicates, [2])
  assert.equal('duplicates' in (await post('/v1/messages', { ...a, timestamp: 1 })).json(), false)
  const lines = [b, { ...b, timestamp: 2 }].map((line) => JSON.stringify(line)).join('\n')
  assert.deepEqual((await post('/v1/messages', lines, ndjson)).json().duplicates, [0])
  node.finalise()
  assert.deepEqual((await post('/v1/messages?wait=final', a)).json().duplicates, [0])
})

test('gives back the room of bodies once they are answered', async (t) => {
  const { post } = callsTo(t, { maxBodyBytesInFlight: 10_000 })
  for (let times = 0; times < 5; times += 1) {
    assert.equal((await post('/v1/messages', { data: encode('a'.repeat(4_000)) })).statusCode, 202)
  }
  const reply = await post('/v1/messages', { data: encode('a'.repeat(10_000)) })
  assert.deepEqual([reply.statusCode, reply.json().code, reply.headers['retry-after']], [503, 'busy', '1'])
})

test('passes a group on as one, and refuses it as lines or where it cannot be one', async (t) => {
  const { node, post } = callsTo(t)
  const asked: (boolean | undefined)[] = []
  const submit = node.submitMessages.bind(node)
  node.submitMessages = (messages, context: { address: string; isGroup?: boolean }) => {
    asked.push(context.isGroup)
    return submit(messages, context)
  }
  const body = [{ data: encode('a') }, { data: encode('b') }]
  assert.equal((await post('/v1/messages?group=true', body)).statusCode, 202)
  assert.equal((await post('/v1/messages', body)).statusCode, 202)
  assert.deepEqual(asked, [true, false])
  assert.equal((await post('/v1/messages?group=true', '{"data":""}', ndjson)).statusCode, 400)
  node.refusal = { kind: 'refused', code: 'not-a-group', reason: 'this message was already sent', index: 1 }
  const refused = await post('/v1/messages?group=true', body)
  assert.deepEqual([refused.statusCode, refused.json().code, refused.json().index], [409, 'not-a-group', 1])
})

test('wait=final responds with 409 if a group is final, but split', async (t) => {
  const waitFor = async (elsewhere: string[], query = 'group=true&') => {
    const { node, post } = callsTo(t)
    for (const text of elsewhere) await post('/v1/messages', { data: encode(text) })
    const submitted = node.nextSubmission()
    const reply = post(`/v1/messages?${query}wait=final`, [{ data: encode('a') }, { data: encode('b') }])
    await submitted
    node.finalise()
    const { statusCode, json } = await reply
    return [statusCode, json().code, json().ids.length]
  }
  assert.deepEqual(await waitFor(['x']), [200, undefined, 2])
  assert.deepEqual(await waitFor(['b']), [409, 'not-a-group', 2])
  assert.deepEqual(await waitFor(['a', 'x']), [409, 'not-a-group', 2])
  assert.deepEqual(await waitFor(['b'], ''), [200, undefined, 2])
})

test('reports no message as pending or unknown while the node lacks blocks that it has had', async (t) => {
  const { node, get, post } = callsTo(t)
  const [pending] = (await post('/v1/messages', { data: encode('a') })).json().ids
  const statuses = async (id: string) => [
    (await get(`/v1/messages/${id}`)).statusCode,
    (await get(`/v1/messages/${id}/proof`)).statusCode,
    (await post('/v1/messages/states', { ids: [id] })).statusCode,
  ]
  assert.deepEqual(await statuses(pending), [200, 404, 200])
  Object.assign(node, { lacksBlocks: () => true })
  for (const id of [pending, '0'.repeat(64)]) assert.deepEqual(await statuses(id), [503, 503, 503])
})

test('an acknowledgement names the lowest block that may contain its messages, also if the node may be behind', async (t) => {
  const { node, post } = callsTo(t)
  const minHeightIf = async (isNearTip, state) => {
    Object.assign(node, {
      tipHeight: () => 50,
      isNearTip: () => isNearTip,
      submitMessages: async () => ({ kind: 'accepted', ids: ['a'.repeat(64)], duplicates: [0] }),
      messageStates: async () => [{ state, height: 7 }],
    })
    return (await post('/v1/messages', { data: '' })).headers['diseq-min-height']
  }
  assert.equal(await minHeightIf(true, 'pending'), '51')
  assert.equal(await minHeightIf(true, 'final'), '7')
  assert.equal(await minHeightIf(false, 'final'), '7')
  assert.equal(await minHeightIf(false, 'pending'), '51')
})

test('a node that may be behind says so instead of reporting states', async (t) => {
  const { node, post } = callsTo(t)
  node.vouchesFor = () => false
  for (const [waitMs, wanted] of ['no-validator', 'not-ready'].entries()) {
    const reply = await post(`/v1/messages/states?waitMs=${waitMs}`, { ids: ['a'.repeat(64)] })
    const { code, reasonCode } = reply.json()
    assert.deepEqual([reply.statusCode, code, reasonCode], [503, wanted, 'catching-up'])
  }
})

test('a list, a group and lines all pass their age on, and a refusal names the oldest that the node takes', async (t) => {
  const { node, post } = callsTo(t)
  const ages = []
  node.submitMessages = async (_, { since }) => {
    ages.push(since)
    return { kind: 'refused', code: 'pruned', reason: 'too old', minSince: 20 }
  }
  for (const reply of [
    await post('/v1/messages?since=7', [{ data: '' }]),
    await post('/v1/messages?since=7&group=true', [{ data: '' }]),
    await post('/v1/messages?since=7', '{"data":""}\n', { 'content-type': 'application/x-ndjson' }),
  ])
    assert.deepEqual([reply.statusCode, reply.json().minSince], [410, 20])
  for (const since of ['0', '-1', 'now'])
    assert.equal((await post(`/v1/messages?since=${since}`, { data: '' })).statusCode, 400)
  assert.deepEqual(ages, [7, 7, 7])
})

test('a resend whose since is a Unix time is refused, and one that is only above the tip is not', async (t) => {
  const { node, post } = callsTo(t)
  const statusOf = async (since) => (await post(`/v1/messages?since=${since}`, { data: '' })).statusCode
  const seconds = Math.floor(Date.now() / 1000)
  const twoYearsAgo = seconds - 2 * 365 * 86_400
  for (const time of [seconds, twoYearsAgo, `${seconds}000`, `${seconds}000000`, `${seconds}000000000`]) {
    const reply = await post(`/v1/messages?since=${time}`, '{"data":""}\n', {
      'content-type': 'application/x-ndjson',
    })
    assert.match(reply.json().detail, /is a time, but must be a block height/)
    assert.deepEqual([reply.statusCode, await statusOf(time)], [400, 400])
  }
  for (const height of [node.tipHeight() + 2, 50_000_000, 1_000_000_000])
    assert.equal(await statusOf(height), 202)
  node.bestKnownHeight = () => seconds - 1_000
  assert.equal(await statusOf(seconds), 202)
})

test('a node that may be behind refuses a wait without holding it', async (t) => {
  const { node, post } = callsTo(t)
  Object.assign(node, { isNearTip: () => false, vouchesFor: () => false })
  const waiting = post('/v1/messages/states?waitMs=60000', { ids: ['a'.repeat(64)] })
  const late = sleep(10_000, undefined, { signal: t.signal }).catch(() => undefined)
  assert.equal((await Promise.race([waiting, late]))?.json().code, 'not-ready')
})
