import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { encodeFrame } from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import { topicOf } from '../../../src/node/network/frames/topics.ts'
import { gossipOptions } from '../../../src/node/network/gossip/gossip-options.ts'
import { createNode, type Libp2pNode } from '../../../src/node/network/transport/libp2p.ts'
import { sendRecord } from '../../../src/node/network/transport/streams.ts'
import {
  aNode,
  canPublish,
  isFullMesh,
  startedNodes,
  stopAll,
  type TestNode,
} from '../../e2e/network-nodes.ts'
import { defer } from '../../support/scope.ts'
import { waitFor } from '../../support/wait.ts'
import { aChain, flipped, seedOf } from '../../unit/node/network/signed-frames.ts'

const chain = aChain()
let nodes: TestNode[] = []

before(async () => {
  nodes = await startedNodes(chain, 3)
  await waitFor('three nodes are connected', () => isFullMesh(nodes))
})

after(() => stopAll(nodes))

function victim(): TestNode {
  const [node] = nodes
  assert.ok(node)
  return node
}

/** A libp2p node that follows no rules. */
async function anOutsider(index: number, listen: string[] = []): Promise<Libp2pNode> {
  const node = await createNode({
    identitySeed: seedOf(index, 9),
    listen,
    announce: [],
    maxConnections: 10,
    pingIntervalMs: 10_000,
    gossip: gossipOptions({ chainId: chain.genesis.chainId, sha256, pointsOf: () => 0 }),
    gater: {},
  })
  await node.start()
  for (const channel of ['messages', 'commitments'] as const)
    node.services.pubsub.subscribe(topicOf(chain.genesis.chainId, channel))
  return node
}

function addressOf({ network }: TestNode) {
  const [address] = network.addresses()
  assert.ok(address)
  return multiaddr(address)
}

function invalidCountOf(outsider: Libp2pNode): number | undefined {
  const infos = victim().network.peers()
  return infos.find(({ peer }) => peer === outsider.peerId.toString())?.invalidCount
}

async function cutOff(outsider: Libp2pNode): Promise<void> {
  await waitFor('it is cut off', () => outsider.getConnections().length === 0)
}

async function assertUnharmed(text: string): Promise<void> {
  assert.ok(isFullMesh(nodes))
  const batch = chain.batch({ author: 1, text })
  nodes[1]?.network.publish({ kind: 'batch', batch })
  const arrived = ({ handler }: TestNode) =>
    handler.frames.some(({ frame }) => frame.kind === 'batch' && frame.batch.id === batch.id)
  await waitFor('honest frames arrive', () => arrived(victim()) && nodes.slice(2).every(arrived))
}

test('a peer that gossips garbage is cut off and refused; the others are unharmed and got none of it', async () => {
  const outsider = await anOutsider(1)
  try {
    await outsider.dial(addressOf(victim()))
    const topic = topicOf(chain.genesis.chainId, 'messages')
    const { pubsub } = outsider.services
    await waitFor('it is in the mesh', () => canPublish(outsider, topic))
    for (let index = 0; index < 30; index++) {
      const frame = encodeFrame({ kind: 'batch', batch: chain.batch({ text: `garbage ${index}` }) })
      await pubsub.publish(topic, flipped(frame, frame.length - 1))
    }
    await cutOff(outsider)
    assert.equal(victim().network.counters().peers_cut_off, 1)
    // The dialling side may finish its handshake before the victim knows who it is.
    let isLetIn = false
    outsider.addEventListener('peer:identify', () => {
      isLetIn = true
    })
    await outsider.dial(addressOf(victim())).catch(() => undefined)
    await cutOff(outsider)
    assert.equal(isLetIn, false)
    for (const { network } of nodes.slice(1))
      assert.equal(network.counters()['rejected_bad-signature'] ?? 0, 0)
    await assertUnharmed('after garbage')
  } finally {
    await outsider.stop()
  }
})

