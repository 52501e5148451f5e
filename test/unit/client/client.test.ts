import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import {
  Client,
  ClientError,
  type ClientOptions,
  fromBase64,
  type OutgoingMessage,
  toBase64,
} from '../../../src/client/index.ts'
import { dataKey } from '../../../src/proofs/index.ts'
import { fc } from '../../support/fast-check.ts'

interface Asked {
  readonly url: string
  readonly body: unknown
}
type Answer = (asked: Asked) => Response | Promise<Response>

/** A client whose nodes are a function. Time passes only while it sleeps. */
function clientOf(answer: Answer, nodes = ['http://a'], busyTimeoutMs = 10_000, isSpread = false, more = {}) {
  const asked: Asked[] = []
  const slept: number[] = []
  let nowMs = 0
  const client = new Client({
    nodes,
    busyTimeoutMs,
    isSpread,
    ...more,
    now: () => nowMs,
    sleep: async (ms) => {
      slept.push(ms)
      nowMs += ms
    },
    fetch: async (input, init) => {
      const body = typeof init?.body === 'string' ? JSON.parse(init.body) : undefined
      asked.push({ url: String(input), body })
      return await answer({ url: String(input), body })
    },
  })
  return { client, asked, slept }
}

/** A client whose nodes pass the handshake, and answer everything else. */
function senderOf(answer: Answer, ...rest) {
  const isStatus = ({ url }: Asked) => url.endsWith('/v1/status')
  const { client, asked, slept } = clientOf(
    (each) => (isStatus(each) ? json(200, { finalHeight: 6 }) : answer(each)),
    ...rest,
  )
  return { client, slept, asked: () => asked.filter((each) => !isStatus(each)) }
}

/** Acknowledges each message with its text as its id. */
const echo: Answer = ({ body }) =>
  json(202, { ids: (body as { data: string }[]).map(({ data }) => atob(data)) })

function json(status: number, body: unknown, headers: Record<string, string> = {}): Response {
  const type = status < 400 ? 'application/json' : 'application/problem+json'
  return new Response(JSON.stringify(body), {
    status,
    headers: { 'content-type': `${type}; charset=utf-8`, ...headers },
  })
}
const problem = (status: number, detail: string, headers = {}) => {
  const code = status === 404 ? 'not-found' : 'c'
  return json(status, { type: `urn:diseq:problem:${code}`, title: 'T', detail, code }, headers)
}
const message = (text: string): OutgoingMessage => ({ data: new TextEncoder().encode(text) })

test('bytes survive base64', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      assert.deepEqual(fromBase64(toBase64(bytes)), bytes)
      assert.equal(toBase64(bytes), Buffer.from(bytes).toString('base64'))
    }),
  )
  const long = new Uint8Array(20_000).fill(255)
  assert.deepEqual(fromBase64(toBase64(long)), long)
})

test('messages are sent in one array, and their ids come back in order', async () => {
  const { client, asked } = senderOf(() => json(202, { ids: ['x', 'y'] }))
  const states = await client.send([
    message('hello'),
    { data: Uint8Array.of(0), namespace: 'n', timestamp: 7, expiresAt: 9 },
  ])
  assert.deepEqual(states, [
    { id: 'x', state: 'pending' },
    { id: 'y', state: 'pending' },
  ])
  assert.deepEqual(asked(), [
    {
      url: 'http://a/v1/messages?since=7',
      body: [{ data: 'aGVsbG8=' }, { data: 'AA==', namespace: 'n', timestamp: 7, expiresAt: 9 }],
    },
  ])
})

test('a node that is full is tried again after the time it names', async () => {
  const answers = [
    problem(503, 'full', { 'retry-after': '2' }),
    problem(429, 'slow'),
    json(202, { ids: ['x'] }),
  ]
  const { client, slept } = senderOf(() => answers.shift() ?? problem(500, 'too many'))
  await client.send([message('a')])
  assert.deepEqual(slept, [2_000, 1_000])
})

test('a node that stays full fails with its own sentence once the time is over', async () => {
  const { client, slept } = senderOf(
    () => problem(503, 'The pool is full.', { 'retry-after': '4' }),
    ['http://a'],
    10_000,
  )
  await assert.rejects(client.send([message('a')]), {
    code: 'busy',
    message: 'http://a is busy: The pool is full.',
  })
  assert.equal(
    slept.reduce((sum, ms) => sum + ms),
    8_000,
  )
})

