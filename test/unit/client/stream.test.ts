import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { Client, ClientError } from '../../../src/client/index.ts'

/** Every block has this header, and so its id. */
const headers = ['AA==']
const id = hash('sha256', Uint8Array.of(0))

const block = (height: number) => {
  const data = { height, id, time: 1, messages: [{ index: 0, id: 'm', data: 'AQI=', timestamp: 0 }] }
  return `id: ${height}\nevent: block\ndata: ${JSON.stringify(data)}\n\n`
}

type Script = string | number | Error | Response

/** Nodes that answer each request for the stream with the next of their scripts, in small pieces. */
function aClient(scripts: Record<string, Script[]>) {
  const asked: string[] = []
  const slept: number[] = []
  let nowMs = 0
  const client = new Client({
    nodes: Object.keys(scripts),
    now: () => nowMs,
    sleep: async (ms) => {
      slept.push(ms)
      nowMs += ms
    },
    fetch: async (input) => {
      const url = String(input)
      if (url.includes('/v1/headers')) return Response.json({ headers })
      asked.push(url)
      const script = scripts[new URL(url).origin]?.shift()
      if (script === undefined || script instanceof Error) throw script ?? new TypeError('refused')
      if (script instanceof Response) return script
      if (typeof script === 'number') return new Response('{}', { status: script })
      const pieces = script.match(/[\s\S]{1,7}/g) ?? []
      return new Response(ReadableStream.from(pieces.map((piece) => new TextEncoder().encode(piece))))
    },
  })
  return { client, asked, slept }
}

async function heightsOf(client: Client, options: { from?: number; namespace?: string }, count: number) {
  const heights: number[] = []
  for await (const { height } of client.stream({ from: 1, ...options })) {
    heights.push(height)
    if (heights.length === count) break
  }
  return heights
}

test('asks for each of several namespaces', async () => {
  const asked = []
  const fetch = async (url) => {
    asked.push(String(url))
    throw new TypeError('no node')
  }
  const client = new Client({ nodes: ['http://a'], fetch, sleep: async () => undefined })
  await assert.rejects(client.stream({ from: 1, namespace: ['a', 'b c'] }).next())
  assert.match(asked[0], /namespace=a&namespace=b\+c/)
  for (const options of [
    { namespace: new Set(['a']) as never },
    { namespace: [] },
    { namespace: 'a/*' },
    { since: 1.8e15 },
  ])
    await assert.rejects(async () => client.stream(options).next(), /^RangeError: (namespace|since): /)
})

test('goes on where it was, with another node, and tells of no block twice', async () => {
  const { client, asked } = aClient({
    'http://a': [`retry: 700\n: hello\n\n${block(5)}${block(6)}:\n\n`, block(8)],
    'http://b': [`${block(6)}${block(7)}`],
  })
  assert.deepEqual(await heightsOf(client, { from: 5 }, 4), [5, 6, 7, 8])
  assert.deepEqual(asked, [
    'http://a/v1/stream?from=5',
    'http://b/v1/stream?from=7',
    'http://a/v1/stream?from=8',
  ])
})

test('comes back to its place in a namespace that was quiet, and decodes its messages', async () => {
  const { client, asked } = aClient({ 'http://a': ['id: 90\n\n', block(95)] })
  const stream = client.stream({ from: 1, namespace: 'a b' })
  const { value } = await stream.next()
  await stream.return(undefined)
  assert.deepEqual(value?.messages[0]?.data, Uint8Array.of(1, 2))
  assert.equal(asked[1], 'http://a/v1/stream?from=91&namespace=a+b')
})

test('an event of another kind, such as lagging, ends nothing and is no block', async () => {
  const lagging = 'retry: 900\nevent: lagging\ndata: {"height":5,"finalHeight":9}\n\n'
  const { client, slept } = aClient({ 'http://a': [`${block(5)}${lagging}`, block(6)] })
  assert.deepEqual(await heightsOf(client, { from: 5 }, 2), [5, 6])
  assert.deepEqual(slept, [900])
})

test('waits for nodes that are gone for a while, but not where none was ever there', async () => {
  const gone = () => new TypeError('refused')
  const { client } = aClient({ 'http://a': [block(1), gone(), gone(), 503, block(2)] })
  assert.deepEqual(await heightsOf(client, { from: 1 }, 2), [1, 2])
  const nobody = aClient({ 'http://a': [gone()], 'http://b': [gone()] })
  await assert.rejects(
    heightsOf(nobody.client, {}, 1),
    (error) => error instanceof ClientError && error.code === 'unreachable',
  )
})

