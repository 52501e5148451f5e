// The blob API's address as clients of a Celestia node use it, before a fake node.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { WebSocket } from 'ws'
import { createServer, ReadBudget } from '../../src/node/api/index.ts'
import { BlobServer, Methods } from '../../src/node/blob-api/index.ts'
import { FakeNode } from '../support/api-node.ts'
import {
  BlobClient,
  blobNamespace,
  blobOf,
  FrameSocket,
  postOfferingHttp2,
  requestOf,
} from '../support/blob-client.ts'
import { waitFor } from '../support/wait.ts'

const rollup = blobNamespace('rollup')

async function aServer(test: TestContext, { maxBodyBytes = 10_000, readBudget = new ReadBudget() } = {}) {
  const node = new FakeNode()
  const options = { maxBodyBytes, maxConnections: 10, corsOrigins: ['https://page.example'] }
  const server = new BlobServer(new Methods(node), {
    ...options,
    readBudget,
    onFailure: (error) => assert.fail(String(error)),
  })
  const { host, port } = await server.listen({ host: '127.0.0.1', port: 0 })
  test.after(() => server.close())
  return { node, address: `http://${host}:${port}` }
}

test('a subscription brings each block from now on, until the client cancels it', async (t) => {
  const { node, address } = await aServer(t)
  node.finalise()
  const socket = await FrameSocket.open(address)
  t.after(() => socket.close())
  socket.send(requestOf('blob.Subscribe', [rollup], 7))
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', id: 7, result: 1 })

  const isTaken = node.nextSubmission()
  socket.send(requestOf('blob.Submit', [[blobOf(rollup, 'a=1')], null], 8))
  await isTaken
  node.finalise()
  const frames = [await socket.next(), await socket.next()] as {
    id?: number
    result?: number
    params?: [number, { Height: number; Blobs: { data: string }[] }]
  }[]
  const answer = frames.find(({ id }) => id === 8)
  const event = frames.find(({ params }) => params !== undefined)?.params
  assert.equal(answer?.result, 2)
  assert.deepEqual([event?.[0], event?.[1].Height, event?.[1].Blobs[0]?.data], [1, 2, btoa('a=1')])

  // A block without blobs of the namespace is told of too: rollups follow the heights.
  node.finalise()
  const { params } = (await socket.next()) as { params: [number, { Height: number; Blobs: null }] }
  assert.deepEqual([params[1].Height, params[1].Blobs], [3, null])

  socket.send(JSON.stringify({ jsonrpc: '2.0', method: 'xrpc.cancel', params: [7] }))
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', method: 'xrpc.ch.close', params: [1] })
  assert.equal(node.listenerCount, 1)
})

test('pages of other origins are refused, by POST and by WebSocket', async (t) => {
  const { address } = await aServer(t)
  const statusFor = async (origin: string) => {
    const body = requestOf('header.LocalHead', [])
    return (await fetch(address, { method: 'POST', headers: { origin }, body })).status
  }
  assert.equal(await statusFor('https://other.example'), 403)
  assert.equal(await statusFor('https://page.example'), 200)
  const headers = { connection: 'upgrade', upgrade: 'websocket', origin: 'https://other.example' }
  const status = await new Promise((resolve) => {
    request(address, { headers }, (reply) => resolve(reply.resume().statusCode)).end()
  })
  assert.equal(status, 403)
})

test('requests are answered under their own ids, if they have one', async (t) => {
  const { address } = await aServer(t)
  const post = async (body: string) => {
    const reply = await fetch(address, { method: 'POST', body })
    return { status: reply.status, text: await reply.text() }
  }
  const large = '18446744073709551615'
  const ask = (id: string, method = 'header.SyncWait') => `{"jsonrpc":"2.0",${id}"method":"${method}"}`
  const answer = (id: string) => `{"jsonrpc":"2.0","id":${id},"result":null}`
  for (const id of [large, '"a\\"1"', '""', 'null', '0', '-1', '1.0', '9007199254740993.5', '1e400'])
    assert.deepEqual(await post(ask(`"id":${id},`)), { status: 200, text: answer(id) })
  for (const method of ['header.SyncWait', 'nothing', 'blob.Get'])
    assert.deepEqual(await post(ask('', method)), { status: 204, text: '' }, `${method} without an id`)

  const both = [ask(`"id":${large},`), ask(''), ask('"id":2,')]
  assert.deepEqual(await post(`[${both}]`), { status: 200, text: `[${answer(large)},${answer('2')}]` })
  const socket = await FrameSocket.open(address)
  t.after(() => socket.close())
  for (const text of [ask(''), `[${both}]`, ask(`"id":${large},`)]) socket.send(text)
  const texts = [await socket.nextText(), await socket.nextText()]
  assert.deepEqual(texts.sort(), [`[${answer(large)},${answer('2')}]`, answer(large)].sort())
})

