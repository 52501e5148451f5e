// Each reader of outside input gets a large input in the smallest pieces. It must hold little more than the bytes, take
// CPU time in proportion to them, and still read them correctly. The soak run sends the largest input that is allowed.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { connect, type Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { encode } from 'it-length-prefixed'
import { BlobServer, blobRequestBytes } from '../../../src/node/blob-api/index.ts'
import { Methods } from '../../../src/node/blob-api/methods.ts'
import { Client } from '../../../src/client/index.ts'
import { transportOf } from '../../../src/node/network/transport/libp2p.ts'
import { readRecords } from '../../../src/node/network/transport/streams.ts'
import { readLines } from '../../../src/node/signer/wire.ts'
import { callsTo } from '../../support/api-calls.ts'
import { FakeNode } from '../../support/api-node.ts'
import { requestOf } from '../../support/blob-client.ts'
import { isLong } from '../../support/extent.ts'
import { heldBytes } from '../../support/held-memory.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'
import { aStartedNode, withTwoNodes } from '../../unit/node/network/two-nodes.ts'

const local = { host: '127.0.0.1', port: 0 }
/** Allows for compiled code. A list of 100,000 pieces takes 20 MB. */
const slackBytes = 3e6
/** Ten times the cost of the slowest reader. */
const cpuMicrosPerPiece = 500

const sizeUpTo = (maxBytes: number): number => (isLong ? maxBytes : 100_000)

/** Runs `deliver`, which must leave the input unfinished, and checks what it costs. */
async function assertCheap(
  t: TestContext,
  sizeBytes: number,
  deliver: () => Promise<void>,
  pieceBytes = 1,
): Promise<void> {
  const before = await heldBytes()
  const start = process.cpuUsage()
  await deliver()
  const { user } = process.cpuUsage(start)
  const held = (await heldBytes()) - before
  t.diagnostic(`${sizeBytes} bytes hold ${held} bytes and take ${Math.round(user / 1000)} ms of CPU time`)
  assert(held < 1.5 * sizeBytes + slackBytes, `${sizeBytes} bytes hold ${held}`)
  assert(user < (cpuMicrosPerPiece * sizeBytes) / pieceBytes, `${sizeBytes} bytes take ${user} µs`)
}

/** Both ends of a connection to a server in this process. */
class Link {
  readonly client: Socket
  readonly served: Socket
  received = ''

  constructor(client: Socket, served: Socket) {
    this.client = client.on('data', (bytes) => (this.received += bytes.toString('latin1')))
    this.served = served
  }

  static async open(t: TestContext, port: number): Promise<Link> {
    const accepted = Promise.withResolvers<Socket>()
    const onSocket = ({ socket }) => accepted.resolve(socket)
    subscribe('net.server.socket', onSocket)
    const client = connect(port, local.host).on('error', () => undefined)
    defer(t, () => client.destroy())
    const link = new Link(client, await accepted.promise)
    unsubscribe('net.server.socket', onSocket)
    return link
  }

  /** Resolves when the server has read the bytes, or has stopped reading. */
  async send(bytes: string | Uint8Array): Promise<void> {
    this.client.write(bytes)
    const { client, served } = this
    await waitFor(
      'the server has read it',
      () => served.bytesRead === client.bytesWritten || served.isPaused() || served.destroyed,
    )
  }

  /** Sends an HTTP body in chunks of one byte, without its end. */
  async sendChunks(text: string): Promise<void> {
    for (let at = 0; at < text.length; at += 50_000)
      await this.send(text.slice(at, at + 50_000).replace(/./gs, '1\r\n$&\r\n'))
  }

  async receives(pattern: RegExp): Promise<void> {
    await waitFor(`the reply matches ${pattern}`, () => pattern.test(this.received))
  }
}

const headOf = (request: string, type = 'application/json'): string =>
  `${request} HTTP/1.1\r\nhost: a\r\ncontent-type: ${type}\r\ntransfer-encoding: chunked\r\n\r\n`

/** JSON of this size, by whitespace before its last character. It passes through a buffer, because V8 would otherwise
 *  allocate the text only when it is first read, during the measurement. */
const padded = (json: string, sizeBytes: number): string =>
  Buffer.from(json.slice(0, -1).padEnd(sizeBytes - 1) + json.at(-1)).toString()

async function apiPort(t: TestContext, node = new FakeNode()): Promise<number> {
  const { server } = callsTo(t, { requestTimeoutMs: 3_600_000, streamedPauseMs: 3_600_000 }, node)
  return Number(new URL(await server.app.listen(local)).port)
}

async function blobPort(t: TestContext, maxBodyBytes = blobRequestBytes): Promise<number> {
  const node = new FakeNode()
  node.finalise()
  const options = { maxBodyBytes, maxConnections: 100, corsOrigins: [], onFailure: assert.ifError }
  const server = new BlobServer(new Methods(node), options)
  defer(t, () => server.close())
  return (await server.listen(local)).port
}

