// Each reader of outside input gets a large input in the smallest pieces. It must hold little more than the bytes, take
// CPU time in proportion to them, and still read them correctly. The soak run sends the largest input that is allowed.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { BlobServer, blobRequestBytes } from '../../../src/blob-api/index.ts'
import { Methods } from '../../../src/blob-api/methods.ts'
import { callsTo } from '../../support/api-calls.ts'
import { FakeNode } from '../../support/api-node.ts'
import { requestOf } from '../../support/blob-client.ts'
import { isLong } from '../../support/extent.ts'
import { heldBytes } from '../../support/held-memory.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'

const local = { host: '127.0.0.1', port: 0 }
/** Allows for compiled code. A list of 100,000 pieces takes 20 MB. */
const slackBytes = 3e6
/** Twenty times the usual cost. */
const cpuMicrosPerPiece = 200

const sizeUpTo = (maxBytes: number): number => (isLong ? maxBytes : 100_000)

/** Runs `deliver`, which must leave the input unfinished, and checks what it costs. */
async function assertCheap(t: TestContext, sizeBytes: number, deliver: () => Promise<void>): Promise<void> {
  const before = await heldBytes()
  const start = process.cpuUsage()
  await deliver()
  const { user } = process.cpuUsage(start)
  const held = (await heldBytes()) - before
  t.diagnostic(`${sizeBytes} bytes hold ${held} bytes and take ${Math.round(user / 1000)} ms of CPU time`)
  assert(held < 1.5 * sizeBytes + slackBytes, `${sizeBytes} bytes hold ${held}`)
  assert(user < cpuMicrosPerPiece * sizeBytes, `${sizeBytes} bytes take ${user} µs`)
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

/** JSON of this size, by whitespace before its last character. */
const padded = (json: string, sizeBytes: number): string =>
  json.slice(0, -1).padEnd(sizeBytes - 1) + json.at(-1)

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
  // The server's timeout of a minute ends a larger one on a slow machine.
  const body = padded(requestOf('header.LocalHead', [], 7), sizeUpTo(1_000_000))
  await link.send(headOf('POST /'))
  await assertCheap(t, body.length, () => link.sendChunks(body))
  await link.send('0\r\n\r\n')
  await link.receives(/"id":7,"result"/)
})
