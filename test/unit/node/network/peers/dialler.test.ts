import assert from 'node:assert/strict'
import dns from 'node:dns/promises'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { NameError, names, type Resolution } from '../../../../../src/node/dns/index.ts'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { scopes } from '../../../../../src/state/home/peer-address.ts'
import { AddressBook } from '../../../../../src/node/network/peers/address-book.ts'
import { BootstrapLog } from '../../../../../src/node/network/peers/bootstrap-log.ts'
import { Dialler, type DiallerOptions } from '../../../../../src/node/network/peers/dialler.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const [self, ...others] = aChain({ count: 60 }).genesis.validators.map(({ peerId }) => peerId)

interface Dial {
  readonly signal: AbortSignal
  readonly onProgress: (event: { type: string }) => void
}

/** Dials of this network end only by their timeout. */
async function aDialler(t: TestContext, known = others, bootstrap: string[] = []) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const clock = { ms: 0 }
  const now = () => clock.ms
  const dials: Dial[] = []
  const addresses: string[] = []
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const access = { allows: () => true, found: new Map(), hosts: new Map(), listed: new Set<PeerId>() }
  const book = new AddressBook({
    self: self as PeerId,
    isValidator: (peer) => others.includes(peer),
    access,
    redialMinMs: 300,
    redialMaxMs: 10_000,
    wantedPeers: 0,
    now,
    random: () => 1,
  })
  const node = {
    // libp2p also copies the options.
    dial: (address: unknown, options: object) => {
      addresses.push(String(address))
      dials.push({ ...options } as Dial)
      const { signal } = options as Dial
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    },
  }
  const dialler = new Dialler({
    node: node as unknown as DiallerOptions['node'],
    book,
    peerScores: { isBanned: () => false } as unknown as DiallerOptions['peerScores'],
    counters: new Counters(),
    isValidator: (peer) => others.includes(peer),
    access,
    hasPex: true,
    bootstrap,
    bootstrapLog: new BootstrapLog({ self: self as PeerId, log, now }),
    handler: { loadPeers: async () => [], savePeers: async () => {}, log },
    now,
  })
  for (const peer of known) book.learn(peer, ['/ip4/10.0.0.1/tcp/1'], 'pex')
  const tick = (ms: number) => {
    clock.ms += ms
    t.mock.timers.tick(ms)
    dialler.tick(new Set())
  }
  return { book, dialler, dials, addresses, tick }
}

test('a dnsaddr name is followed as its records change, and an outage of DNS removes nothing', async (t) => {
  const [moving, fixed] = others as [PeerId, PeerId]
  const at = (port: number) => `/ip4/192.0.2.1/tcp/${port}`
  const { book, dialler, tick } = await aDialler(t, [], ['/dnsaddr/seed.test', `${at(1)}/p2p/${fixed}`])
  let answer: string[] | string = []
  t.mock.method(dns, 'resolveTxt', async () =>
    typeof answer === 'string' ? Promise.reject({ code: answer }) : answer.map((text) => [`dnsaddr=${text}`]),
  )
  const addressesAfter = async (next: typeof answer) => {
    answer = next
    tick(5_000)
    await turn()
    return [moving, fixed].map((peer) => book.addressesOf(peer))
  }
  await dialler.start()
  for (let port = 2; port < 300; port++)
    assert.deepEqual(await addressesAfter([`${at(port)}/p2p/${moving}`, `${at(1)}/p2p/${fixed}`]), [
      [at(port)],
      [at(1)],
    ])
  assert.deepEqual(await addressesAfter('ETIMEOUT'), [[at(299)], [at(1)]])
  assert.deepEqual(await addressesAfter('ENODATA'), [[], [at(1)]])
})

test('a host has four seconds to accept a connection, and then ten for the handshake', async (t) => {
  const { dials, tick } = await aDialler(t)
  tick(100)
  const [silent, busy] = dials
  assert.ok(silent && busy)
  busy.onProgress({ type: 'upgrader:encrypt-outbound-connection' })
  tick(3_999)
  assert.ok(!silent.signal.aborted)
  tick(1)
  assert.ok(silent.signal.aborted && !busy.signal.aborted)
  tick(5_999)
  assert.ok(!busy.signal.aborted)
  tick(1)
  assert.ok(busy.signal.aborted)
})

async function dialByName(t: TestContext) {
  const lookup = Promise.withResolvers<Resolution>()
  const resolve = t.mock.method(names, 'resolve', () => lookup.promise)
  const parts = await aDialler(t, [], [`/dns4/anna.test/tcp/1/p2p/${others[0]}`])
  await parts.dialler.start()
  parts.tick(1_000)
  const reasons = () => parts.dialler.failures.map(({ reason }) => reason)
  assert.deepEqual(resolve.mock.calls[0]?.arguments[0], 'anna.test')
  assert.equal(resolve.mock.calls[0]?.arguments[1]?.isLearned, false)
  return { ...parts, lookup, reasons }
}

test("a dial's timeout starts after the lookup, and a failure at an old address names DNS", async (t) => {
  const { lookup, dials, tick, reasons } = await dialByName(t)
  tick(3_000)
  lookup.resolve({ problem: 'DNS is down' })
  await turn()
  tick(3_999)
  assert.equal(dials[0]?.signal.aborted, false)
  tick(1)
  await turn()
  assert.match(String(reasons()), /^DNS is down\. At its last known address: no response/)
})

test('a name without an answer is not dialled, and its failure does not blame firewalls', async (t) => {
  const { lookup, dials, reasons } = await dialByName(t)
  lookup.reject(new NameError('DNS timed out'))
  await turn()
  assert.deepEqual([dials, reasons()], [[], ['DNS timed out']])
})

test('an answer that arrives after the stop starts no dial', async (t) => {
  const { lookup, dials, dialler } = await dialByName(t)
  await dialler.stop()
  lookup.resolve({})
  await turn()
  assert.deepEqual(dials, [])
})

test('dials begin four at a time, one while the process is late, none while 32 handshakes run', async (t) => {
  const { dials, tick } = await aDialler(t)
  const begunIn = (ms: number) => {
    const before = dials.length
    tick(ms)
    for (const { onProgress } of dials.slice(before))
      onProgress({ type: 'upgrader:encrypt-outbound-connection' })
    return dials.length - before
  }
  tick(1_000)
  const first = dials.splice(0).length
  assert.equal(first, 1)
  assert.deepEqual([100, 100, 251, 100, 100, 100, 100, 100, 100].map(begunIn), [4, 4, 1, 4, 4, 4, 4, 4, 4])
  assert.equal(begunIn(100), 0)
  assert.equal(begunIn(4_000), 1, 'silent peers count no longer')
})

test('a private address is dialled only if a peer of a private network has named it', async (t) => {
  const { dialler, addresses, tick } = await aDialler(t, [])
  const [first, second] = others as [PeerId, PeerId]
  dialler.learn(first, { addresses: ['/ip4/10.0.0.1/tcp/1'], scope: scopes.public, origin: 'itself' })
  dialler.learn(second, { addresses: ['/ip4/10.0.0.2/tcp/1'], scope: scopes.private, origin: 'pex' })
  for (const ms of [1_000, 100]) tick(ms)
  assert.deepEqual(addresses, [`/ip4/10.0.0.2/tcp/1/p2p/${second}`])
})
