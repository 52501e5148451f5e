import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gossipsub } from '@libp2p/gossipsub'
import { RPC } from '@libp2p/gossipsub/message'
import { gossipOptions } from '../../../../../src/node/network/gossip/gossip-options.ts'

test('an envelope may have two control lists of a kind for each topic, but not thousands', () => {
  const options = gossipOptions({ chainId: 'test', sha256: (bytes) => bytes, pointsOf: () => 0 })
  const pubsub = gossipsub(options)({ logger: { forComponent: () => () => {} } } as never) as unknown as {
    decodeRpc(bytes: Uint8Array): RPC
  }
  for (const kind of ['ihave', 'iwant', 'idontwant'] as const) {
    const decode = (count: number) => {
      const lists = Array(count).fill({ messageIDs: [new Uint8Array(32)] })
      return pubsub.decodeRpc(RPC.encode({ control: { [kind]: lists } } as never)).control?.[kind].length
    }
    const count = 2 * [...(options.allowedTopics ?? [])].length
    assert.equal(decode(count), count)
    assert.throws(() => decode(17), { name: 'MaxLengthError' })
  }
})