test('a request that is too large is refused under its id, in the words that clients know', async (t) => {
  const { address } = await aServer(t)
  const params = JSON.stringify([[blobOf(rollup, 'x'.repeat(10_000))], { memo: '"id":1 \\' }])
  const requests = [
    `{"jsonrpc":"2.0","id":7,"method":"blob.Submit","params":${params}}`,
    `{"params":${params},"method":"blob.Submit","jsonrpc":"2.0","id" : 7}`,
  ]
  const error = { code: 1, message: 'blob: over size limit: a request may be at most 10000 bytes' }
  const socket = await FrameSocket.open(address)
  t.after(() => socket.close())
  for (const body of requests) {
    const reply = await fetch(address, { method: 'POST', body })
    assert.deepEqual([reply.status, await reply.json()], [200, { jsonrpc: '2.0', id: 7, error }])
    socket.send(body)
    assert.deepEqual(await socket.next(), { jsonrpc: '2.0', id: 7, error })
  }
  const client = new BlobClient(address)
  await assert.rejects(client.call('blob.Subscribe', rollup), /no out channel support/)
})

test('uploads that fill the memory for requests do not fail a read', async (t) => {
  const { address } = await aServer(t)
  const uploads = Array.from({ length: 8 }, () =>
    request(address, { method: 'POST' }).on('error', () => undefined),
  )
  await Promise.all(uploads.map((upload) => new Promise((sent) => upload.write(' '.repeat(10_000), sent))))
  const client = new BlobClient(address)
  await client.call('header.LocalHead')
  await assert.rejects(
    client.call('blob.Submit', [blobOf(rollup, 'a'.repeat(7_000))]),
    /too many concurrent requests/,
  )
  assert.equal(await client.call('blob.GetAll', 0, [rollup]), null)
  for (const upload of uploads) upload.destroy()
})

test('a client that answers no pings stays connected', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { address } = await aServer(t)
  const silent = new WebSocket(address.replace('http', 'ws'), { autoPong: false })
  t.after(() => silent.terminate())
  await once(silent, 'open')
  for (let times = 0; times < 5; times += 1) {
    const isAsked = once(silent, 'ping')
    t.mock.timers.tick(30_000)
    await isAsked
  }
  silent.send(requestOf('header.SyncWait', [], 1))
  const [answer] = await once(silent, 'message')
  assert.deepEqual(JSON.parse(String(answer)), { jsonrpc: '2.0', id: 1, result: null })
})

test('connections without a request outlive those of clients and load balancers', async (t) => {
  const { node, address } = await aServer(t)
  const api = createServer(node)
  const { host, port } = await api.listen({ host: '127.0.0.1', port: 0 })
  t.after(() => api.close())
  for (const url of [address, `http://${host}:${port}/v1/status`]) {
    const reply = await fetch(url)
    await reply.text()
    const seconds = Number(/timeout=(\d+)/.exec(reply.headers.get('keep-alive') ?? '')?.[1])
    // Google's load balancers keep them for 600 seconds.
    assert(seconds > 600, `${url}: ${seconds}`)
  }
})

