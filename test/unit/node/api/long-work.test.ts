import assert from 'node:assert/strict'
import { channel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { setImmediate as nextIteration } from 'node:timers/promises'
import { afterNewConnections, afterOtherWork, longWork } from '../../../../src/node/api/budget/long-work.ts'

test('long work pauses until all waiting connections are accepted', async (t) => {
  let accepted = 0
  const server = createServer((socket) => socket.destroy(void accepted++)).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  for (let count = 0; count < 20; count++) connect(server.address().port, '127.0.0.1').resume()
  await once(server, 'connection')
  await longWork().pause()
  assert.equal(accepted, 20)
})

test('a flood of connections delays work only up to the limit', async () => {
  let isOver = false
  const waiting = afterNewConnections(5).finally(() => {
    isOver = true
  })
  for (; !isOver; await nextIteration()) channel('net.server.socket').publish({})
  assert.ok((await waiting) <= 0)
})

test('a large request starts only after long work that is under way', async () => {
  const pace = longWork()
  let pauses = 0
  const work = (async () => {
    for (; pauses < 10; pauses++) await pace.pause()
  })()
  await afterOtherWork()
  assert.equal(pauses, 10)
  await work
})
