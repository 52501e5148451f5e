// Every kind of faulty frame that a peer can send, on every topic and on direct streams. The node refuses each, counts it
// under its own name, neither uses nor forwards it, and works as before.
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { encodeFrame, maxGossipFrameBytes } from '../../src/core/codec/index.ts'
import { channelOf, rulesOfTopic, topicOf } from '../../src/node/network/frames/topics.ts'
import { sendRecord } from '../../src/node/network/transport/streams.ts'
import { waitFor } from '../support/wait.ts'
import {
  assertCounted,
  assertUnharmed,
  chain,
  chainId,
  faultsOf,
  frameOf,
  gossipKinds,
  here,
  withOutsider,
} from './bad-input.ts'

for (const kind of gossipKinds) {
  test(`a faulty frame of kind ${kind} is refused on its topic, and on every other`, async () => {
    await withOutsider(async ({ node }) => {
      const { pubsub } = node.services
      const channel = channelOf[kind]
      await waitFor('it is in the mesh', () => pubsub.getSubscribers(topicOf(chainId, channel)).length > 0)
      const publish = (to: typeof channel, bytes: Uint8Array) => pubsub.publish(topicOf(chainId, to), bytes)
      for (const { what, counter, bytes } of faultsOf(kind))
        await assertCounted(`${kind} ${what}`, counter, () => publish(channel, bytes))
      const good = encodeFrame(frameOf[kind]({ number: 50 }))
      for (const other of ['messages', 'proposals', 'commitments'] as const) {
        if (other === channel) continue
        await waitFor('it is in the mesh', () => pubsub.getSubscribers(topicOf(chainId, other)).length > 0)
        await assertCounted(`${kind} on ${other}`, 'rejected_wrong-channel', () => publish(other, good))
      }
    })
    await assertUnharmed()
  })

  test(`a faulty frame of kind ${kind} is refused on a direct stream`, async () => {
    await withOutsider(async ({ connection }) => {
      const stream = await connection.newStream(`/diseq/${chainId}/direct/1`)
      for (const { what, counter, bytes } of faultsOf(kind))
        await assertCounted(`${kind} ${what}`, counter, () => sendRecord(stream, bytes))
    })
    await assertUnharmed()
  })
}

test('a message too large for its topic is refused before it is read', async () => {
  await withOutsider(async ({ node }) => {
    const { pubsub } = node.services
    for (const channel of ['messages', 'commitments'] as const) {
      const size = rulesOfTopic(channel).frameMaxBytes(chain.genesis) + 1
      const topic = topicOf(chainId, channel)
      await waitFor('it is in the mesh', () => pubsub.getSubscribers(topic).length > 0)
      await assertCounted(channel, 'rejected_too-large', () =>
        pubsub.publish(topic, new Uint8Array(size).fill(1)),
      )
    }
  })
  await assertUnharmed()
})

test('a record too large for any frame ends its stream', async () => {
  await withOutsider(async ({ connection }) => {
    const direct = await connection.newStream(`/diseq/${chainId}/direct/1`)
    await assertCounted('direct', 'rejected_too-large', () =>
      sendRecord(direct, new Uint8Array(maxGossipFrameBytes + 1)),
    )
    await waitFor('it is closed', () => direct.status !== 'open')
    // Gossip limits the size of its messages, which excludes larger proposals.
    const gossip = await connection.newStream('/meshsub/1.2.0')
    await assertCounted('gossip', 'connections_renewed', () =>
      sendRecord(gossip, new Uint8Array(maxGossipFrameBytes + 1)),
    )
  })
  await assertUnharmed()
})

test('a peer that repeats the control field of its gossip envelopes is disconnected', async () => {
  await withOutsider(async ({ connection }) => {
    const gossip = await connection.newStream('/meshsub/1.2.0')
    const send = () => sendRecord(gossip, Uint8Array.of(0x1a, 0, 0x1a, 0))
    await assertCounted('envelope', 'rejected_malformed', send)
    await Promise.all(Array.from({ length: 10 }, send))
    await waitFor('it is disconnected', () => connection.status !== 'open')
  })
  await assertUnharmed()
})

test('a connection that brings its bytes one by one is cut: each would be kept apart, at a hundred times its size', async () => {
  await withOutsider(async ({ connection }) => {
    const stream = await connection.newStream(`/diseq/${chainId}/direct/1`)
    // A record of 2 MiB is announced, and comes.
    stream.send(Uint8Array.of(0x80, 0x80, 0x80, 0x01))
    await assertCounted('pieces', 'connections_cut_tiny_pieces', async () => {
      while (connection.status === 'open' && stream.status === 'open') {
        for (let piece = 0; piece < 500 && stream.status === 'open'; piece++) stream.send(Uint8Array.of(1))
        await turn()
      }
    })
  })
  await assertUnharmed()
})

test('a block is refused where only gossip goes, and a tag that there is not everywhere', async () => {
  const block = encodeFrame({ kind: 'block', block: chain.block({ height: here }) })
  await withOutsider(async ({ node, connection }) => {
    const direct = await connection.newStream(`/diseq/${chainId}/direct/1`)
    await assertCounted('block', 'rejected_wrong-channel', () => sendRecord(direct, block))
    await assertCounted('tag 8', 'rejected_malformed', () => sendRecord(direct, Uint8Array.of(8, 1, 2)))
    await assertCounted('nothing', 'rejected_malformed', () => sendRecord(direct, new Uint8Array(0)))
    for (const [at, channel] of (['messages', 'proposals', 'commitments'] as const).entries()) {
      const topic = topicOf(chainId, channel)
      await waitFor('it is in the mesh', () => node.services.pubsub.getSubscribers(topic).length > 0)
      const tagged = Uint8Array.of(9, at)
      await assertCounted('tag 9', 'rejected_malformed', () => node.services.pubsub.publish(topic, tagged))
    }
  })
  await assertUnharmed()
})