test('pipelined requests are answered in turn, and a connection with too many is closed', async (t) => {
  const { node, address } = await aServer(t)
  const pipeline = (count: number, height: number) => {
    const body = requestOf('header.WaitForHeight', [height], 1)
    const socket = connect(Number(new URL(address).port), '127.0.0.1').on('error', () => {})
    t.after(() => socket.destroy())
    socket.write(`POST / HTTP/1.1\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n${body}`.repeat(count))
    return socket
  }
  const listenerCount = node.listenerCount
  let received = ''
  pipeline(11, 1).on('data', (part) => {
    received += part
  })
  await waitFor('only the first call waits', () => node.listenerCount === listenerCount + 1)
  node.finalise()
  await waitFor('all are answered', () => received.match(/"result"/g)?.length === 11)
  const excessive = pipeline(12, 9).resume()
  await waitFor('the connection is closed', () => excessive.closed)
  await waitFor('its call has ended', () => node.listenerCount === listenerCount)
})

test('the server closes a refused WebSocket, even if its client does not', async (t) => {
  const { address } = await aServer(t)
  const socket = connect({ port: Number(new URL(address).port), host: '127.0.0.1', allowHalfOpen: true })
  t.after(() => socket.destroy())
  socket.on('error', () => {}).write('GET / HTTP/1.1\r\nhost: x\r\norigin: https://other.example\r\n')
  socket.write('connection: upgrade\r\nupgrade: websocket\r\n\r\n')
  assert.match(String(await once(socket, 'data')), /^HTTP.1.1 403/)
  await waitFor('a write fails', () => {
    socket.write('x')
    return socket.closed
  })
})

test('a subscription can begin with an earlier block, or a later one', async (t) => {
  const { node, address } = await aServer(t)
  for (let height = 1; height <= 4; height += 1) node.finalise()
  node.first = 2
  const socket = await FrameSocket.open(address)
  t.after(() => socket.close())
  const heights = async (method: string, from: number, count: number) => {
    socket.send(requestOf(method, [rollup, from], 1))
    const { result, error } = (await socket.next()) as { result?: number; error?: { message: string } }
    if (error !== undefined) return error.message
    const found: number[] = []
    while (found.length < count) {
      const { params } = (await socket.next()) as { params: [number, { Height: number }] }
      if (params[0] === result) found.push(params[1].Height)
    }
    socket.send(JSON.stringify({ jsonrpc: '2.0', method: 'xrpc.cancel', params: [1] }))
    await socket.next()
    return found
  }
  assert.deepEqual(await heights('blob.Subscribe', 3, 2), [3, 4])
  assert.deepEqual(await heights('blob.SubscribeFromStartHeight', 2, 3), [2, 3, 4])
  assert.equal(await heights('blob.Subscribe', 1, 0), 'requested header (1) is below Tail (2)')
  assert.match(String(await heights('blob.SubscribeFromStartHeight', 9, 0)), /from the future/)
  assert.match(String(await heights('blob.SubscribeFromStartHeight', 0, 0)), /expected a positive height/)
  const later = heights('blob.Subscribe', 6, 1)
  for (let height = 5; height <= 6; height += 1) node.finalise()
  assert.deepEqual(await later, [6])
})

test('text that is no JSON-RPC is refused, and the address says what it is', async (t) => {
  const { address } = await aServer(t)
  const post = async (body: string) => (await fetch(address, { method: 'POST', body })).json()
  assert.equal(((await post('{')) as { error: { code: number } }).error.code, -32_700)
  assert.equal(((await post('[]')) as { error: { code: number } }).error.code, -32_600)
  const [, second] = (await post(
    `[${requestOf('header.LocalHead', [], 1)},${requestOf('nothing', [], 2)}]`,
  )) as { error?: { code: number } }[]
  assert.equal(second?.error?.code, -32_601)
  const greeting = await (await fetch(address)).text()
  assert.match(greeting, /not use data availability sampling: every node stores all/)
})

/** Asks by HTTP and by WebSocket, and returns the answer that both give. */
async function bothWays(test: TestContext, address: string) {
  const socket = await FrameSocket.open(address)
  test.after(() => socket.close())
  return async (body: string) => {
    socket.send(body)
    const answer = await (await fetch(address, { method: 'POST', body })).json()
    assert.deepEqual(await socket.next(), answer)
    return answer as { id: unknown; error?: { code: number; message: string } }
  }
}

