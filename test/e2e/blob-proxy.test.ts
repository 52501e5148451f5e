// The blob API through the proxy, in front of fake nodes that stop, freeze, lag, prune and refuse.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { nodeFailed } from '../../src/node/blob-api/errors.ts'
import type { CallHandler } from '../../src/node/blob-api/calls.ts'
import { lastMessageOf } from '../../src/node/blob-api/cut-blobs.ts'
import { RpcError } from '../../src/node/blob-api/errors.ts'
import { BlobServer, Methods, ProxyMethods, Upstreams } from '../../src/node/blob-api/index.ts'
import { maxReplyBytes } from '../../src/client/transport/exchange.ts'
import type { MessageId } from '../../src/core/types/index.ts'
import { FakeNode } from '../support/api-node.ts'
import {
  BlobClient,
  type BlobJson,
  blobNamespace,
  blobOf,
  FrameSocket,
  postOfferingHttp2,
  requestOf,
} from '../support/blob-client.ts'
import { commandFile } from '../support/command.ts'
import { freePorts } from '../support/free-ports.ts'
import { diseq } from '../support/operators.ts'
import { defer, tempDir } from '../support/scope.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const rollup = blobNamespace('rollup')
const namespace = `0x${Buffer.from(rollup, 'base64').toString('hex')}`
const future = /given height is from the future/

async function listen(t: TestContext, methods: CallHandler, port = 0) {
  const options = { maxBodyBytes: 100_000, maxConnections: 100, corsOrigins: [] }
  const server = new BlobServer(methods, { ...options, onFailure: (error) => assert.fail(String(error)) })
  const bound = await server.listen({ host: '127.0.0.1', port })
  defer(t, () => server.close())
  return { server, url: `http://127.0.0.1:${bound.port}` }
}

async function aNode(t: TestContext, { isOtherChain = false } = {}) {
  const chain = new FakeNode()
  const block = chain.block.bind(chain)
  if (isOtherChain)
    chain.block = async (height) => ({ ...(await block(height)), id: 'ff'.repeat(32) }) as never
  const port = await freePorts(1)
  let server: BlobServer | undefined
  const node = {
    chain,
    url: `http://127.0.0.1:${port}`,
    /** Errors by method. */
    refusals: new Map<string, string | RpcError>(),
    /** Methods that get no response. */
    held: new Set<string>(),
    isFrozen: false,
    async start() {
      const methods = new Methods(chain)
      const answer = methods.answer.bind(methods)
      methods.answer = async (call) => {
        if (node.isFrozen || node.held.has(call.method)) await once(call.signal, 'abort')
        const refusal = node.refusals.get(call.method)
        if (refusal !== undefined) throw typeof refusal === 'string' ? new RpcError(refusal) : refusal
        return answer(call)
      }
      server = (await listen(t, methods, port)).server
    },
    stop: () => server?.close(),
    async add(text: string) {
      await chain.submitMessages([{ namespace, data: Buffer.from(text), timestamp: 0 }], { address: '' })
      chain.finalise()
    },
  }
  await node.start()
  return node
}

async function aProxy(t: TestContext, credentials: string[] = [], hasPrivateCertificate = false) {
  const [first, second] = [await aNode(t), await aNode(t)]
  const add = (text: string) => Promise.all([first.add(text), second.add(text)])
  await add('one')
  const lines: string[] = []
  const note = (fields: object, message: string) => void lines.push(`${message} ${JSON.stringify(fields)}`)
  const log = { info: note, warn: note }
  const upstreams = new Upstreams([first.url, second.url], log)
  await upstreams.start()
  const { url } = await listen(
    t,
    new ProxyMethods(upstreams, log, () => ({ authorizations: credentials, hasPrivateCertificate })),
  )
  defer(t, () => upstreams.stop())
  const untilUp = (count: number) =>
    waitFor(`${count} are up`, () => upstreams.candidates(0).length === count)
  await untilUp(2)
  const client = new BlobClient(url)
  const read = async (height: number) =>
    (await client.call<BlobJson[]>('blob.GetAll', height, [rollup])).map(({ data }) => atob(data))
  return { first, second, add, url, client, read, untilUp, lines, upstreams }
}