test('a node’s refusal becomes one sentence, and no other node is asked', async () => {
  const { client, asked } = senderOf(
    () => problem(422, 'The namespace is too long.'),
    ['http://a', 'http://b'],
  )
  await assert.rejects(client.send([message('a')]), {
    code: 'refused',
    status: 422,
    message: 'http://a responded: The namespace is too long.',
  })
  assert.equal(asked().length, 1)
})

test('the next node is asked if one does not answer', async () => {
  const refused = Object.assign(new TypeError('fetch failed'), { cause: { code: 'ECONNREFUSED' } })
  const answer: Answer = ({ url }) => {
    if (url.startsWith('http://a')) throw refused
    return json(202, { ids: ['x'] })
  }
  const { client, asked } = clientOf(answer, ['http://a', 'http://b/'])
  await client.send([message('a')])
  assert.deepEqual(
    asked.map(({ url }) => url),
    ['http://a/v1/status', 'http://b/v1/status', 'http://b/v1/messages?since=1'],
  )
  await assert.rejects(clientOf(answer).client.status(), {
    code: 'unreachable',
    message: 'http://a is unreachable (connection refused)',
  })
})

test('what is no node is told from one, and named by its address', async () => {
  const typed = (type: string, status: number, text: string) => () =>
    new Response(text, { status, headers: { 'content-type': type } })
  const page = typed('text/html', 200, '<html>')
  await assert.rejects(clientOf(page).client.status(), { code: 'bad-reply' })
  const broken = typed('application/json', 200, '{')
  await assert.rejects(clientOf(broken).client.status(), { code: 'bad-reply', message: /invalid JSON/ })
  const failed = typed('text/plain', 502, 'oops')
  await assert.rejects(clientOf(failed).client.status(), { code: 'failed', status: 502 })
  const others = [
    typed('text/html', 404, '<h1>404 Not Found</h1>'),
    () => new Response(null, { status: 404 }),
    () => json(404, {}),
    () => json(404, { title: 'Not Found', status: 404, code: 'not-found' }),
    () => json(404, { type: 'urn:diseq:problem:not-found', reasonCode: 'no-such-route' }),
    () => json(200, { status: 'ok' }),
  ]
  for (const other of others) {
    const asks = [
      (client: Client) => client.status(),
      (client: Client) => client.block(3),
      (client: Client) => client.message('x'),
      (client: Client) => client.send([message('a')]),
      (client: Client) => client.wait('x'),
    ]
    for (const ask of asks)
      await assert.rejects(ask(clientOf(other).client), { code: 'bad-reply', message: /^http:\/\/a / })
  }
})

test('a redirection that loses what was posted is an error that names where to go', async () => {
  const reply = json(405, { detail: 'This route allows only POST.' })
  Object.defineProperties(reply, { redirected: { value: true }, url: { value: 'https://a/v1/messages' } })
  await assert.rejects(senderOf(() => reply).client.send([message('a')]), {
    code: 'bad-reply',
    message: 'http://a redirects to https://a: use that address',
  })
})

test('equal messages in one call, and those that a node knows, are marked', async () => {
  const duplicatesOf = async (answer: Answer) => {
    const messages = ['a', 'b', 'a', 'c'].map((text) => message(text))
    const { client } = senderOf(answer, ['http://a', 'http://b'], 10_000, false, { repeatsAreRetries: true })
    const states = await client.send(messages)
    return states.flatMap(({ isDuplicate }, at) => (isDuplicate === true ? [at] : []))
  }
  const ids = ['x', 'y', 'x', 'z']
  assert.deepEqual(await duplicatesOf(() => json(202, { ids })), [2])
  assert.deepEqual(await duplicatesOf(() => json(202, { ids, duplicates: [0, 2] })), [0, 2])
  // The first node may have passed the messages on before it went silent.
  const secondTry: Answer = ({ url }) => {
    if (url.startsWith('http://a')) throw new TypeError('fetch failed')
    return json(202, { ids, duplicates: [0, 1, 2, 3] }, { 'diseq-min-height': '7' })
  }
  assert.deepEqual(await duplicatesOf(secondTry), [2])
  const down: Answer = ({ url }) => {
    if (!url.startsWith('http://a')) return json(202, { ids, duplicates: [0, 2] })
    throw new TypeError('fetch failed', { cause: Object.assign(new Error('m'), { code: 'ECONNREFUSED' }) })
  }
  assert.deepEqual(await duplicatesOf(down), [0, 2])
})

