import assert from 'node:assert/strict'
import { test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { createConnectionGater } from '../../../../../src/node/network/peers/gate.ts'
import { pendingHandshakesMax } from '../../../../../src/node/network/peers/handshakes.ts'
import { BudgetTestClock } from '../budget-clock.ts'

function aGate() {
  const clock = new BudgetTestClock()
  const connected: string[] = []
  const gate = createConnectionGater({
    peerScores: { isBanned: () => false },
    access: { allows: () => true, isTrusted: (peer) => peer === 'validator' },
    onRefused: () => {},
    maxConnections: 10,
    connections: () => connected.map((remotePeer) => ({ remotePeer })),
    onConnection: () => {},
    now: clock.now,
    after: clock.after,
  })
  const call = (host: string) => {
    const connection = Object.assign(new EventTarget(), {
      remoteAddr: multiaddr(`/${host.includes(':') ? 'ip6' : 'ip4'}/${host}/tcp/1`),
      status: 'open',
      readStatus: 'readable',
      onData: () => {},
      pause: () => {},
      state: 'waiting',
      abort: () => {
        connection.state = 'aborted'
        connection.dispatchEvent(new Event('close'))
      },
    })
    void gate.denyInboundConnection(connection).then((isDenied) => {
      if (!isDenied && connection.state === 'waiting') connection.state = 'started'
    })
    return connection
  }
  return { clock, connected, gate, call }
}

const turn = () => new Promise(setImmediate)

test('the host of a validator has its handshake at once while a thousand others call', async () => {
  const { gate, call } = aGate()
  gate.denyInboundUpgradedConnection('validator', call('192.0.2.1'))
  const callFrom = (first: number) =>
    Array.from({ length: 500 }, (_, at) => call(`10.${first}.${at >> 8}.${at & 255}`))
  const before = callFrom(1)
  const validator = call('192.0.2.1')
  const others = [...before, ...callFrom(2)]
  await turn()
  assert.equal(validator.state, 'started')
  assert.equal(others.filter(({ state }) => state !== 'aborted').length, pendingHandshakesMax)
})

for (const [family, idleHost, otherHost] of [
  ['IPv4', (_: number) => '203.0.113.1', '192.0.2.2'],
  ['IPv6', (at: number) => `2001:db8:0:1::${at}`, '2001:db8:0:2::1'],
] as const)
  test(`idle sockets of one host do not keep another host out (${family})`, async () => {
    const { clock, call } = aGate()
    const callIdle = (first: number) => Array.from({ length: 300 }, (_, at) => call(idleHost(first + at)))
    callIdle(0)
    const follower = call(otherHost)
    callIdle(300)
    clock.advance(300)
    await turn()
    assert.equal(follower.state, 'started')
  })

test('handshakes have a common rate', async () => {
  const { clock, gate, call } = aGate()
  let finished = 0
  let calls = Array.from({ length: 50 }, (_, at) => call(`10.0.0.${at}`))
  for (; clock.ms < 20_000; clock.advance(20)) {
    await turn()
    calls = calls.map((connection, at) => {
      if (connection.state !== 'started') return connection
      gate.denyInboundUpgradedConnection('someone', connection)
      finished += 1
      return call(`10.0.0.${at}`)
    })
  }
  assert.ok(finished >= 200 && finished <= 128 + 200 + 100, `${finished}`)
})

test('validators connect when untrusted peers have taken all room, and no peer takes it alone', () => {
  const { gate, connected } = aGate()
  const connect = (peer: string) => !gate.denyInboundEncryptedConnection(peer) && connected.push(peer) > 0
  const countOf = (peer: string) => Array.from({ length: 20 }, () => connect(peer)).filter(Boolean).length
  assert.deepEqual(['a', 'b', 'c', 'd', 'validator'].map(countOf), [4, 4, 2, 0, 4])
})
