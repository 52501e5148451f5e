import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasGossip } from '../../../../../src/node/network/gossip/gossip.ts'
import { createNode } from '../../../../../src/node/network/transport/libp2p.ts'
import { defer } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'
import { seedOf } from '../signed-frames.ts'

test('a listed peer is forwarded gossip although the mesh has no room for it', async (t) => {
  const start = async (index: number, listed: string[] = []) => {
    const node = await createNode({
      ...{ identitySeed: seedOf(index, 2), listen: ['/ip4/127.0.0.1/tcp/0'], announce: [], gater: {} },
      ...{ maxConnections: 10, pingIntervalMs: 10_000, listed: new Set(listed) },
      // No mesh, and no announcements of messages.
      gossip: { D: 0, Dlo: 0, Dhi: 0, Dout: 0, Dscore: 0, mcacheGossip: 0 },
    })
    await node.start()
    defer(t, () => node.stop())
    node.services.pubsub.subscribe('topic')
    const heard: unknown[] = []
    node.services.pubsub.addEventListener('message', ({ detail }) => heard.push(detail))
    return { node, heard }
  }
  const [author, other, validator] = [await start(0), await start(1), await start(2)]
  const sentry = await start(3, [validator.node.peerId.toString()])
  for (const { node } of [author, other, validator]) {
    const connection = await sentry.node.dial(node.getMultiaddrs())
    const { pubsub } = node.services
    await waitFor(
      'gossip is open',
      () =>
        hasGossip(sentry.node.services.pubsub, [connection]) &&
        hasGossip(pubsub, node.getConnections()) &&
        pubsub.getSubscribers('topic').length === 1,
    )
  }
  await waitFor(
    'the sentry knows its subscribers',
    () => sentry.node.services.pubsub.getSubscribers('topic').length === 3,
  )
  await author.node.services.pubsub.publish('topic', Uint8Array.of(1))
  await waitFor('the listed peer has the message', () => validator.heard.length === 1)
  assert.equal(other.heard.length, 0)
})
