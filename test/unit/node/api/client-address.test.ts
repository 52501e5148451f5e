import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClientAddresses } from '../../../../src/node/api/client-address.ts'

const seenBy = (
  trusted: boolean | readonly string[],
  peer: string,
  forwarded?: string,
  { httpVersion = '1.1', more = {} } = {},
) => {
  const headers = { ...(forwarded === undefined ? {} : { 'x-forwarded-for': forwarded }), ...more }
  const addresses = new ClientAddresses(trusted)
  const origin = { peer, headers, httpVersion }
  return { address: addresses.of(origin), advice: addresses.adviceOn(origin) }
}

test('takes the hop that the last trusted proxy saw, whatever a client wrote before it', () => {
  const proxies = ['127.0.0.1', '10.0.0.0/8', '2001:db8::/32']
  for (const [peer, forwarded, client] of [
    ['127.0.0.1', '192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '198.51.100.9, 192.0.2.1', '192.0.2.1'],
    ['127.0.0.1', '198.51.100.9, 192.0.2.1, 10.1.2.3', '192.0.2.1'],
    ['::ffff:127.0.0.1', '192.0.2.1', '192.0.2.1'],
    ['2001:DB8::1', '192.0.2.1', '192.0.2.1'],
    ['192.0.2.7', '198.51.100.9', '192.0.2.7'],
    ['127.0.0.2', '198.51.100.9', '127.0.0.2'],
    ['127.0.0.1', '10.0.0.1', '10.0.0.1'],
    ['127.0.0.1', 'unknown', '127.0.0.1'],
    ['127.0.0.1', '', '127.0.0.1'],
  ] as const) {
    assert.equal(seenBy(proxies, peer, forwarded).address, client, `${peer} ${forwarded}`)
  }
  assert.equal(seenBy(false, '127.0.0.1', '192.0.2.1').address, '127.0.0.1')
})

test('reads addresses with a port, in brackets, and IPv4 in IPv6 form', () => {
  for (const [written, address] of [
    ['192.0.2.1:5012', '192.0.2.1'],
    ['"[2001:DB8::7]:443"', '2001:db8::7'],
    ['[2001:db8::7]', '2001:db8::7'],
    ['::ffff:192.0.2.1', '192.0.2.1'],
    ['fe80::1%eth0', 'fe80::1'],
  ] as const) {
    assert.equal(seenBy(['127.0.0.1'], '127.0.0.1', written).address, address)
  }
})

test('a range of all addresses trusts the connecting peer, and no hop before it', () => {
  for (const range of ['0.0.0.0/0', '::/0', '10.0.0.0/00']) {
    assert.equal(seenBy([range], '172.18.0.1', '198.51.100.9, 192.0.2.1').address, '192.0.2.1', range)
  }
})

test('warns the operator only about a proxy that hides its clients', () => {
  const nginx = { httpVersion: '1.0' }
  assert.match(seenBy([], '127.0.0.1', '192.0.2.1').advice ?? '', /trustedProxies to \[127\.0\.0\.1\]/)
  assert.match(seenBy([], '127.0.0.1', undefined, nginx).advice ?? '', /does not apply to its clients/)
  assert.match(seenBy([], '172.18.0.1', '192.0.2.1').advice ?? '', /treats all of its clients as one/)
  assert.match(
    seenBy(['127.0.0.1'], '127.0.0.1', undefined, nginx).advice ?? '',
    /configure the proxy to send/,
  )
  assert.equal(seenBy(['127.0.0.1'], '127.0.0.1', '192.0.2.1', nginx).advice, undefined)
  assert.equal(seenBy([], '127.0.0.1').advice, undefined)
  assert.equal(seenBy([], '192.0.2.1', '198.51.100.9').advice, undefined)
})
