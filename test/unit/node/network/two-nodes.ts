// Two libp2p nodes configured like ours, connected over loopback.
import assert from 'node:assert/strict'
import { createNode, type Libp2pNode } from '../../../../src/node/network/transport/libp2p.ts'
import { defer, type TestScope } from '../../../support/scope.ts'

function aNode(seed: number): Promise<Libp2pNode> {
  return createNode({
    identitySeed: new Uint8Array(32).fill(seed),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    announce: [],
    maxConnections: 10,
    pingIntervalMs: 60_000,
    gossip: {},
    gater: {},
  })
}

/** A node without connections, which stops when the test ends. */
export async function aStartedNode(test: TestScope, seed: number): Promise<Libp2pNode> {
  const node = await aNode(seed)
  defer(test, () => node.stop())
  await node.start()
  return node
}

/** Connects two nodes and stops them when `use` has finished. */
export async function withTwoNodes(
  use: (connected: { readonly here: Libp2pNode; readonly there: Libp2pNode }) => Promise<void>,
): Promise<void> {
  const nodes = await Promise.all([1, 2].map(aNode))
  const [here, there] = nodes
  assert.ok(here !== undefined && there !== undefined)
  try {
    await Promise.all(nodes.map((node) => node.start()))
    await here.dial(there.getMultiaddrs())
    await use({ here, there })
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}
