import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasGossip } from '../../../../../src/node/network/gossip/gossip.ts'
import { publishAlwaysTo } from '../../../../../src/node/network/patches/mesh-publishing.ts'
import { createNode } from '../../../../../src/node/network/transport/libp2p.ts'
import { defer } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'
import { seedOf } from '../signed-frames.ts'

test('a message that is not flooded goes to few peers, but to all that depend on gossip', async (t) => {
  const start = async (index: number) => {
    const node = await createNode({
      ...{ identitySeed: seedOf(index, 2), listen: ['/ip4/127.0.0.1/tcp/0'], announce: [], gater: {} },
      ...{ maxConnections: 10, pingIntervalMs: 10_000 },
      gossip: { D: 1, Dlo: 1, Dhi: 1, Dout: 0, Dscore: 0 },
    })
    await node.start()
    defer(t, () => node.stop())
    // The leader does not subscribe, so it picks D peers itself.
    if (index > 0) node.services.pubsub.subscribe('topic')
    return node
  }
  const [leader, ...peers] = await Promise.all([0, 1, 2, 3, 4].map(start))
  const sentries = peers.slice(2).map(({ peerId }) => String(peerId))
  const { pubsub } = leader.services
  publishAlwaysTo(pubsub, (peer) => sentries.includes(peer))
  for (const peer of peers) {
    const connection = await leader.dial(peer.getMultiaddrs())
    await waitFor('gossip is open', () => hasGossip(pubsub, [connection]))
  }
  await waitFor('the leader knows its subscribers', () => pubsub.getSubscribers('topic').length === 4)
  const recipientsOf = async (floodPublish: boolean) =>
    (await pubsub.publish('topic', Uint8Array.of(Number(floodPublish)), { floodPublish })).recipients
  const sparing = (await recipientsOf(false)).map(String)
  assert.ok(sparing.length <= 3 && sentries.every((peer) => sparing.includes(peer)))
  assert.equal((await recipientsOf(true)).length, 4)
})