test('too many blobs are over the size limit, so that a rollup sends fewer', async (t) => {
  const { node, address } = await aServer(t, { maxBodyBytes: 12_000_000 })
  const ask = await bothWays(t, address)
  // The larger request is refused before it is parsed.
  for (const count of [node.limits().maxBatchMessages + 1, 40_000]) {
    const { id, error } = await ask(requestOf('blob.Submit', [Array(count).fill(blobOf(rollup, 'a'))], 7))
    assert.equal(id, 7)
    assert.match(String(error?.message), /^blob: over size limit/)
  }
})

test('odd parameters get the error of their method, under the id of the request', async (t) => {
  const ask = await bothWays(t, (await aServer(t)).address)
  for (const [method, params, expected] of [
    ['nothing', '{"height":1}', /^-32601 /],
    ['constructor', '{"height":1}', /^-32601 /],
    ['share.GetRange', '{"height":1}', /not use data availability sampling/],
    ['blob.GetCommitmentProof', '{"height":1}', /not use data availability sampling/],
    ['blob.Get', '"text"', /^-32602 /],
    ['blob.GetAll', `[18446744073709551615,["${rollup}"]]`, /from the future/],
    ['header.GetByHeight', '[18446744073709551616]', /^-32602 /],
    // Go writes an empty list as null.
    ['blob.Submit', '[null,null]', /no blobs provided/],
  ] as const) {
    const { id, error } = await ask(`{"jsonrpc":"2.0","id":7,"method":"${method}","params":${params}}`)
    assert.equal(id, 7, method)
    assert.match(`${error?.code} ${error?.message}`, expected)
  }
})

test('a subscription ends by Unsubscribe, and none begins without an id', async (t) => {
  const { node, address } = await aServer(t)
  const socket = await FrameSocket.open(address)
  t.after(() => socket.close())
  socket.send(JSON.stringify({ jsonrpc: '2.0', method: 'blob.Subscribe', params: [rollup] }))
  socket.send(requestOf('blob.Subscribe', [rollup], 7))
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', id: 7, result: 1 })
  socket.send(requestOf('blob.Unsubscribe', [1], 8))
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', id: 8, result: true })
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', method: 'xrpc.ch.close', params: [1] })
  node.finalise()
  socket.send(requestOf('header.Unsubscribe', [1], 9))
  assert.deepEqual(await socket.next(), { jsonrpc: '2.0', id: 9, result: false })
  assert.equal(node.listenerCount, 1)
})

test('calls beyond the limit of a connection are refused under their ids, if they have one', async (t) => {
  const socket = await FrameSocket.open((await aServer(t)).address)
  t.after(() => socket.close())
  for (let id = 1; id <= 100; id += 1) socket.send(requestOf('header.WaitForHeight', [9], id))
  const notification = '{"jsonrpc":"2.0","method":"header.LocalHead"}'
  socket.send(notification)
  socket.send(`[${notification},${requestOf('header.LocalHead', [], 101)}]`)
  const error = { code: -32_600, message: 'at most 100 concurrent calls are allowed per connection' }
  assert.deepEqual(await socket.next(), [{ jsonrpc: '2.0', id: 101, error }])
})

test('reads wait for the budget, and a batch stops reading once its results take half of the memory', async (t) => {
  const readBudget = new ReadBudget({ turnsPerLane: 1, memoryBytes: 10_000 })
  const { node, address } = await aServer(t, { readBudget })
  node.finalise()
  const turn = await readBudget.open('other', new EventEmitter()).begin('single')
  const calls = Array.from({ length: 20 }, (_, id) => requestOf('header.GetByHeight', [1], id))
  const reply = fetch(address, { method: 'POST', body: `[${calls.join()}]` })
  await waitFor('the calls wait', () => readBudget.figures().waiting.single === 20)
  turn.end()
  const answers = (await (await reply).json()) as { result?: object; error?: { message: string } }[]
  assert.ok(answers[0]?.result !== undefined)
  assert.match(answers[19]?.error?.message ?? '', /too many concurrent requests/)
  await waitFor('the memory is released', () => readBudget.figures().unsentBytes === 0)
})

test('a call that offers HTTP/2 is answered in HTTP/1.1', async (t) => {
  const { address } = await aServer(t)
  assert.match(await postOfferingHttp2(address, requestOf('header.NetworkHead', [])), /^{"jsonrpc":"2.0"/)
})
