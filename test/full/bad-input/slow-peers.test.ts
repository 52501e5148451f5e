// Tests gossip with many distant peers, one of which freezes as it connects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { hasGossip } from '../../../src/node/network/gossip/gossip.ts'
import { gossipOptions } from '../../../src/node/network/gossip/gossip-options.ts'
import { createNode } from '../../../src/node/network/transport/libp2p.ts'
import { slowLink } from '../../support/programs/slow-link.ts'
import { waitFor } from '../../support/wait.ts'

const peersCount = 24
const delayMs = 50
/** The node cuts connections that have no gossip by this time. */
const graceMs = 8_000

function aNode(seed: number) {
  return createNode({
    identitySeed: new Uint8Array(32).fill(seed),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    maxConnections: 2 * peersCount,
    pingIntervalMs: 60_000,
    gossip: gossipOptions({ chainId: 'test', sha256: (bytes) => bytes, pointsOf: () => 0 }),
    gater: {},
  })
}

test('gossip begins with all peers while one of them is frozen', async (t) => {
  const node = await aNode(1)
  const peers = await Promise.all(Array.from({ length: peersCount }, (_, index) => aNode(index + 2)))
  const links: Awaited<ReturnType<typeof slowLink>>[] = []
  t.after(async () => {
    for (const link of links) link.close()
    await Promise.all([node, ...peers].map((each) => each.stop()))
  })
  await Promise.all([node, ...peers].map((each) => each.start()))
  for (const peer of peers) {
    const [, port = ''] = /tcp\/(\d+)/.exec(String(peer.getMultiaddrs()[0])) ?? []
    links.push(await slowLink(Number(port), delayMs))
  }
  const dial = (index: number) =>
    node.dial(multiaddr(`/ip4/127.0.0.1/tcp/${links[index]?.port}/p2p/${peers[index]?.peerId}`))
  const isIdentified = new Promise((resolve) => {
    node.addEventListener('peer:identify', resolve, { once: true })
  })
  await dial(0)
  await isIdentified
  links[0]?.freeze()
  await Promise.all(peers.slice(1).map((_, index) => dial(index + 1)))
  const withGossip = () =>
    peers.filter(({ peerId }) => hasGossip(node.services.pubsub, node.getConnections(peerId)))
  await waitFor('all but one have gossip', () => withGossip().length >= peersCount - 1, {
    timeoutMs: graceMs,
  })
  assert.ok(!withGossip().includes(peers[0] as (typeof peers)[number]))
})
