import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { ClientSocket } from '../../../../src/node/blob-api/socket.ts'

test('a client that reads no responses is not read from until it does', async () => {
  const unsent: (() => void)[] = []
  const socket = Object.assign(new EventEmitter(), {
    isPaused: false,
    pause: () => (socket.isPaused = true),
    resume: () => (socket.isPaused = false),
    send: (_text: string, _options: unknown, onSent: () => void) => unsent.push(onSent),
  })
  new ClientSocket(socket as never, { maxBodyBytes: 1, maxCalls: 5, stallTimeoutMs: 30_000 } as never)
  const receive = (count: number) => {
    for (let at = 0; at < count; at++) socket.emit('message', Buffer.from('too large'))
  }
  const read = (count: number) => {
    for (const onSent of unsent.splice(0, count)) onSent()
    return turn()
  }
  receive(9)
  assert.equal(socket.isPaused, false)
  // `ws` still emits the messages of the network read that it is parsing.
  receive(3)
  await read(2)
  assert.equal(socket.isPaused, true)
  await read(1)
  assert.equal(socket.isPaused, false)
  await read(9)
})