test('a node that sends heartbeats only is left for one that has the next block', async () => {
  const status = (finalHeight: number) => Response.json({ finalHeight })
  const quiet = `${block(4)}${':\n\n'.repeat(3)}`
  const behind = { 'http://a': [quiet], 'http://b': [status(4)], 'http://c': [status(6), block(5)] }
  const { client, asked } = aClient(behind)
  assert.deepEqual(await heightsOf(client, { from: 4 }, 2), [4, 5])
  assert.deepEqual(asked, [
    'http://a/v1/stream?from=4',
    'http://b/v1/status',
    'http://c/v1/status',
    'http://c/v1/stream?from=5',
  ])
})

/** Nodes that all claim to have block 1. Each piece of a stream takes 10 s. @returns the nodes whose streams were opened. */
async function nodesUntilFirstBlock(streams: Record<string, () => Iterable<string>>): Promise<string> {
  const opened: string[] = []
  let nowMs = 0
  const fetch = async (url) => {
    const { host, pathname } = new URL(url)
    if (pathname === '/v1/status') return Response.json({ finalHeight: 1 })
    opened.push(host)
    const pieces = Iterator.from(streams[host]?.() ?? []).map((piece) => {
      nowMs += 10_000
      assert.ok(nowMs < 3_600_000, 'the stream has stalled')
      return new TextEncoder().encode(piece)
    })
    return new Response(ReadableStream.from(pieces))
  }
  const nodes = Object.keys(streams).map((host) => `http://${host}`)
  const blocks = new Client({ nodes, fetch, now: () => nowMs }).stream({ from: 1, onFailure: assert.ifError })
  assert.equal((await blocks.next()).value?.height, 1)
  await blocks.return(undefined)
  return opened.join(' ')
}

test('nodes that send anything but the next block are left for one that sends it', async () => {
  for (const piece of [
    'id: 0\n\n',
    'id: 0\n\n:\n\n',
    block(0),
    'retry: 5\n\n',
    'event: other\ndata: 1\n\n',
    'x',
  ]) {
    const stalling = () => Array(1_000).fill(piece)
    assert.equal(
      await nodesUntilFirstBlock({ a: stalling, b: stalling, c: () => [block(1)] }),
      'a b c',
      piece,
    )
  }
})

test('a block that takes minutes at every node arrives', async () => {
  const slow = () => block(1).match(/[\s\S]{1,12}/g) ?? []
  assert.equal(await nodesUntilFirstBlock({ a: slow, b: slow }), 'a b a b a')
})

test('a refused request is not repeated', async () => {
  const { client, asked } = aClient({ 'http://a': [400], 'http://b': [block(1)] })
  await assert.rejects(
    heightsOf(client, {}, 1),
    (error) => error instanceof ClientError && error.code === 'refused',
  )
  assert.equal(asked.length, 1)
})

test('a stream that tells of nothing without an end is left for another node', async () => {
  let isCancelled = false
  const endless = new ReadableStream<Uint8Array>({
    pull: (controller) => controller.enqueue(new Uint8Array(1 << 20).fill(0x61)),
    cancel: () => {
      isCancelled = true
    },
  })
  const client = new Client({
    nodes: ['http://endless', 'http://a'],
    sleep: async () => undefined,
    fetch: async (input) =>
      new Response(String(input).startsWith('http://a/') ? block(5) : endless, {
        headers: { 'content-type': 'text/event-stream' },
      }),
  })
  assert.deepEqual(await heightsOf(client, { from: 5 }, 1), [5])
  assert(isCancelled)
})

test('ends without an error when it is told to', async () => {
  const { client } = aClient({ 'http://a': [block(1)] })
  const controller = new AbortController()
  const heights: number[] = []
  for await (const { height } of client.stream({ from: 1, signal: controller.signal })) {
    heights.push(height)
    controller.abort()
  }
  assert.deepEqual(heights, [1])
})

test('ends at once when it is told to between two attempts', { timeout: 20_000 }, async () => {
  const controller = new AbortController()
  const fetch = async () => {
    setTimeout(() => controller.abort(), 10)
    return new Response('retry: 30000\n\n', { headers: { 'content-type': 'text/event-stream' } })
  }
  const client = new Client({ nodes: ['http://a'], fetch })
  for await (const _ of client.stream({ from: 1, signal: controller.signal })) assert.fail()
})

