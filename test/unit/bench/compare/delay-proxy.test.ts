import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { DelayProxy } from '../../../../bench/compare/delay-proxy.ts'

test('the proxy delays each direction, and keeps the order of the bytes', async (t) => {
  const sent = Array.from({ length: 200 }, (_, at) => `${at};`)
  const server = createServer((socket) => {
    socket.on('data', (chunk) => (String(chunk).endsWith('199;') ? socket.end(chunk) : socket.write(chunk)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy = new DelayProxy(20)
  t.after(() => {
    proxy.close()
    server.close()
  })
  const client = connect({
    host: '127.0.0.1',
    port: await proxy.portTo(server.address().port),
    noDelay: true,
  })
  const startedMs = performance.now()
  for (const piece of sent) await new Promise((resolve) => client.write(piece, resolve))
  assert.equal(await text(client), sent.join(''))
  // A timer may fire a millisecond early.
  assert.ok(performance.now() - startedMs >= 38)
})
