import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  isListenable,
  parseAddress,
  parseDnsaddr,
  scopeOf,
  scopes,
  validIn,
} from '../../../../src/state/home/peer-address.ts'
import { aChain } from '../../node/network/signed-frames.ts'

const [peer] = aChain().genesis.validators.map(({ peerId }) => peerId)

test('an address is a host and a TCP port, with or without a peer id', () => {
  assert.deepEqual(parseAddress('/ip4/10.0.0.1/tcp/9080'), { address: '/ip4/10.0.0.1/tcp/9080' })
  assert.deepEqual(parseAddress(`/dns4/a.example/tcp/1/p2p/${peer}`), {
    address: '/dns4/a.example/tcp/1',
    peer,
  })
  assert.deepEqual(parseAddress('/ip6/::1/tcp/65535'), { address: '/ip6/::1/tcp/65535' })
  assert.deepEqual(parseAddress('/dns4/ffm.example/tcp/1'), { address: '/dns4/ffm.example/tcp/1' })
  for (const text of ['', '/', '/ip4/10.0.0.1', '/tcp/1', '/ip4/10.0.0.1/tcp/65536'])
    assert.equal(parseAddress(text), undefined, text)
})

test('multicast addresses cannot be dialed', () => {
  for (const host of ['ip4/224.0.0.1', 'ip4/239.255.255.255', 'ip6/ff02::1'])
    assert.equal(parseAddress(`/${host}/tcp/1`), undefined, host)
  for (const host of ['ip4/223.255.255.255', 'ip4/23.0.0.1', 'ip6/ff::1'])
    assert.notEqual(parseAddress(`/${host}/tcp/1`), undefined, host)
})

test('addresses of the machine itself are told apart', () => {
  for (const near of [
    '/ip4/127.0.0.1/tcp/1',
    '/ip4/127.9.9.9/tcp/1',
    '/ip6/::1/tcp/1',
    '/dns4/localhost/tcp/1',
  ])
    assert.equal(scopeOf(near), scopes.loopback, near)
  for (const far of ['/ip4/10.0.0.1/tcp/1', '/ip6/2001:db8::1/tcp/1', '/dns4/a.example/tcp/1'])
    assert.notEqual(scopeOf(far), scopes.loopback, far)
})

test('a node listens on a host and a TCP port, also on all hosts and a port that the system chooses', () => {
  for (const text of [
    '/ip4/0.0.0.0/tcp/9080',
    '/ip6/::/tcp/0',
    '/dns4/localhost/tcp/1',
    `/ip4/10.0.0.1/tcp/1/p2p/${peer}`,
  ])
    assert.ok(isListenable(text), text)
  for (const text of [
    '/ip4/0.0.0.0/tcp/9080/ws',
    '/ip4/0.0.0.0/udp/9080/quic-v1',
    '/ip4/0.0.0.0/udp/9080/webrtc-direct',
    `/ip4/10.0.0.1/tcp/1/p2p/${peer}/p2p-circuit`,
    '/ip4/0.0.0.0',
  ])
    assert.ok(!isListenable(text), text)
})

test('a peer exchanges only addresses that reach as far as its connection', () => {
  const at = (...hosts: string[]) => hosts.map((host) => `/${host}/tcp/1`)
  const own = at('ip4/127.0.0.2', 'ip6/::ffff:7f00:1', 'dns/app.localhost')
  const lan = at(
    'ip4/10.0.0.1',
    'ip4/172.31.0.1',
    'ip4/192.168.0.1',
    'ip4/100.64.0.1',
    'ip4/169.254.0.1',
    'ip6/fd00::1',
    'ip6/fe80::1',
    'ip6/::ffff:a00:1',
  )
  const world = at('ip4/172.32.0.1', 'ip4/203.0.113.1', 'ip6/2001:db8::1', 'dns4/a.example')
  const all = [...own, ...lan, ...world]
  assert.deepEqual(validIn(scopes.loopback, all), all)
  assert.deepEqual(validIn(scopes.private, all), [...lan, ...world])
  assert.deepEqual(validIn(scopes.public, all), world)
})

test('a dnsaddr is a name, and at most a peer id', () => {
  assert.deepEqual(parseDnsaddr('/dnsaddr/seed.example'), { name: 'seed.example' })
  for (const text of ['/dnsaddr/', '/dnsaddr/a.example/tcp/1', '/dnsaddr/a.example/p2p/x', '/dns/a.example'])
    assert.equal(parseDnsaddr(text), undefined, text)
})
