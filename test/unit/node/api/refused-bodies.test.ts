// Tests clients that read the reply only after they have sent the whole body, as those of most languages do.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { callsTo } from '../../../support/api-calls.ts'

// More than the buffers of both ends of a connection hold.
const rest = Buffer.alloc(16 << 20, '{"data":"AA=="}\n')
const line = (text: string) => Buffer.concat([Buffer.from(`${text}\n`), rest])
const lines = 'application/x-ndjson'

for (const [name, path, type, body, status, reason] of [
  ['a body over the limit', '/v1/messages', 'application/json', rest, 413, /larger than 1000 bytes/],
  [
    'the same on a route of the original',
    '/schedule',
    'application/json',
    rest,
    413,
    /larger than 1000 bytes/,
  ],
  ['another type', '/v1/messages', 'text/plain', rest, 415, /requires the header/],
  ['a bad line before many others', '/v1/messages', lines, line('{bad}'), 400, /"index":0/],
  ['a line that is too long', '/v1/messages', lines, line('A'.repeat(8 << 20)), 413, /"index":0/],
  ['more lines than are taken', '/v1/messages', lines, line(''), 413, /at most 5 lines/],
] as const)
  test(`whoever sends ${name} gets to read why, and goes on with the connection`, async (t) => {
    const { server } = callsTo(t, { maxBodyBytes: 1000, maxStreamedMessages: 5 })
    const { port } = await server.listen({ host: '127.0.0.1', port: 0 })
    const socket = connect(port, '127.0.0.1').pause()
    t.after(() => socket.destroy())
    const head = [
      `POST ${path} HTTP/1.1`,
      'host: a',
      `content-type: ${type}`,
      `content-length: ${body.length}`,
    ]
    socket.write(`${head.join('\r\n')}\r\n\r\n`)
    if (!socket.write(body)) await once(socket, 'drain')
    socket.write('GET /v1/status HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
    const replies = await text(socket)
    assert.match(replies, new RegExp(`^HTTP/1.1 ${status} `))
    assert.match(replies, reason)
    assert.match(replies, /HTTP\/1.1 200 OK/)
  })
