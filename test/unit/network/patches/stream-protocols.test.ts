import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from '../../../../src/network/transport/libp2p.ts'
import { defer } from '../../../support/scope.ts'
import { waitFor } from '../../../support/wait.ts'
import { seedOf } from '../signed-frames.ts'

test('a new stream leaves the peer store alone, and identify still stores the protocols', async (t) => {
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
  await server.handle('/early', () => {})
  const connection = await client.dial(server.getMultiaddrs())
  const stored = async () =>
    (await client.peerStore.get(server.peerId).catch(() => undefined))?.protocols ?? []
  await waitFor('the server is identified', async () => (await stored()).includes('/early'))
  await server.handle('/late', () => {})
  await connection.newStream('/late')
  assert.ok(!(await stored()).includes('/late'))
})