test("a block whose blobs exceed a client's response limit does not halt the rollup", async (t) => {
  const methods = new Methods(new FakeNode())
  const data = 'A'.repeat(maxReplyBytes)
  const node = await listen(t, {
    channel: () => undefined,
    answer: async (call) => (call.method === 'blob.GetAll' ? [{ data }] : methods.answer(call)),
  })
  const log = { info: () => undefined, warn: () => undefined }
  const upstreams = new Upstreams([node.url], log)
  await upstreams.start()
  const { url } = await listen(t, new ProxyMethods(upstreams, log))
  defer(t, () => upstreams.stop())
  const [blob] = await new BlobClient(url).call<BlobJson[]>('blob.GetAll', 0, [rollup])
  assert.equal(blob?.data.length, data.length)
})

test('reads fail over, are "from the future" while all nodes are down, and keep the header of a block just read', async (t) => {
  const { first, second, add, client, read, untilUp } = await aProxy(t)
  await first.stop()
  assert.deepEqual(await read(1), ['one'])
  await assert.rejects(read(2), future)
  await add('two')
  await second.stop()
  for (const height of [1, 2, 3]) await assert.rejects(read(height), future)
  assert.equal((await client.call<{ height: string }>('header.GetByHeight', 1)).height, '1')
  await untilUp(0)
  const head = client.call<{ height: string }>('header.NetworkHead')
  await first.start()
  assert.equal((await head).height, '2')
  assert.deepEqual(await read(2), ['two'])
})

test('a block that one node has pruned, refuses or lacks comes from another, and is never an error to skip', async (t) => {
  const { first, second, add, read, lines, upstreams } = await aProxy(t)
  await add('two')
  first.chain.first = 2
  assert.deepEqual(await read(1), ['one'])
  second.chain.first = 2
  await assert.rejects(read(1), /from the future.*below Tail \(2\)/)
  assert.match(lines.join('\n'), /no upstream can serve this block.*below Tail/)

  first.refusals.set('blob.GetAll', 'too many concurrent requests; retry shortly')
  assert.deepEqual(await read(2), ['two'])
  second.refusals.set('blob.GetAll', 'too many concurrent requests; retry shortly')
  await assert.rejects(read(2), /from the future.*too many concurrent requests/)

  for (const { refusals } of [first, second]) refusals.clear()
  await second.add('three')
  await waitFor('the proxy knows block 3', () => upstreams.tip === 3)
  assert.deepEqual(await read(3), ['three'])
})

test("a gateway's error is never an error to skip, nor a reason to submit elsewhere", async (t) => {
  const { first, second, client, read } = await aProxy(t)
  first.refusals.set('blob.Submit', new RpcError('backend timeout', -32015))
  await assert.rejects(client.call('blob.Submit', [blobOf(rollup, 'a')], null), /timed out waiting for tx/)
  assert.equal(second.chain.submissions.length, 1, 'only that of the setup')
  for (const code of [-32011, -32603, -32601, -32600]) {
    second.refusals.set('blob.GetAll', new RpcError('no backend', code))
    first.refusals.clear()
    assert.deepEqual(await read(1), ['one'])
    first.refusals.set('blob.GetAll', new RpcError('no backend', code))
    await assert.rejects(read(1), /from the future.*no backend/)
  }
})

test('a height that the proxy has returned is readable before a health check has seen it', async (t) => {
  for (const method of ['blob.Submit', 'header.NetworkHead']) {
    const { first, second, client, read } = await aProxy(t)
    first.refusals.set(method, 'the node is catching up')
    second.held.add('header.LocalHead')
    if (method === 'blob.Submit') void second.chain.nextSubmission().then(() => second.chain.finalise())
    else await second.add('two')
    await client.call(method, [blobOf(rollup, 'two')])
    assert.deepEqual(await read(2), ['two'])
  }
})

test('a read that a frozen node holds moves to the next node when the health check fails', async (t) => {
  const { first, read, lines } = await aProxy(t)
  first.isFrozen = true
  await first.add('two')
  assert.deepEqual(await read(1), ['one'])
  assert.match(lines.join('\n'), /upstream is down.*no response in time/)
})

test('a health check does not wait behind slow reads of blobs', async (t) => {
  const { first, second, read, upstreams } = await aProxy(t)
  await second.stop()
  const pieces = Promise.withResolvers<undefined>()
  defer(t, () => pieces.resolve(undefined))
  const fetches = t.mock.method(first.chain, 'messageAt', () => pieces.promise).mock
  const data = lastMessageOf([{ id: '00'.repeat(32) as MessageId, height: 1, index: 0 }], Buffer.alloc(1024))
  await first.chain.submitMessages([{ namespace: `${namespace}/b`, data, timestamp: 0 }], { address: '' })
  await first.add('two')
  await waitFor('the proxy knows block 2', () => upstreams.tip === 2)
  const reads = Promise.all([read(2), read(2)])
  await waitFor('the reads have their turns', () => fetches.callCount() === 2)
  await first.add('three')
  await Promise.race([reads, waitFor('the proxy knows block 3', () => upstreams.tip === 3)])
  pieces.resolve(undefined)
  assert.deepEqual(await reads, [['two'], ['two']])
})

