import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client, type OutgoingMessage } from '../../../src/client/index.ts'

type Answer = (path: string, node: string) => Response

/** Time passes only while the client sleeps, and while a node waits as long as it was asked to. */
function clientOf(answer: Answer, nodes = ['http://a']) {
  const asked: string[] = []
  let nowMs = 0
  const client = new Client({
    nodes,
    now: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
    },
    fetch: async (input) => {
      const { origin, pathname, search, searchParams } = new URL(String(input))
      asked.push(`${origin}${pathname}${search}`)
      if (pathname === '/v1/status') return json(200, { finalHeight: asked.length === 1 ? 3 : 4 })
      nowMs += Number(searchParams.get('waitMs') ?? 0)
      return answer(pathname, origin)
    },
  })
  return { client, asked }
}

const json = (status: number, body: object) =>
  new Response(JSON.stringify(body), { status, headers: { 'content-type': 'application/json' } })
const gateway = (status: number) =>
  new Response('<html>', { status, headers: { 'content-type': 'text/html' } })
const messages: readonly OutgoingMessage[] = [{ data: Uint8Array.of(1) }, { data: Uint8Array.of(2) }]
const final = (id: string, index: number) => ({ id, state: 'final', height: 4, index })
const accepted = () => json(202, { ids: ['x', 'y'] })
const isSend = (path: string) => path === '/v1/messages'

test('the ids come first, then short requests until all are final, whatever proxies and nodes do meanwhile', async () => {
  const answers = [
    () => json(200, { messages: [final('x', 0), { id: 'y', state: 'pending' }] }),
    () => gateway(504),
    () => gateway(502),
    () => {
      throw new TypeError('fetch failed')
    },
    () => json(200, { messages: [final('y', 1)] }),
  ]
  const { client, asked } = clientOf((path) => (isSend(path) ? accepted() : (answers.shift() ?? accepted)()))
  const states = await client.send(messages, { isFinalAwaited: true })
  assert.deepEqual(states, [final('x', 0), final('y', 1)])
  assert.deepEqual(asked.slice(1, 3), [
    'http://a/v1/messages?since=4',
    'http://a/v1/messages/states?waitMs=1000',
  ])
})

test('a wait that ends without all of them says which messages a node has', async () => {
  const pending = () => json(200, { messages: ['x', 'y'].map((id) => ({ id, state: 'pending' })) })
  for (const waitTimeoutMs of [0, 0.5]) {
    const { client } = clientOf((path) => (isSend(path) ? accepted() : pending()))
    await assert.rejects(client.send(messages, { isFinalAwaited: true, waitTimeoutMs }), {
      code: 'timeout',
      ids: ['x', 'y'],
    })
  }
  const gone = clientOf((path) => (isSend(path) ? accepted() : gateway(502)))
  await assert.rejects(gone.client.send(messages, { isFinalAwaited: true }), {
    code: 'failed',
    ids: ['x', 'y'],
  })
  const lost = clientOf((path) =>
    isSend(path) ? accepted() : json(200, { messages: ['x', 'y'].map((id) => ({ id, state: 'unknown' })) }),
  )
  await assert.rejects(lost.client.send(messages, { isFinalAwaited: true }), {
    code: 'refused',
    ids: ['x', 'y'],
  })
})

test('a node that is cut off from the validators does not keep a wait from its end', async () => {
  const pending = { id: 'x', state: 'pending' }
  const nodes = ['http://cut', 'http://b']
  const { client } = clientOf((path, node) => {
    if (isSend(path)) return json(202, { ids: ['x'] })
    const state = node === 'http://cut' ? pending : final('x', 0)
    return json(200, path.endsWith('/states') ? { messages: [state] } : state)
  }, nodes)
  const [message] = messages
  const options = { isFinalAwaited: true, waitTimeoutMs: 60_000 }
  assert.deepEqual(await client.send([message], options), [final('x', 0)])
  assert.deepEqual(await client.wait('x'), final('x', 0))
})

test('the wait for one message outlives a proxy that has lost its node', async () => {
  const answers = [
    gateway(502),
    json(200, { id: 'x', state: 'pending' }),
    gateway(504),
    json(200, final('x', 0)),
  ]
  const { client } = clientOf(() => answers.shift() ?? gateway(500))
  assert.deepEqual(await client.wait('x'), final('x', 0))
})

test('every time that a program gives works, or is refused by its name', async () => {
  for (const wrong of [Number.NaN, -1, '5' as unknown as number]) {
    for (const name of ['timeoutMs', 'busyTimeoutMs'])
      assert.throws(() => new Client({ nodes: ['http://a'], [name]: wrong }), {
        name: 'RangeError',
        message: new RegExp(`^${name}: `),
      })
    const { client, asked } = clientOf(accepted)
    const sent = client.send(messages, { isFinalAwaited: true, waitTimeoutMs: wrong })
    await assert.rejects(sent, /^RangeError: waitTimeoutMs: /)
    await assert.rejects(client.wait('x', { timeoutMs: wrong }), /^RangeError: timeoutMs: /)
    assert.deepEqual(asked, [])
  }
  assert.throws(() => new Client({ nodes: ['http://a'], timeoutMs: 0 }), /timeoutMs: must not be 0/)
  const signals: (AbortSignal | null | undefined)[] = []
  for (const timeoutMs of [0.5, 1_000.5, 2 ** 31, 2 ** 40, Infinity, undefined]) {
    const fetch: typeof globalThis.fetch = async (_input, init) => {
      signals.push(init?.signal)
      return json(200, { finalHeight: 1 })
    }
    const options = { nodes: ['http://a'], fetch, timeoutMs } as ConstructorParameters<typeof Client>[0]
    await new Client(options).status()
  }
  assert.equal(signals.length, 6)
  assert(signals.slice(1).every((signal) => signal?.aborted !== true))
})
