import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Activity } from '../../../../../src/node/network/transport/activity.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

const peer = 'peer' as PeerId

function aConnection(t: TestContext, heartbeatMs = 2_000) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const activity = new Activity({ pingIntervalMs: 10_000, statusIntervalMs: 2_000 }, () => heartbeatMs)
  const connection = Object.assign(new EventTarget(), {
    writableNeedsDrain: false,
    failure: '',
    abort: ({ message }: Error) => {
      connection.failure = message
      connection.dispatchEvent(new Event('close'))
    },
  })
  activity.watch(peer, connection)
  activity.start()
  /** @param events those that the connection emits every second. */
  const pass = (seconds: number, ...events: string[]) => {
    for (let second = 0; second < seconds; second++) {
      t.mock.timers.tick(1_000)
      for (const name of events)
        connection.dispatchEvent(Object.assign(new Event(name), { data: new Uint8Array(5) }))
    }
  }
  return { activity, connection, pass }
}

test('a peer counts as silent after 6 s without a byte, and is disconnected after 20 s', (t) => {
  const { activity, connection, pass } = aConnection(t)
  pass(100, 'message')
  pass(6)
  assert.deepEqual([activity.isSilent(peer), activity.receivedBytes(peer)], [false, 500])
  pass(1)
  assert.equal(activity.isSilent(peer), true)
  pass(13)
  assert.equal(connection.failure, '')
  pass(1)
  assert.deepEqual([connection.failure, activity.receivedBytes(peer)], ['the peer is silent', 0])
})

test('in a large network, a validator that sends only heartbeats stays connected and responsive', (t) => {
  const { activity, connection, pass } = aConnection(t, 25_600)
  pass(26)
  assert.deepEqual([connection.failure, activity.isSilent(peer)], ['', false])
})

/** Adds a connection without heartbeats, which answers pings while it is alive. */
function aProbed(activity: Activity) {
  const probed = Object.assign(new EventTarget(), {
    writableNeedsDrain: false,
    state: 'alive',
    pings: 0,
    abort: () => {
      probed.state = 'closed'
      probed.dispatchEvent(new Event('close'))
    },
  })
  activity.watch(peer, probed)
  activity.probe(peer, probed, () => {
    probed.pings += 1
    const pong = Object.assign(new Event('message'), { data: new Uint8Array(12) })
    if (probed.state === 'alive') probed.dispatchEvent(pong)
  })
  return probed
}

test('an idle vote connection is pinged, and closed 6 s after it has died beside a live one', (t) => {
  const { activity, connection, pass } = aConnection(t)
  const probed = aProbed(activity)
  pass(60, 'message')
  assert.deepEqual([probed.state, probed.pings], ['alive', 20])
  probed.state = 'dead'
  pass(6, 'message')
  assert.equal(probed.state, 'dead')
  pass(1, 'message')
  assert.deepEqual([probed.state, connection.failure], ['closed', ''])
})

test('a peer that stalls keeps its vote connection as long as the other one', (t) => {
  const { activity, pass } = aConnection(t)
  const probed = aProbed(activity)
  probed.state = 'dead'
  pass(2, 'message')
  pass(18)
  assert.equal(probed.state, 'dead')
})

test('a peer that reads slowly stays connected, and one that reads nothing does not', (t) => {
  const { connection, pass } = aConnection(t)
  connection.writableNeedsDrain = true
  pass(100, 'message', 'drain')
  pass(60, 'message')
  assert.equal(connection.failure, '')
  pass(1, 'message')
  assert.equal(connection.failure, 'the peer does not read')
})