for (const [type, maxBytes] of [
  ['application/json', 10_000_000],
  ['application/x-ndjson', 350_000],
] as const)
  test(`a body of ${type} in one-byte chunks costs little more than its bytes`, async (t) => {
    const node = new FakeNode()
    const link = await Link.open(t, await apiPort(t, node))
    const body = padded('{"data":"YQ=="}', sizeUpTo(maxBytes))
    await link.send(headOf('POST /v1/messages', type))
    await assertCheap(t, body.length, () => link.sendChunks(body))
    await link.send('0\r\n\r\n')
    await link.receives(/^HTTP\/1.1 \d+/)
    assert.match(link.received, /^HTTP\/1.1 202/)
    assert.equal(Buffer.from(node.submissions[0].messages[0].data).toString(), 'a')
  })

test('a body in one-byte chunks that no route reads costs little, and stops the connection from being read', async (t) => {
  const link = await Link.open(t, await apiPort(t))
  await link.send(headOf('GET /v1/stream'))
  await link.receives(/retry: /)
  await assertCheap(t, 100_000, () => link.sendChunks(' '.repeat(100_000)))
  assert(link.served.isPaused())
})

test('a request to the blob API in one-byte chunks costs little more than its bytes', async (t) => {
  const link = await Link.open(t, await blobPort(t))
  // On a busy machine, this takes longer than the server's minute. The largest request takes three minutes of CPU time.
  link.served.server.requestTimeout = 0
  const body = padded(requestOf('header.LocalHead', [], 7), sizeUpTo(1_000_000))
  await link.send(headOf('POST /'))
  await assertCheap(t, body.length, () => link.sendChunks(body))
  await link.send('0\r\n\r\n')
  await link.receives(/"id":7,"result"/)
})

async function aWebSocket(t: TestContext, port: number): Promise<Link> {
  const link = await Link.open(t, port)
  const key = 'sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA=='
  await link.send(`GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n${key}\r\n\r\n`)
  await link.receives(/^HTTP\/1.1 101/)
  return link
}

/** A whole text frame with a mask of zeros. */
function webSocketFrame(text: string): Buffer {
  const head = Buffer.alloc(14)
  head.writeUInt16BE(0x81ff)
  head.writeBigUInt64BE(BigInt(text.length), 2)
  return Buffer.concat([head, Buffer.from(text)])
}

/** Hands bytes to a socket's readers as if each had arrived in a packet of its own. TCP would merge them. */
function trickle(socket: Socket, bytes: Uint8Array): void {
  for (const byte of bytes) socket.emit('data', Buffer.alloc(1, byte))
}

test('a WebSocket frame that arrives byte by byte costs little more than its bytes', async (t) => {
  const link = await aWebSocket(t, await blobPort(t))
  const frame = webSocketFrame(padded(requestOf('header.LocalHead', [], 7), sizeUpTo(blobRequestBytes)))
  await assertCheap(t, frame.length, async () => trickle(link.served, frame.subarray(0, -1)))
  await link.send(frame.subarray(-1))
  await link.receives(/"id":7,"result"/)
})

test('WebSocket messages in the most one-byte fragments cost little more than their bytes', async (t) => {
  const port = await blobPort(t)
  const links: Link[] = []
  while (links.length < 6) links.push(await aWebSocket(t, port))
  const text = padded(requestOf('header.LocalHead', [], 7), 16_384)
  const fragments = [...Buffer.from(text)].map((byte, at) => [
    at === 0 ? 1 : at === text.length - 1 ? 0x80 : 0,
    0x81,
    0,
    0,
    0,
    0,
    byte,
  ])
  const bytes = Buffer.from(fragments.flat())
  await assertCheap(t, links.length * text.length, async () => {
    for (const link of links) await link.send(bytes.subarray(0, -1))
  })
  for (const link of links) {
    await link.send(bytes.subarray(-1))
    await link.receives(/"id":7,"result"/)
  }
})

test('unfinished WebSocket messages share a budget, and the oldest makes room', async (t) => {
  const port = await blobPort(t, 70_000)
  const frame = webSocketFrame(padded(requestOf('header.LocalHead', [], 7), 70_000))
  const links: Link[] = []
  while (links.length < 33) {
    assert(!links.some(({ served }) => served.destroyed))
    links.push(await aWebSocket(t, port))
    await links.at(-1).send(frame.subarray(0, -1))
  }
  assert.deepEqual(
    links.flatMap(({ served }, at) => (served.destroyed ? at : [])),
    [0],
  )
  await links[1].send(frame.subarray(-1))
  await links[1].receives(/"id":7,"result"/)
})

test("a line of the signer's protocol that arrives byte by byte costs little more than its bytes", async (t) => {
  const stream = new PassThrough()
  const values: unknown[] = []
  readLines(stream, (value) => values.push(value))
  await turn()
  const line = Buffer.from(padded('["é"]', 4 * sizeUpTo(2 ** 20) - 1))
  await assertCheap(t, line.length, async () => {
    for (const byte of line) stream.write(Buffer.alloc(1, byte))
  })
  stream.write('\n1\n2')
  await turn()
  assert.deepEqual(values, [['é'], 1])
})