test('wrong calls and missing blobs get the same error as from a node', async (t) => {
  const { first, url } = await aProxy(t)
  const bodies = [
    requestOf('blob.GetAll', [1, ['short']]),
    requestOf('blob.GetAll', ['x', []]),
    requestOf('blob.Get', [1, rollup, 'AAAA']),
    requestOf('blob.Submit', [[], null]),
    requestOf('blob.Submit', [[null]]),
    requestOf('blob.Subscribe', [rollup]),
    requestOf('header.GetByHash', ['ab'.repeat(32)]),
    requestOf('share.GetRange', [1, 0, 1]),
    '{"jsonrpc":"2.0","id":18446744073709551615,"method":"blob.GetAll","params":{"height":1,"namespaces":[]}}',
    '{"jsonrpc":"2.0","id":1,"method":"header.GetByHash","params":[18446744073709551615]}',
    `[${requestOf('header.Tail', [])},${requestOf('header.SyncWait', [], 2)}]`,
    `[${Array(101).fill(requestOf('header.Tail', []))}]`,
  ]
  for (const body of bodies) {
    const ask = async (at: string) => (await fetch(at, { method: 'POST', body })).text()
    assert.equal(await ask(url), await ask(first.url))
  }
})

test('a subscription and a wait outlast the restart of all nodes, without a gap or a duplicate', async (t) => {
  const { first, second, add, url, client, untilUp } = await aProxy(t)
  const [socket, direct] = [await FrameSocket.open(url), await FrameSocket.open(first.url)]
  for (const each of [socket, direct]) {
    defer(t, () => each.close())
    each.send(requestOf('blob.Subscribe', [rollup]))
    await each.next()
  }
  const waited = client.call<{ height: string }>('header.WaitForHeight', 4)
  await add('two')
  assert.equal(await socket.nextText(), await direct.nextText())
  await Promise.all([first.stop(), second.stop()])
  await untilUp(0)
  await add('three')
  await add('four')
  await second.start()
  for (const text of ['three', 'four']) {
    const { params } = (await socket.next()) as { params: [number, { Blobs: BlobJson[] }] }
    assert.equal(params[1].Blobs[0]?.data, btoa(text))
  }
  assert.equal((await waited).height, '4')
})

test('blobs go to another node after a refusal, but never after a node may have accepted them', async (t) => {
  const { first, second, client } = await aProxy(t)
  const submit = (text: string) => client.call('blob.Submit', [blobOf(rollup, text)], null)
  const counts = () => [first, second].map(({ chain }) => chain.submissions.length - 1)
  const accepted = first.chain.nextSubmission()
  const inDoubt = assert.rejects(submit('a'), /timed out waiting for tx/)
  await accepted
  await first.stop()
  await inDoubt
  assert.deepEqual(counts(), [1, 0])

  second.refusals.set('blob.Submit', 'timed out waiting for tx to be included in a block (catching up)')
  await assert.rejects(submit('b'), /catching up/)
  await first.start()
  void first.chain.nextSubmission().then(() => first.chain.finalise())
  assert.equal(await waitFor('the first node takes over', () => submit('b')), 2)
  assert.deepEqual(counts(), [2, 0])
})

test("a node's internal error is not a reason to submit elsewhere", async (t) => {
  const { first, second, client } = await aProxy(t)
  first.refusals.set('blob.Submit', nodeFailed)
  await assert.rejects(client.call('blob.Submit', [blobOf(rollup, 'a')], null), /timed out waiting for tx/)
  assert.equal(second.chain.submissions.length, 1, 'only that of the setup')
})

test("one connection's blobs keep their order", async (t) => {
  const { first, url } = await aProxy(t)
  const texts = ['a', 'b', 'c']
  const body = `[${texts.map((text, id) => requestOf('blob.Submit', [[blobOf(rollup, text)]], id))}]`
  let accepted = first.chain.nextSubmission()
  const response = fetch(url, { method: 'POST', body })
  for (const _ of texts) {
    await accepted
    accepted = first.chain.nextSubmission()
    first.chain.finalise()
  }
  const results = (await (await response).json()) as { result: number }[]
  assert.deepEqual(
    results.map(({ result }) => result),
    [2, 3, 4],
  )
})