test('a block whose text holds what other readers take for line ends is told of as any other', async () => {
  const namespace = 'a\u2028b\u2029c\u0085d'
  const data = { height: 2, id: 'b', time: 1, namespace, messages: [] }
  const text = `id: 2\nevent: block\ndata: ${JSON.stringify(data)}\n\n`
  const { client } = aClient({ 'http://a': [`${block(1)}${text}${block(3)}`] })
  const seen: (string | undefined)[] = []
  for await (const each of client.stream({ from: 1 })) {
    seen.push(each.namespace)
    if (each.height === 3) break
  }
  assert.deepEqual(seen, [undefined, namespace, undefined])
})

test('an event that cannot be read is asked of the next node, and an error where none does better', async () => {
  const broken = 'id: 2\nevent: block\ndata: {"height":2,\n\n'
  const { client } = aClient({ 'http://a': [`${block(1)}${broken}${block(3)}`], 'http://b': [block(2)] })
  assert.deepEqual(await heightsOf(client, { from: 1 }, 2), [1, 2])
  for (const rest of [broken, block(3), 'event: block\ndata: 7\n\n']) {
    const alone = aClient({ 'http://a': [`${block(1)}${rest}`] })
    await assert.rejects(heightsOf(alone.client, { from: 1 }, 2), {
      code: 'bad-reply',
      message: /^http:\/\/a sent a malformed event: /,
    })
  }
})

test('outlives proxies that have lost the node, also at the start, and a cut within an event', async () => {
  const half = block(2).slice(0, 40)
  const { client, asked } = aClient({ 'http://a': [502, 503, 504, `${block(1)}${half}`, 502, block(2)] })
  assert.deepEqual(await heightsOf(client, { from: 1 }, 2), [1, 2])
  assert.deepEqual(
    asked.slice(3),
    ['1', '2', '2'].map((from) => `http://a/v1/stream?from=${from}`),
  )
  const never = aClient({ 'http://a': Array(100).fill(502) })
  await assert.rejects(heightsOf(never.client, {}, 1), { code: 'failed', status: 502 })
  assert(never.asked.length > 50)
})

test('what is no node is an error that names its address', async () => {
  const page = (status: number) =>
    new Response('<html>', { status, headers: { 'content-type': 'text/html' } })
  for (const status of [200, 404]) {
    const { client } = aClient({ 'http://a': [page(status)] })
    await assert.rejects(heightsOf(client, {}, 1), { code: 'bad-reply', message: /^http:\/\/a / })
  }
})

const ofChain = (genesisHash: string, text: string) =>
  new Response(text, {
    headers: { 'content-type': 'text/event-stream', 'diseq-genesis-hash': genesisHash },
  })

test('a stream yields no block of another chain, and ends at one only if no other node may recover', async () => {
  const remade = aClient({ 'http://a': [ofChain('aa', block(1)), ofChain('bb', block(2))] })
  const heights: number[] = []
  const follow = async (client: Client, options: { from?: number; genesisHash?: string }) => {
    for await (const { height, genesisHash } of client.stream(options)) {
      assert.equal(genesisHash, 'aa')
      heights.push(height)
    }
  }
  await assert.rejects(follow(remade.client, { from: 1 }), { code: 'other-chain', node: 'http://a' })
  assert.deepEqual(heights, [1])
  const foreign = () => Array.from({ length: 9 }, () => ofChain('bb', block(7)))
  const own = () => [
    ofChain('aa', block(1)),
    new TypeError('down'),
    new TypeError('down'),
    ofChain('aa', block(2)),
  ]
  const spare = aClient({ 'http://a': own(), 'http://b': foreign() })
  assert.deepEqual(await heightsOf(spare.client, {}, 2), [1, 2])
  const first = aClient({ 'http://b': foreign(), 'http://a': own() })
  assert.deepEqual(await heightsOf(first.client, { genesisHash: 'aa' }, 2), [1, 2])
  const resumed = aClient({ 'http://a': foreign() })
  await assert.rejects(follow(resumed.client, { from: 2, genesisHash: 'aa' }), { code: 'other-chain' })
  assert.deepEqual(await heightsOf(resumed.client, { from: 7 }, 1), [7])
})

test('goes to a node that has the old blocks, and ends where none has them', async () => {
  const both = aClient({ 'http://a': [410], 'http://b': [`${block(1)}${block(2)}`] })
  assert.deepEqual(await heightsOf(both.client, { from: 1 }, 2), [1, 2])
  const none = aClient({ 'http://a': [410], 'http://b': [410] })
  await assert.rejects(heightsOf(none.client, { from: 1 }, 1), { code: 'refused', status: 410 })
})