test('a block has its data as bytes; one that is not there is undefined', async () => {
  const block = { height: 1, messages: [{ index: 0, id: 'x', data: 'AQI=', timestamp: 0 }] }
  const { client, asked } = clientOf(({ url }) =>
    url.endsWith('/1') ? json(200, block) : problem(404, 'none'),
  )
  assert.deepEqual((await client.block(1))?.messages[0]?.data, Uint8Array.of(1, 2))
  assert.equal(await client.block('latest'), undefined)
  assert.deepEqual(
    asked.map(({ url }) => url),
    ['http://a/v1/blocks/1', 'http://a/v1/blocks/latest'],
  )
})

test('the greatest number of a language stands for no limit', async () => {
  const { client, asked } = clientOf(() => json(200, { messages: [] }))
  for (const limit of [Infinity, Number.MAX_SAFE_INTEGER, 5]) {
    await client.pool(limit)
    await client.headerChain({ from: 1, limit })
  }
  const limits = asked.map(({ url }) => url.replace(/.*limit=/, ''))
  const most = '9'.repeat(15)
  assert.deepEqual(limits, [most, most, most, most, '5', '5'])
})

test('all nodes are asked before a message counts as unknown', async () => {
  const final = { id: 'x', state: 'final', height: 3, index: 0 }
  const answer: Answer = ({ url }) => {
    if (url.startsWith('http://down')) throw new TypeError('fetch failed')
    return url.startsWith('http://b') ? json(200, final) : problem(404, 'none')
  }
  const known = clientOf(answer, ['http://a', 'http://down', 'http://b'])
  assert.deepEqual(await known.client.message('x'), final)
  assert.deepEqual(await known.client.proof('x'), final)
  const unknown = clientOf(answer, ['http://a', 'http://down'])
  assert.equal(await unknown.client.message('x'), undefined)
  await assert.rejects(clientOf(answer, ['http://down']).client.message('x'), { code: 'unreachable' })
})

test('waits until a message is final, at whichever node knows it', async () => {
  const pending = { id: 'x', state: 'pending' }
  const final = { id: 'x', state: 'final', height: 3, index: 0 }
  const answers = [pending, pending, final]
  const answer: Answer = ({ url }) =>
    url.startsWith('http://a') ? problem(404, 'none') : json(200, answers.shift() ?? final)
  const { client, slept } = clientOf(answer, ['http://a', 'http://b'])
  assert.deepEqual(await client.wait('x'), final)
  assert.equal(slept.length, 2)
  const never = clientOf(() => json(200, pending))
  await assert.rejects(never.client.wait('x', { timeoutMs: 1_000 }), { code: 'timeout' })
  const nobody = clientOf(() => problem(404, 'none'), ['http://a', 'http://b'])
  await assert.rejects(nobody.client.wait('x'), { code: 'refused' })
  for (const state of ['expired', 'refused']) {
    const ended = clientOf(() => json(200, { id: 'x', state, reason: 'why' }))
    await assert.rejects(ended.client.wait('x'), {
      code: 'outcome-unknown',
      mayBecomeFinal: true,
      message: /why/,
    })
  }
})

test('an answer without an end is left, and what was read of it given up', async () => {
  let pulledBytes = 0
  let isCancelled = false
  const endless = () =>
    new ReadableStream<Uint8Array>({
      pull: (controller) => {
        pulledBytes += 1 << 20
        controller.enqueue(new Uint8Array(1 << 20).fill(0x20))
      },
      cancel: () => {
        isCancelled = true
      },
    })
  const headers = { 'content-type': 'application/json' }
  const { client } = clientOf(() => new Response(endless(), { headers }))
  await assert.rejects(client.status(), { code: 'bad-reply', message: /larger than 64 MiB/ })
  assert(isCancelled && pulledBytes < 70 << 20)
})

test('an address that is none is refused when the client is made, and so is a list without any', () => {
  assert.throws(() => new Client({ nodes: ['127.0.0.1:8080'] }), /an address such as/)
  for (const nodes of [[], 'http://a', undefined])
    assert.throws(
      () => new Client({ nodes } as ClientOptions),
      /^TypeError: nodes: expected a list of at least one/,
    )
})

