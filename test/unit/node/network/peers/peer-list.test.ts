import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodePeerList, encodePeerList } from '../../../../../src/node/network/peers/peer-list.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const peers = aChain({ count: 70 }).genesis.validators.map(({ peerId }) => peerId)
const [peer] = peers as [PeerId]

test('a list of peers comes back as it was, within its bounds', () => {
  const addresses = [1, 2, 3, 4].map((port) => `/ip4/10.0.0.1/tcp/${port}`)
  const listed = peers.slice(0, 64).map((peer) => ({ peer, addresses }))
  const decoded = decodePeerList(encodePeerList(listed))
  assert.deepEqual(decoded, { ok: true, value: listed })
})

test('more peers and addresses than a list holds are left out', () => {
  const addresses = Array.from({ length: 9 }, (_, index) => `/ip4/10.0.0.1/tcp/${index + 1}`)
  const decoded = decodePeerList(encodePeerList(peers.map((peer) => ({ peer, addresses }))))
  assert.ok(decoded.ok)
  assert.equal(decoded.value.length, 64)
  assert.equal(decoded.value[0]?.addresses.length, 4)
})

test('invalid peer ids and useless addresses in a list are left out', () => {
  const listed = [
    { peer: 'nobody at all' as PeerId, addresses: ['/ip4/10.0.0.1/tcp/1'] },
    { peer, addresses: ['/ip4/0.0.0.0/tcp/1', 'x', '/ip4/10.0.0.1/tcp/1'] },
  ]
  const decoded = decodePeerList(encodePeerList(listed))
  assert.deepEqual(decoded, { ok: true, value: [{ peer, addresses: ['/ip4/10.0.0.1/tcp/1'] }] })
})

test('a list cut short or with bytes behind it is none', () => {
  const bytes = encodePeerList([{ peer, addresses: ['/ip4/10.0.0.1/tcp/1'] }])
  for (let size = 0; size < bytes.length; size++) assert.ok(!decodePeerList(bytes.subarray(0, size)).ok)
  assert.ok(!decodePeerList(Uint8Array.of(...bytes, 0)).ok)
  assert.ok(!decodePeerList(Uint8Array.of(255, 255)).ok)
})
