import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasGossip } from '../../../../../src/node/network/gossip/gossip.ts'
import { relayExceptTo } from '../../../../../src/node/network/patches/skipped-peers.ts'
import { createNode } from '../../../../../src/node/network/transport/libp2p.ts'
import { defer } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'
import { seedOf } from '../signed-frames.ts'

test('a peer that has opted out is relayed every topic but that one, until it opts in again', async (t) => {
  const start = async (index: number) => {
    const node = await createNode({
      ...{ identitySeed: seedOf(index, 2), listen: ['/ip4/127.0.0.1/tcp/0'], announce: [], gater: {} },
      ...{ maxConnections: 10, pingIntervalMs: 10_000, gossip: { heartbeatInterval: 50 } },
    })
    await node.start()
    defer(t, () => node.stop())
    const { pubsub } = node.services
    for (const topic of ['skipped', 'other']) pubsub.subscribe(topic)
    const heard: number[] = []
    pubsub.addEventListener('message', ({ detail }) => heard.push(detail.data[0]))
    return { node, pubsub, heard }
  }
  const [author, relay, covered] = [await start(0), await start(1), await start(2)]
  relayExceptTo(relay.pubsub, { topic: 'skipped', optOut: 'covered' })
  covered.pubsub.subscribe('covered')
  for (const { node, pubsub } of [author, covered]) {
    await relay.node.dial(node.getMultiaddrs())
    await waitFor('gossip is open', () => hasGossip(pubsub, node.getConnections()))
  }
  await waitFor(
    'the meshes are complete',
    () =>
      ['skipped', 'other'].every(
        (topic) =>
          relay.pubsub.getMeshPeers(topic).length === 2 && author.pubsub.getSubscribers(topic).length,
      ) && relay.pubsub.getSubscribers('covered').length === 1,
  )
  await author.pubsub.publish('skipped', Uint8Array.of(1))
  await waitFor('the relay has the message', () => relay.heard.length === 1)
  await author.pubsub.publish('other', Uint8Array.of(2))
  await waitFor('the other topic is relayed', () => covered.heard.length > 0)
  assert.deepEqual(covered.heard, [2])
  covered.pubsub.unsubscribe('covered')
  await waitFor('the relay knows', () => relay.pubsub.getSubscribers('covered').length === 0)
  await author.pubsub.publish('skipped', Uint8Array.of(3))
  await waitFor('the topic is relayed again', () => covered.heard.includes(3))
})
