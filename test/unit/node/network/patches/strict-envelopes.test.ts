import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gossipsub } from '@libp2p/gossipsub'
import { RPC } from '@libp2p/gossipsub/message'
import { gossipOptions } from '../../../../../src/node/network/gossip/gossip-options.ts'
import { checkEnvelopes } from '../../../../../src/node/network/patches/strict-envelopes.ts'

/** What happens to an envelope: whether the library decodes it, and then who gets it. */
function fateOf(data: Uint8Array): string {
  const options = gossipOptions({ chainId: 'test', sha256: (bytes) => bytes, pointsOf: () => 0 })
  const library = Object(gossipsub(options)({ logger: { forComponent: () => () => {} } } as never))
  const events: string[] = []
  const pubsub = {
    decodeRpc: (bytes: Uint8Array) => events.push('decoded') && library.decodeRpc(bytes),
    handleReceivedRpc: (_peer: string, _rpc: object) => events.push('handled'),
  }
  checkEnvelopes(pubsub, (peer) => events.push(`${peer} reported`))
  pubsub.handleReceivedRpc('sender', pubsub.decodeRpc(data))
  return events.join(', ')
}

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex')

test('the fullest envelope that a node sends is accepted, and so are unknown fields', () => {
  const [topic, id] = ['topic', new Uint8Array(32)]
  const list = { topicID: topic, messageIDs: Array(5_000).fill(id) }
  const full = RPC.encode({
    subscriptions: [true, false].map((subscribe) => ({ subscribe, topic })),
    messages: Array(5_000).fill({ topic, data: id }),
    control: {
      ihave: Array(16).fill(list),
      iwant: [list],
      graft: [list, list],
      prune: [{ topicID: topic, peers: [{ peerID: id, signedPeerRecord: id }], backoff: 60 }],
      idontwant: [{ messageIDs: [id] }],
    },
  })
  const large = RPC.encode({ messages: [{ topic, data: new Uint8Array(2 ** 22) }] })
  for (const data of [full, large, hex(''), hex('5001 1a03 3201ff')])
    assert.equal(fateOf(data), 'decoded, handled')
})

test('an envelope that would escape the limits on lists is refused before it is decoded', () => {
  const cases = {
    'a second control field': '1a00 1a00',
    'one with a longer tag': '1a00 9a0000',
    'one with a tag that overflows': '1a00 9a80808010 00',
    'a list as a varint': '1a02 1000',
    'a varint as bytes': '0a02 0a00',
    'a second topic': '1204 2200 2200',
    'a second payload': '1204 1200 1200',
    'an empty id': '1a04 1202 0a00',
    'a field that overruns its parent': '1202 1202 5000',
    'a group': '53 54',
    'a cut tag': '9a',
    'a cut length': '1a',
    'too many unknown fields': '5000'.repeat(2 ** 17 + 1),
  }
  for (const [name, text] of Object.entries(cases)) assert.equal(fateOf(hex(text)), 'sender reported', name)
  assert.equal(fateOf(hex(`1a22 ${'1200'.repeat(17)}`)), 'decoded, sender reported')
})
