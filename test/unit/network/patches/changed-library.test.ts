// The patches rely on private members of libp2p. After an upgrade that removes one, they must fail loudly.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { MessageStream } from '@libp2p/interface'
import { gossipScoreOf } from '../../../../src/network/patches/gossip-score.ts'
import { forwardAlwaysTo } from '../../../../src/network/patches/listed-peers.ts'
import { holdWindowUpdates } from '../../../../src/network/patches/muxer.ts'
import { readingQuietly } from '../../../../src/network/patches/packet-lengths.ts'
import type { PeerId } from '../../../../src/types/index.ts'

test('the Yamux patch throws if the muxer has no send method', () => {
  assert.throws(() => holdWindowUpdates({}), /Yamux has no method send/)
})

test('the Noise patch throws if the stream has no length decoder', () => {
  for (const stream of [{}, { decoder: {} }])
    assert.throws(() => readingQuietly(stream as MessageStream), /Noise has no method decoder.lengthDecoder/)
})

test('the gossipsub patches throw if their methods are missing', () => {
  assert.throws(() => forwardAlwaysTo({ topics: new Map() }, new Set()), /selectPeersToForward/)
  assert.throws(() => gossipScoreOf({}, 'peer' as PeerId), /getScore/)
})