test('a node of another chain is refused at the start, and ignored later', async (t) => {
  const [own, other] = [await aNode(t), await aNode(t, { isOtherChain: true })]
  const { code, err } = await diseq([
    'blob-proxy',
    '--upstream',
    `${own.url.slice(7)},${other.url.replace('http', 'ws')}`,
  ])
  assert.deepEqual(
    [code, err],
    [2, `diseq: --upstream: ${own.url} and ${other.url} belong to different chains`],
  )

  await other.stop()
  const reasons: string[] = []
  const upstreams = new Upstreams([other.url, own.url], {
    info() {},
    warn: (fields) => void reasons.push(JSON.stringify(fields)),
  })
  defer(t, () => upstreams.stop())
  await upstreams.start()
  await other.start()
  await waitFor('the log says why', () => reasons.some((reason) => reason.includes('another chain')))
  assert.deepEqual(
    upstreams.candidates(0).map(({ url }) => url),
    [own.url],
  )
})

test('a node itself tells a rollup to retry a block that it cannot serve', async (t) => {
  const node = await aNode(t)
  const client = new BlobClient(node.url)
  for (const text of ['one', 'two']) await node.add(text)
  node.chain.first = 2
  for (const method of ['blob.GetAll', 'header.GetByHeight']) {
    await assert.rejects(client.call(method, 1, [rollup]), /from the future.*below Tail \(2\)/)
    node.refusals.set(method, 'too many concurrent requests; retry shortly')
    await assert.rejects(client.call(method, 2, [rollup]), /from the future.*too many concurrent/)
  }
  const isNotRetried = (error: Error) => !future.test(error.message)
  await assert.rejects(client.call('blob.Get', 2, rollup, btoa('none')), isNotRetried)
  await assert.rejects(client.call('blob.Get', 2, 'short', ''), isNotRetried)
})

test("no log line or error has an upstream's query", async (t) => {
  const node = await aNode(t)
  await node.add('one')
  const lines: string[] = []
  const note = (fields: object) => void lines.push(JSON.stringify(fields))
  const log = { info: note, warn: note }
  const upstreams = new Upstreams([`${node.url}/?key=hush`], log)
  defer(t, () => upstreams.stop())
  await upstreams.start()
  const client = new BlobClient((await listen(t, new ProxyMethods(upstreams, log))).url)
  node.refusals.set('blob.GetAll', 'its disk has failed')
  await assert.rejects(client.call('blob.GetAll', 1, [rollup]), ({ message }) => lines.push(message) > 0)
  assert.match(lines.at(-1) ?? '', /127\.0\.0\.1.*its disk has failed/)
  assert.doesNotMatch([...lines, ...upstreams.urls].join(), /hush/)
})

test('a retry after a timeout is the same message at another node', async (t) => {
  const { first, second, client } = await aProxy(t)
  const submit = () => client.call('blob.Submit', [blobOf(rollup, 'a')], null)
  const accepted = first.chain.nextSubmission()
  const inDoubt = assert.rejects(submit(), /timed out waiting for tx/)
  await accepted
  await first.stop()
  await inDoubt
  for (const height of [2, 3]) {
    void second.chain.nextSubmission().then(() => second.chain.finalise())
    assert.equal(await submit(), height)
  }
  const [, retry, later] = second.chain.submissions.map(({ messages }) => messages)
  assert.deepEqual(retry, first.chain.submissions[1]?.messages)
  assert.notDeepEqual(later, retry)
})

test("a retry that exceeds the chain's limits says so, unless the node may not know them", async (t) => {
  const { first, second, client } = await aProxy(t)
  const submit = () => client.call('blob.Submit', [blobOf(rollup, 'a'), blobOf(rollup, 'b')], null)
  const received = first.chain.nextSubmission()
  const inDoubt = assert.rejects(submit(), /timed out waiting for tx/)
  await received
  await first.stop()
  await inDoubt
  const limits = second.chain.limits()
  t.mock.method(second.chain, 'limits', () => ({ ...limits, maxBatchMessages: 1 }))
  second.chain.ready = { isReady: false, code: 'catching-up', reason: 'it may lack a raise of the limits' }
  await assert.rejects(submit(), /timed out waiting for tx/)
  second.chain.ready = { isReady: true }
  await assert.rejects(submit(), /blob: over size limit/)
})