test('an address is taken as a line of a file, in capitals and as a URL', async () => {
  const asked: unknown[] = []
  const fetch: typeof globalThis.fetch = async (input) => {
    asked.push(input)
    return json(200, { finalHeight: 1 })
  }
  for (const node of [' http://a:1/\r\n', 'HTTP://a:1', new URL('http://a:1')])
    await new Client({ nodes: [node as string], fetch }).status()
  assert.deepEqual(asked, ['http://a:1/v1/status', 'HTTP://a:1/v1/status', 'http://a:1/v1/status'])
})

test('data that are no bytes, and times that JSON cannot express, are refused before they are sent', async () => {
  const { client, asked } = clientOf(() => json(202, { ids: ['x'] }))
  const data = Uint8Array.of(1, 200)
  for (const wrong of [data.buffer, new Uint16Array(data), new DataView(data.buffer), [1, 200], 'text', '']) {
    await assert.rejects(
      client.send([{ data: wrong as Uint8Array }]),
      /^TypeError: data: expected a Uint8Array/,
    )
    assert.throws(() => dataKey(wrong as Uint8Array), /^TypeError: data: expected a Uint8Array/)
  }
  for (const timestamp of [Number.NaN, Infinity])
    await assert.rejects(client.send([{ data, timestamp }]), /^RangeError: timestamp: /)
  await assert.rejects(client.send([{ data, expiresAt: Number.NaN }]), /^RangeError: expiresAt: /)
  assert.deepEqual(asked, [])
  const others = runInNewContext('new Uint8Array([1, 200])')
  assert.equal(toBase64(others), toBase64(data))
})

test('with isSpread, groups go to the nodes in turn, and their states come back in order', async () => {
  const { client, asked } = senderOf(echo, ['http://a', 'http://b'], 10_000, true)
  const groups = (async function* () {
    for (const text of ['0', '1', '2', '3']) yield [message(text)]
  })()
  const ids: string[] = []
  for await (const states of client.sendMany(groups)) ids.push(...states.map(({ id }) => id))
  assert.deepEqual(ids, ['0', '1', '2', '3'])
  const sentTo = (node) =>
    asked().flatMap(({ url, body }) => (url.startsWith(node) ? body.map(({ data }) => atob(data)) : []))
  assert.deepEqual(
    [sentTo('http://a'), sentTo('http://b')],
    [
      ['0', '2'],
      ['1', '3'],
    ],
  )
})

test('a state is told before the next group is there', async () => {
  let count = 0
  const { client } = senderOf(({ url }) =>
    url.includes('/states')
      ? json(200, { messages: [{ id: 'x', state: 'final', height: 7 + count, index: 0 }] })
      : json(202, { ids: ['x'] }),
  )
  const second = Promise.withResolvers<void>()
  const groups = (async function* () {
    yield [message('a')]
    await second.promise
    yield [message('b')]
  })()
  for await (const _states of client.sendMany(groups, { isFinalAwaited: true })) {
    count += 1
    second.resolve()
  }
  assert.equal(count, 2)
})

test('a group that fails ends the sending with its error', async () => {
  const { client } = senderOf((asked) =>
    JSON.stringify(asked.body).includes('Yg==') ? problem(422, 'no') : echo(asked),
  )
  const groups = (async function* () {
    for (const text of ['a', 'b', 'c']) yield [message(text)]
  })()
  const seen: unknown[] = []
  await assert.rejects(async () => {
    for await (const states of client.sendMany(groups)) seen.push(states)
  }, ClientError)
  assert.equal(seen.length, 1)
})

test('a block that one node has pruned comes from the next; where all have, the error says so', async () => {
  const pruned = () => Response.json({ detail: 'The first block here is 4.' }, { status: 410 })
  const found = () => Response.json({ height: 1, messages: [] })
  const nodes = ['http://a', 'http://b']
  const both = clientOf(({ url }) => (url.startsWith('http://a') ? pruned() : found()), nodes)
  assert.equal((await both.client.block(1))?.height, 1)
  assert.deepEqual(await both.client.headerChain({ from: 1 }), { height: 1, messages: [] })
  assert.deepEqual(await both.client.namespaceProof('n', { from: 1 }), { height: 1, messages: [] })
  await assert.rejects(clientOf(pruned, nodes).client.block(1), { code: 'refused', status: 410 })
  const down = clientOf(({ url }) => {
    if (url.startsWith('http://a')) return pruned()
    throw new TypeError('down')
  }, nodes)
  await assert.rejects(down.client.block(1), { code: 'unreachable' })
})
