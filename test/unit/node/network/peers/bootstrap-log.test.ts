import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BootstrapLog, dialFailure } from '../../../../../src/node/network/peers/bootstrap-log.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const [self, peer, other] = aChain().genesis.validators.map(({ peerId }) => peerId) as [
  PeerId,
  PeerId,
  PeerId,
]
const address = '/ip4/192.0.2.1/tcp/9080'

function aLog() {
  const clock = { ms: 0 }
  const lines: string[] = []
  const line = (level: string) => (data: object, message: string) => {
    const { reason = '' } = data as { reason?: string }
    lines.push(`${level} ${message}${reason === '' ? '' : `: ${reason}`}`)
  }
  const log = { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') }
  const bootstrap = new BootstrapLog({ self, log, now: () => clock.ms })
  const fail = (reason: string) => bootstrap.failed({ address, peer }, { reason, startedAt: clock.ms })
  return { bootstrap, fail, clock, lines }
}

test('logs why a bootstrap address fails, once for each reason, and not in the first two seconds', () => {
  const { bootstrap, fail, clock, lines } = aLog()
  bootstrap.take(`${address}/p2p/${peer}`)
  fail('refused')
  clock.ms = 1_999
  fail('refused')
  assert.deepEqual(lines, [])
  for (clock.ms = 2_000; clock.ms < 100_000; clock.ms += 1_000)
    fail(clock.ms % 2_000 === 0 ? 'refused' : 'no answer')
  assert.deepEqual(lines, [
    'warn cannot connect to bootstrap peer: refused',
    'warn cannot connect to bootstrap peer: no answer',
  ])
})

test('logs when the peer comes online after all, and logs its next outage again', () => {
  const { bootstrap, fail, clock, lines } = aLog()
  bootstrap.take(address)
  const failForLong = () => {
    fail('refused')
    clock.ms += 2_000
    fail('refused')
  }
  failForLong()
  bootstrap.answered({ address }, peer)
  bootstrap.joined(peer)
  failForLong()
  const refused = 'warn cannot connect to bootstrap peer: refused'
  assert.deepEqual(lines, [refused, 'info connected to bootstrap peer', refused])
})

test('logs a bootstrap peer that answers but is unusable, and leaves other peers to the caller', () => {
  const { bootstrap, lines } = aLog()
  bootstrap.take(address)
  bootstrap.answered({ address }, peer)
  assert.ok(bootstrap.refused(peer, 'another network'))
  assert.ok(bootstrap.refused(peer, 'another network'))
  assert.ok(!bootstrap.refused(self, 'another network'))
  assert.deepEqual(lines, ['warn cannot connect to bootstrap peer: another network'])
})

test('leaves out what cannot be dialled and the node itself, and says so', () => {
  const { bootstrap, lines } = aLog()
  assert.equal(bootstrap.take('/ip4/192.0.2.1/udp/9080/quic-v1'), undefined)
  assert.equal(bootstrap.take(`${address}/p2p/${self}`), undefined)
  assert.match(lines[0] ?? '', /^warn invalid bootstrap address: /)
  assert.match(lines[1] ?? '', /^info ignoring a bootstrap address that points to this node/)
  assert.equal(lines.length, 2)
})

test('names the cause of a failed dial', () => {
  const causes: [Partial<NodeJS.ErrnoException>, RegExp][] = [
    [{ code: 'ECONNREFUSED' }, /refused/],
    [{ code: 'EHOSTUNREACH' }, /no route/],
    [{ name: 'EncryptionFailedError', message: 'The operation was aborted due to timeout' }, /no response/],
    [
      { name: 'EncryptionFailedError', message: 'Unexpected EOF' },
      /another program responds at this address/,
    ],
    [
      { message: `Payload identity key ${peer} does not match expected remote identity key ${self}` },
      new RegExp(`peer id mismatch: found ${peer};`),
    ],
  ]
  for (const [error, reason] of causes) assert.match(dialFailure(Object.assign(new Error(), error)), reason)
})

test('logs a silent address after its first dial, and which of two peers failed', () => {
  const { bootstrap, clock, lines } = aLog()
  bootstrap.take(`${address}/p2p/${peer}`)
  bootstrap.take(`${address}/p2p/${peer}`)
  bootstrap.take(`${address}/p2p/${other}`)
  clock.ms = 4_000
  bootstrap.failed({ address, peer }, { reason: 'no answer', startedAt: 0 })
  assert.deepEqual(lines, ['warn cannot connect to bootstrap peer: no answer'])
})
