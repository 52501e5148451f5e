// Each write to libp2p's peer store encodes the peer's whole record, and every request opens a stream.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from '../../../../../src/node/network/transport/libp2p.ts'
import { defer } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'
import { seedOf } from '../signed-frames.ts'

test('only the first stream of a protocol writes to the peer store', async (t) => {
  const start = async (index: number) => {
    const node = await createNode({
      ...{ identitySeed: seedOf(index, 2), listen: ['/ip4/127.0.0.1/tcp/0'], announce: [], gater: {} },
      ...{ maxConnections: 10, pingIntervalMs: 10_000, gossip: {} },
    })
    await node.start()
    defer(t, () => node.stop())
    return node
  }
  const [client, server] = [await start(0), await start(1)]
  await server.handle('/request', () => {})
  const connection = await client.dial(server.getMultiaddrs())
  const stored = async () =>
    (await client.peerStore.get(server.peerId).catch(() => undefined))?.protocols ?? []
  await waitFor('the server is identified', async () => (await stored()).includes('/request'))
  const merge = t.mock.method(client.peerStore, 'merge')
  for (let count = 0; count < 3; count++) await connection.newStream('/request')
  const written = merge.mock.calls.filter(({ arguments: [, data] }) => String(data.protocols) === '/request')
  assert.equal(written.length, 1)
})
