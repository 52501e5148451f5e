// The patches rely on private members of libp2p. After an upgrade that removes one, they must fail loudly.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MessageStream } from '@libp2p/interface'
import { compactListsLike } from '../../../../../src/node/network/patches/compact-lists.ts'
import { gossipScoreOf } from '../../../../../src/node/network/patches/gossip-score.ts'
import { relayExceptTo } from '../../../../../src/node/network/patches/skipped-peers.ts'
import { negotiateLazily } from '../../../../../src/node/network/patches/lazy-negotiation.ts'
import { forwardAlwaysTo } from '../../../../../src/node/network/patches/listed-peers.ts'
import { publishAlwaysTo } from '../../../../../src/node/network/patches/mesh-publishing.ts'
import { readingQuietly } from '../../../../../src/node/network/patches/packet-lengths.ts'
import { remoteHostOf, transportOf } from '../../../../../src/node/network/transport/libp2p.ts'
import { setReading } from '../../../../../src/node/network/transport/metering.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

test('the patch of byte lists throws if a list is missing or has other members', () => {
  for (const list of [undefined, { bufs: [] }, { appendAll() {} }])
    assert.throws(() => compactListsLike(list), /no bufs or no method appendAll/)
})

test('lazy negotiation throws if the stream has no onData method', async () => {
  const muxer = { createStream: async (_options: object) => ({}) }
  negotiateLazily(muxer as never)
  await assert.rejects(muxer.createStream({ protocol: '/a', negotiateFully: false }), /no method onData/)
})

test('the Noise patch throws if the stream has no length decoder', () => {
  for (const stream of [{}, { decoder: {} }])
    assert.throws(() => readingQuietly(stream as MessageStream), /Noise has no method decoder.lengthDecoder/)
})

test('pausing a connection and reading its IP address throw if the TCP members are missing', () => {
  const onData = () => {}
  for (const connection of [{ onData }, { onData, readStatus: 'open' }, { readStatus: 'readable' }])
    assert.throws(() => setReading(connection as never, false), /no readStatus or no method onData/)
  for (const connection of [{}, { maConn: {} }])
    assert.throws(() => remoteHostOf(connection as never), /no maConn.socket/)
  assert.throws(() => transportOf({} as never), /no maConn/)
})

test('the gossipsub patches throw if their methods are missing', () => {
  assert.throws(() => forwardAlwaysTo({ topics: new Map() }, new Set()), /selectPeersToForward/)
  assert.throws(() => relayExceptTo({ topics: new Map() }, { topic: 'a', optOut: 'b' }), /doEmitGossip/)
  assert.throws(() => publishAlwaysTo({}, () => true), /selectPeersToPublish/)
  assert.throws(() => gossipScoreOf({}, 'peer' as PeerId), /getScore/)
})