test('a retry after a crash of the proxy is the same message, and a later equal call a new one', async (t) => {
  const { chain, url } = await aNode(t)
  const address = `127.0.0.1:${await freePorts(1)}`
  const args = ['blob-proxy', '--listen', address, '--upstream', url]
  const env = { ...childEnvironment, XDG_STATE_HOME: tempDir(t) }
  const start = async () => {
    const proxy = spawn(t, process.execPath, [commandFile, ...args], { env })
    await proxy.waitForOutput(/^Running/m)
    return proxy
  }
  const submit = () => new BlobClient(`http://${address}`).call('blob.Submit', [blobOf(rollup, 'a')], null)
  const [crashing, accepted] = [await start(), chain.nextSubmission()]
  const inDoubt = assert.rejects(submit())
  await accepted
  await crashing.stop('SIGKILL')
  await inDoubt
  for (const height of [1, 2]) {
    const proxy = await start()
    void chain.nextSubmission().then(() => chain.finalise())
    assert.equal(await submit(), height)
    await proxy.stop()
  }
  const [first, retry, later] = chain.submissions.map(({ messages }) => messages)
  assert.deepEqual(retry, first)
  assert.notDeepEqual(later, first)

  const { err } = await diseq(args, { env: { XDG_STATE_HOME: commandFile } })
  assert.match(err, /cannot store its open calls .*; set XDG_STATE_HOME/)
})

test('a false head ends when its node corrects it, or has been down for a while', async (t) => {
  const { second, client, upstreams, untilUp } = await aProxy(t)
  const headOf = async () => (await client.call<{ height: string }>('header.LocalHead')).height
  await second.add('false')
  await waitFor('the proxy has the false head', () => upstreams.tip === 2)
  await second.stop()
  await untilUp(1)
  await assert.rejects(headOf(), future)
  const [now, tipHeight] = [performance.now.bind(performance), second.chain.tipHeight]
  t.mock.method(performance, 'now', () => now() + 5_000)
  await waitFor('it has lapsed', () => upstreams.tip === 1)
  assert.equal(await headOf(), '1')

  await second.start()
  await waitFor('it is back', () => upstreams.tip === 2)
  second.chain.tipHeight = () => tipHeight.call(second.chain) - 1
  await second.stop()
  await second.start()
  await untilUp(2)
  await waitFor('it is corrected', () => upstreams.tip === 1)
})

test('a proxy with credentials serves only clients that have one, and no rollup skips a block for that', async (t) => {
  const credentials = ['Bearer diseq_one', `Basic ${btoa('user:pass:word')}`]
  const { url, client, read } = await aProxy(t, credentials)
  const headAs = (authorization: string) => new BlobClient(url, { authorization }).call('header.LocalHead')
  const refused = /requires a token or password/
  await assert.rejects(read(1), /from the future.*requires a token/)
  await assert.rejects(client.call('blob.Submit', [blobOf(rollup, 'a')]), refused)
  for (const wrong of ['Bearer diseq_two', 'Bearer user', 'diseq_one'])
    await assert.rejects(headAs(wrong), refused)
  for (const right of [...credentials, 'bearer pass:word']) await headAs(right)
  for (const [query, expected] of [
    ['', refused],
    ['?token=diseq_one', /"result"/],
  ] as const) {
    const socket = await FrameSocket.open(`${url}/${query}`)
    socket.send(requestOf('header.Subscribe', []))
    assert.match(await socket.nextText(), expected)
    socket.close()
  }
  credentials.shift()
  await assert.rejects(headAs('Bearer diseq_one'), refused)
})

test('a proxy lends its client certificate only to clients that have one of its tokens', async (t) => {
  const credentials: string[] = []
  const { url, client, read } = await aProxy(t, credentials, true)
  const withToken = new BlobClient(url, { authorization: 'Bearer diseq_one' })
  await assert.rejects(read(1), /from the future.*--allow-anonymous/)
  for (const each of [client, withToken])
    await assert.rejects(each.call('blob.Submit', [blobOf(rollup, 'a')]), /--allow-anonymous/)
  credentials.push('Bearer diseq_one')
  await withToken.call('header.LocalHead')
  await assert.rejects(client.call('header.LocalHead'), /requires a token or password/)
})

test('the proxy ignores an offer of HTTP/2', async (t) => {
  const { url } = await aProxy(t)
  assert.match(await postOfferingHttp2(url, requestOf('header.LocalHead', [])), /"result"/)
})
