import assert from 'node:assert/strict'
import { test } from 'node:test'
import { replyToBadConnection } from '../../../../src/node/api/errors.ts'

test('a connection that sent no valid HTTP is closed after its response, even if the client keeps it open', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const socket = { writable: true, end: t.mock.fn(), destroy: t.mock.fn() }
  const counts = () => [socket.end.mock.callCount(), socket.destroy.mock.callCount()]
  assert.equal(replyToBadConnection({ code: 'HPE_INVALID_METHOD' }, socket as never), 400)
  assert.deepEqual(counts(), [1, 0])
  t.mock.timers.tick(2_000)
  assert.deepEqual(counts(), [1, 1])
})