test('frames on the wrong topic count as garbage', async () => {
  const outsider = await anOutsider(2)
  try {
    await outsider.dial(addressOf(victim()))
    const topic = topicOf(chain.genesis.chainId, 'commitments')
    const { pubsub } = outsider.services
    await waitFor('it is in the mesh', () => canPublish(outsider, topic))
    for (let index = 0; index < 12; index++) {
      const frame = encodeFrame({ kind: 'batch', batch: chain.batch({ text: `misplaced ${index}` }) })
      await pubsub.publish(topic, frame)
    }
    await cutOff(outsider)
    assert.ok((victim().network.counters()['rejected_wrong-channel'] ?? 0) >= 10)
    await assertUnharmed('after misplaced frames')
  } finally {
    await outsider.stop()
  }
})

test('garbage on a direct stream and in requests is counted the same way', async () => {
  const outsider = await anOutsider(3)
  try {
    const connection = await outsider.dial(addressOf(victim()))
    const stream = await connection.newStream(`/diseq/${chain.genesis.chainId}/direct/1`)
    for (let index = 0; index < 9; index++) sendRecord(stream, Uint8Array.of(1, 2, 3, index))
    await waitFor('nine are counted', () => invalidCountOf(outsider) === 9)
    assert.equal(outsider.getConnections().length, 1, 'nine are not yet too many')
    const request = await connection.newStream(`/diseq/${chain.genesis.chainId}/view/1`)
    sendRecord(request, Uint8Array.of(9))
    await cutOff(outsider)
    assert.equal(victim().network.counters().peers_cut_off, 3)
    await assertUnharmed('after garbage requests')
  } finally {
    await outsider.stop()
  }
})

test('a peer of another genesis is sent away with a reason in the log', async () => {
  const other = aChain({ salt: 1 })
  const outsider = aNode(other, 3, { bootstrap: victim().network.addresses() })
  try {
    await outsider.network.start()
    const isLogged = ({ handler }: TestNode, { genesis }: typeof other) =>
      handler.lines.some((line) => line.includes(genesis.hash))
    await waitFor(
      'both sides know why',
      () => isLogged(victim(), other) && isLogged(outsider, victim().handler.chain),
    )
    await waitFor('they part', () => outsider.network.peers().length === 0)
    assert.equal(outsider.handler.frames.length, 0)
    assert.ok(!victim().network.chainPeers().includes(outsider.network.peerId))
    await assertUnharmed('after another genesis')
  } finally {
    await outsider.network.stop()
  }
})

test('a peer that speaks none of the protocols does not stay', async (t) => {
  // Unlike a node, it neither hangs up nor dials again.
  const outsider = await anOutsider(4)
  defer(t, () => outsider.stop())
  const disconnected = () => victim().network.counters().disconnected_no_greeting ?? 0
  const before = disconnected()
  await outsider.dial(addressOf(victim()))
  await cutOff(outsider)
  assert.ok(disconnected() > before)
  await assertUnharmed('after an outsider')
})

test('a peer whose greetings break off is dialled again soon, and is not taken for another network', async (t) => {
  const peer = await anOutsider(5, ['/ip4/127.0.0.1/tcp/0'])
  defer(t, () => peer.stop())
  await peer.handle(`/diseq/${chain.genesis.chainId}/status/1`, (stream) => stream.abort(new Error('busy')))
  const { network, handler } = aNode(chain, 6, {
    identitySeed: seedOf(6, 9),
    bootstrap: peer.getMultiaddrs().map(String),
    settings: { redialMaxMs: 300 },
  })
  defer(t, () => network.stop())
  await network.start()
  await waitFor('it gives up', () => network.counters().disconnected_no_greeting)
  const { dials = 0 } = network.counters()
  await waitFor('it dials again', () => (network.counters().dials ?? 0) > dials, { timeoutMs: 45_000 })
  assert.ok(!handler.lines.some((line) => line.includes('another network')))
})