test('waits for a node behind a proxy that may have the old blocks, wherever it stands in the list', async () => {
  for (const names of [
    ['http://a', 'http://b'],
    ['http://b', 'http://a'],
  ]) {
    const inOrder = (a: Script[], b: Script[]) =>
      aClient(Object.fromEntries(names.map((name) => [name, name === 'http://a' ? a : b]))).client
    assert.deepEqual(await heightsOf(inOrder([410, 410], [502, block(1)]), { from: 1 }, 1), [1])
    await assert.rejects(heightsOf(inOrder([410], []), { from: 1 }, 1), { code: 'unreachable' })
  }
})

test('a node that accepts the connection and never answers is said to be silent', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const fetch = (_url, { signal }) =>
    new Promise((_resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      t.mock.timers.tick(45_000)
    })
  const client = new Client({ nodes: ['http://a'], fetch, busyTimeoutMs: 0 })
  await assert.rejects(client.stream({ from: 1 }).next(), {
    message: 'http://a is unreachable (silent for 45 s)',
  })
})

test('a stream that its caller has left open ends after that silence, and leaves no timer', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const [started, cleared] = ['setTimeout', 'clearTimeout'].map(
    (name) => t.mock.method(globalThis, name).mock,
  )
  const body = new ReadableStream({ start: (controller) => controller.enqueue(Buffer.from(block(1))) })
  await new Client({ nodes: ['http://a'], fetch: async () => new Response(body) }).stream({ from: 1 }).next()
  t.mock.timers.tick(45_000)
  const ended = cleared.calls.map((call) => call.arguments[0])
  const left = started.calls.filter((call) => call.arguments[1] > 45_000 && !ended.includes(call.result))
  t.mock.restoreAll()
  assert.deepEqual(left, [])
})

test('a stream takes positions and times as `read` does, and throws for anything else', async () => {
  const read = (options) =>
    Array.fromAsync(
      aClient({ 'http://a': [block(5) + block(6)] }).client.stream({ from: 5, to: '6', ...options }),
    )
  const sizesOf = async (options) => (await read(options)).map(({ messages }) => messages.length)
  assert.deepEqual(await sizesOf({ from: '5' }), [1, 1])
  assert.deepEqual(await sizesOf({ from: '5/1' }), [0, 1])
  assert.deepEqual(await sizesOf({ since: '1970-01-01T00:00:00Z' }), [1, 1])
  assert.deepEqual(await sizesOf({ since: '2020-01-01T00:00:00Z' }), [])
  for (const bad of [{ from: Number.NaN }, { to: 'latest' }, { since: 'today' }, { since: new Date('') }])
    await assert.rejects(read(bad), RangeError)
})

test('a stream that starts inside a block reports no progress before that block', async () => {
  const heightsOf = async (from) => {
    const heights: number[] = []
    const { client } = aClient({ 'http://a': [`id: 4\n\n${block(5)}${block(6)}`] })
    await Array.fromAsync(client.stream({ from, to: 6, onProgress: ({ height }) => heights.push(height) }))
    return heights
  }
  assert.deepEqual(await heightsOf('5/0'), [4, 5, 6])
  assert.deepEqual(await heightsOf('5/1'), [5, 6])
})

test('a stream reports its progress through a quiet namespace', async () => {
  const { client } = aClient({ 'http://a': [`${block(5)}id: 90\n\n`] })
  const heights: number[] = []
  const onProgress = ({ height }) => heights.push(height)
  await Array.fromAsync(client.stream({ from: 5, to: 90, namespace: 'a', onProgress }))
  assert.deepEqual(heights, [5, 90])
})

test('a stream names the routes that a proxy must pass, at its start and when it reconnects', async () => {
  const fetch = async (url) => {
    const [, from] = /stream\?from=(\d+)/.exec(String(url)) ?? []
    if (from === undefined) return new Response('<html>', { status: 403 })
    return new Response(block(Number(from)), { headers: { 'content-type': 'text/event-stream' } })
  }
  const client = new Client({ nodes: ['http://a'], fetch, sleep: async () => undefined })
  for (const options of [{}, { from: 1, to: 3 }])
    await assert.rejects(Array.fromAsync(client.stream(options)), {
      status: 403,
      message: /; a proxy must let a stream reach \/v1\/status and \/v1\/headers$/,
    })
})