/** The smallest Yamux frames that are not rate limited. */
const frameBytes = 16

async function sendInFrames(stream: Stream, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length; at += frameBytes) {
    stream.send(bytes.subarray(at, at + frameBytes))
    if (at % (100 * frameBytes) === 0)
      await waitFor('it is sent', () => turn().then(() => stream.writeBufferLength === 0))
  }
}

for (const [what, type, text, read] of [
  [
    'response',
    'application/json',
    '{"finalHeight":7}',
    async (client) => (await client.status()).finalHeight,
  ],
  [
    'event',
    'text/event-stream',
    'event: block\ndata: {"height":7,"messages":[]}',
    async (client) => (await Array.fromAsync(client.stream({ from: 7, to: 7 })))[0].height,
  ],
] as const)
  test(`a client's ${what} in the smallest pieces costs little more than its bytes`, async (t) => {
    const sizeBytes = isLong ? 4_000_000 : 200_000
    // A text of one character is shared, and so costs less than one of two.
    const pieceBytes = 2
    const whole = Buffer.from(`${padded(text, sizeBytes)}\n\n`)
    const [start, nearEnd, end] = [1, 2, 3].map(() => Promise.withResolvers<void>())
    let at = 0
    const pull = async (controller) => {
      if (at === 0) await start.promise
      if (at === sizeBytes) await end.promise
      controller.enqueue(Uint8Array.from(whole.subarray(at, at + pieceBytes)))
      at += pieceBytes
      if (at === sizeBytes) nearEnd.resolve()
      if (at > sizeBytes) controller.close()
    }
    const fetch = async () =>
      new Response(new ReadableStream({ pull }), { headers: { 'content-type': type } })
    const result = read(new Client({ nodes: ['http://a'], fetch, timeoutMs: Infinity }))
    await turn()
    await assertCheap(
      t,
      sizeBytes,
      () => Promise.resolve(start.resolve()).then(() => nearEnd.promise),
      pieceBytes,
    )
    end.resolve()
    assert.equal(await result, 7)
  })

test('libp2p input in the smallest pieces costs little more than its bytes', (t) =>
  withTwoNodes(async ({ here, there }) => {
    const [connection] = here.getConnections()
    const accepted = await waitFor('it is accepted', () => there.getConnections()[0])
    const caughtUp = () => here.services.ping.ping(there.peerId)
    const sizeBytes = isLong ? 4_000_000 : 500_000
    const record = encode.single(new Uint8Array(sizeBytes).fill(1)).subarray()
    const records: Uint8Array[] = []
    const isRead = Promise.withResolvers<void>()
    await there.handle('/read', async (stream) => {
      await isRead.promise
      for await (const each of readRecords(stream, { maxBytes: sizeBytes })) records.push(each)
    })
    const deliver = (stream: Stream, bytes: Uint8Array) =>
      assertCheap(t, bytes.length, () => sendInFrames(stream, bytes).then(caughtUp), frameBytes)

    await t.test('a stream that is not read yet, and then a record', async () => {
      const stream = await connection.newStream('/read')
      await deliver(stream, record.subarray(0, 250_000))
      isRead.resolve()
      await deliver(stream, record.subarray(250_000, -1))
      stream.send(record.subarray(-1))
      await waitFor('the record has arrived', () => records.length > 0)
      assert.equal(Buffer.compare(records[0], record.subarray(-sizeBytes)), 0)
    })

    await t.test('a gossip message', async () => {
      const stream = await connection.newStream('/meshsub/1.2.0')
      await deliver(stream, record.subarray(0, -1))
      assert.equal(stream.status, 'open')
    })

    await t.test('a Noise packet that arrives byte by byte', async () => {
      const other = await aStartedNode(t, 3)
      const { socket } = transportOf(await other.dial(there.getMultiaddrs()))
      const packet = new Uint8Array(65_536).fill(0xff)
      await assertCheap(t, packet.length, async () => trickle(socket, packet))
      assert(!socket.destroyed)
    })

    await t.test(
      'a Yamux frame that arrives byte by byte; one that exceeds every window is refused',
      async () => {
        const windowBytes = 4 * 2 ** 20
        const headOf = (length: number) => {
          const head = Buffer.alloc(12)
          head.writeUInt32BE(0xffff, 4)
          head.writeUInt32BE(length, 8)
          return head
        }
        const frame = Buffer.concat([headOf(windowBytes), Buffer.alloc(sizeUpTo(windowBytes - 1_000))])
        await assertCheap(t, frame.length, async () => {
          for (const byte of frame) accepted.muxer.onData(Buffer.alloc(1, byte))
        })
        assert.equal(accepted.status, 'open')

        const other = await aStartedNode(t, 4)
        const refused = await other.dial(there.getMultiaddrs())
        refused.muxer.maConn.send(headOf(windowBytes + 1))
        await waitFor('the connection is closed', () => refused.status !== 'open')
      },
    )
  }))
