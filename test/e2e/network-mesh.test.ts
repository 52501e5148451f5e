import assert from 'node:assert/strict'
import { type AddressInfo, createServer } from 'node:net'
import { after, before, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { defer } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'
import { aBlockId, aChain } from '../unit/node/network/signed-frames.ts'
import { aNode, isFullMesh, startedNodes, stopAll, type TestNode } from './network-nodes.ts'

const chain = aChain()
let nodes: TestNode[] = []

before(async () => {
  nodes = await startedNodes(chain, 4)
  await waitFor('four nodes that knew one address are all connected', () => isFullMesh(nodes))
})

after(() => stopAll(nodes))

function received(node: TestNode | undefined, kind: string): number {
  return node?.handler.frames.filter(({ frame }) => frame.kind === kind).length ?? 0
}

function nodeAt(index: number): TestNode {
  const node = nodes[index]
  assert.ok(node)
  return node
}

/** Streams open some time after the greeting, and earlier frames may be lost. Publishes a vote of this view to find out. */
async function waitForDirect(index: number, view: number): Promise<void> {
  const { network } = nodeAt(index)
  await waitFor('direct streams are open', () => {
    const before = network.counters().direct_out ?? 0
    network.publish({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 1, view }, index) })
    return (network.counters().direct_out ?? 0) === before + 3
  })
}

test('a batch published at one node arrives once at all others', async () => {
  const others = nodes.slice(1)
  await waitForDirect(0, 899)
  nodeAt(0).network.publish({ kind: 'batch', batch: chain.batch({ text: 'to all' }) })
  await waitFor('the batch is everywhere', () => others.every((node) => received(node, 'batch') === 1))
  assert.equal(received(nodes[0], 'batch'), 0, 'not at its author')
})

test('a large batch arrives by direct streams alone', async () => {
  const { network } = nodeAt(0)
  let batch = chain.batch()
  let turn = 0
  // Until these streams are open, gossip carries it.
  await waitFor('streams for large batches are open', () => {
    const before = network.counters()
    batch = chain.batch({ text: `large ${turn++}`, sizeBytes: 200 * 1024 })
    network.publish({ kind: 'batch', batch })
    const after = network.counters()
    return after.direct_out === (before.direct_out ?? 0) + 3 && after.gossip_queued_bytes === 0
  })
  const arrived = ({ handler }: TestNode) =>
    handler.frames.some(({ frame }) => frame.kind === 'batch' && frame.batch.id === batch.id)
  await waitFor('the large batch is everywhere', () => nodes.slice(1).every(arrived))
})

test('a node that only follows gets batches and final blocks, and no votes, through the one node it knows', async () => {
  const follower = aNode(chain, 4, {
    identitySeed: new Uint8Array(32).fill(77),
    bootstrap: nodeAt(1).network.addresses(),
  })
  await follower.network.start()
  try {
    await waitFor('it is known', () => follower.network.chainPeers().length > 0)
    let turn = 0
    // Gossip opens its streams some time after the connection, and earlier messages are lost.
    await waitFor('a batch came', () => {
      nodeAt(0).network.publish({ kind: 'batch', batch: chain.batch({ text: `to a follower ${turn++}` }) })
      return received(follower, 'batch') > 0
    })
    // Its subscription reaches each node some time after the connection.
    const block = chain.block()
    const finalize = { kind: 'finalize', height: 1, view: 0, blockId: block.id } as const
    const tell = () => {
      nodeAt(0).network.notifyFollowers([
        { kind: 'proposal', proposal: chain.proposal({ block }) },
        { kind: 'certificate', certificate: chain.certificate(finalize) },
      ])
      return received(follower, 'certificate') === 1
    }
    await waitFor('a final block came', tell)
    assert.equal(received(follower, 'proposal'), 1)
    nodeAt(0).network.publish({ kind: 'vote', vote: chain.vote(finalize, 0) })
    assert.equal(nodeAt(0).network.counters().gossip_queued_bytes, 0, 'a vote goes to validators alone')
    const isKnown = ({ frame }: TestNode['handler']['frames'][number]) =>
      frame.kind === 'certificate' && frame.certificate.kind === 'finalization'
    assert.ok(!nodes.some(({ handler }) => handler.frames.some(isKnown)), 'validators do not hear of it')
  } finally {
    await follower.network.stop()
  }
  await waitFor('it is gone', () => isFullMesh(nodes))
})

test('every kind of frame that gossip carries arrives verified', async () => {
  const frames = chain.everyFrame().filter(({ kind }) => kind !== 'block')
  for (const frame of frames) nodeAt(1).network.publish(frame)
  const kinds = new Set(frames.map(({ kind }) => kind))
  await waitFor('all kinds are at all others', () =>
    [0, 2, 3].every((index) => [...kinds].every((kind) => received(nodes[index], kind) >= 1)),
  )
})

test('publishing the same frame again, or a block, harms nobody', () => {
  const frame = { kind: 'batch', batch: chain.batch({ text: 'again' }) } as const
  for (const _ of [1, 2, 3]) nodeAt(2).network.publish(frame)
  assert.throws(() => nodeAt(2).network.publish({ kind: 'block', block: chain.block() }))
})

test('a vote takes direct streams alone where they reach every peer', async () => {
  const sender = nodeAt(0)
  await waitForDirect(0, 900)
  const queued = () => sender.network.counters().gossip_queued_bytes
  await waitFor('earlier votes have left', () => queued() === 0)
  const receiver = nodeAt(3)
  const hasVote = (view: number) =>
    receiver.handler.frames.some(({ frame }) => frame.kind === 'vote' && frame.vote.view === view)
  await waitFor('the last of them arrived', () => hasVote(900))
  const firstByDirect = () => receiver.network.counters().first_by_direct ?? 0
  const before = firstByDirect()
  for (let view = 1; view <= 10; view++) {
    const vote = chain.vote({ kind: 'nullify', height: 1, view }, 0)
    sender.network.publish({ kind: 'vote', vote })
    assert.equal(queued(), 0)
    await waitFor(`vote ${view}`, () => hasVote(view))
  }
  assert.equal(firstByDirect() - before, 10)
})

test('a batch that may wait for a vote leaves in one packet with it, or alone after its time', async () => {
  const { network } = nodeAt(0)
  const packets = () => network.counters().direct_packets_out ?? 0
  const before = packets()
  network.publish({ kind: 'batch', batch: chain.batch({ text: 'with a vote' }) }, 60_000)
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(packets(), before)
  network.publish({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 1, view: 901 }, 0) })
  await waitFor('both have left', () => packets() === before + 3)
  network.publish({ kind: 'batch', batch: chain.batch({ text: 'without one' }) }, 5)
  await waitFor('the batch has left', () => packets() === before + 6)
})

test('votes of past heights are not handed on; votes far ahead report that one is behind', async () => {
  const receiver = nodeAt(2)
  receiver.handler.final = 5
  const vote = (height: number) =>
    nodeAt(0).network.publish({
      kind: 'vote',
      vote: chain.vote({ kind: 'finalize', height, view: 0, blockId: aBlockId }, 0),
    })
  for (const height of [5, 6, 7, 8, 40]) vote(height)
  await waitFor('it hears that it is behind', () => receiver.handler.ahead.includes(40))
  await waitFor('votes of the window arrived', () => {
    const heights = receiver.handler.frames.flatMap(({ frame }) =>
      frame.kind === 'vote' && frame.vote.kind === 'finalize' ? frame.vote.height : [],
    )
    return heights.includes(6) && heights.includes(7)
  })
  const heights = receiver.handler.frames.flatMap(({ frame }) =>
    frame.kind === 'vote' && frame.vote.kind === 'finalize' ? frame.vote.height : [],
  )
  assert.ok(!heights.includes(5) && !heights.includes(8) && !heights.includes(40))
  assert.equal(
    receiver.network.peers().every(({ invalidCount }) => invalidCount === 0),
    true,
  )
  receiver.handler.final = 0
})

test('the others find a node again that was restarted at another port', async () => {
  const old = nodeAt(3)
  await old.network.stop()
  await waitFor('it is gone', () =>
    nodes.slice(0, 3).every(({ network }) => network.chainPeers().length === 2),
  )
  const restarted = aNode(chain, 3, { handler: old.handler })
  nodes[3] = restarted
  await restarted.network.start()
  await waitFor('it is back by the addresses it had saved', () => isFullMesh(nodes))
  await waitForDirect(3, 902)

  const batch = chain.batch({ author: 3, text: 'after restart' })
  restarted.network.publish({ kind: 'batch', batch })
  const arrived = ({ handler }: TestNode) =>
    handler.frames.some(({ frame }) => frame.kind === 'batch' && frame.batch.id === batch.id)
  await waitFor('its batch arrives', () => nodes.slice(0, 3).every(arrived))
})

test('a node that cannot listen says so, and can be started later', async () => {
  const [taken] = nodeAt(0).network.addresses()
  assert.ok(taken)
  const late = aNode(aChain({ count: 5 }), 4, { listen: [taken.replace(/\/p2p\/.*/, '')] })
  await assert.rejects(late.network.start(), /cannot listen for peers on \/ip4.*address already in use/)
  assert.deepEqual(late.network.addresses(), [])
  await nodeAt(0).network.stop()
  await late.network.start()
  assert.equal(late.network.addresses().length, 1)
  await late.network.stop()
})

test('a taken IPv6 port is an error too where IPv4 works', async (t) => {
  const other = createServer()
  const isThere = await new Promise((resolve) => {
    other.once('error', () => resolve(false)).listen({ host: '::1', port: 0 }, () => resolve(true))
  })
  if (!isThere) return t.skip('this machine has no IPv6')
  const { port } = other.address() as AddressInfo
  const listen = ['/ip4/127.0.0.1/tcp/0', `/ip6/::1/tcp/${port}`]
  const late = aNode(aChain({ count: 5 }), 4, { listen })
  try {
    await assert.rejects(late.network.start(), new RegExp(`on /ip6/::1/tcp/${port}: address already in use`))
  } finally {
    other.close()
  }
  await late.network.start()
  assert.equal(late.network.addresses().length, 2)
  await late.network.stop()
})

test('the operator reads once why a bootstrap address leads nowhere', async () => {
  const chain = aChain({ count: 5 })
  const other = nodeAt(2).network
  const [there = ''] = other.addresses()
  const [someone] = chain.genesis.validators.map(({ peerId }) => peerId)
  const wrongId = `${there.replace(/\/p2p\/.*/, '')}/p2p/${someone}`
  const refused = `/ip4/127.0.0.1/tcp/1/p2p/${someone}`
  const unresolved = '/dns4/nowhere.invalid/tcp/9080'
  const late = aNode(chain, 4, { bootstrap: [wrongId, refused, unresolved] })
  const lines = () => late.handler.lines.filter((line) => line.startsWith('warn cannot connect to bootstrap'))
  await late.network.start()
  try {
    await waitFor('all three are told', () => lines().length >= 3)
    for (const reason of [
      `peer id mismatch: found ${other.peerId}`,
      'connection refused',
      'does not resolve',
    ])
      assert.equal(lines().filter((line) => line.includes(reason)).length, 1, reason)
  } finally {
    await late.network.stop()
  }
})

test('the network forms anew after the bootstrap node is gone', async () => {
  await nodeAt(1).network.stop()
  const again = aNode(chain, 1, { handler: nodeAt(1).handler })
  nodes = [again, nodeAt(2), nodeAt(3)]
  await again.network.start()
  await waitFor('three of four are connected', () => isFullMesh(nodes))
  const infos = again.network.peers()
  assert.deepEqual(new Set(infos.map(({ validator }) => validator)), new Set([2, 3]))
  assert.ok(infos.every(({ addresses }) => addresses.length > 0))
  await waitFor('it knows how far they are', () =>
    again.network.peers().every(({ latencyMs }) => latencyMs !== undefined),
  )
})

test('a peer that tells its status by asking is not asked for it', async (t) => {
  const chain = aChain()
  const quiet = aNode(chain, 0, { settings: { statusIntervalMs: 60_000 } })
  await quiet.network.start()
  const talker = aNode(chain, 1, {
    bootstrap: quiet.network.addresses(),
    settings: { statusIntervalMs: 10_000 },
  })
  await talker.network.start()
  defer(t, () => stopAll([quiet, talker]))
  const hasLatency = ({ network }: TestNode) => network.peers()[0]?.latencyMs !== undefined
  await waitFor('each has asked once', () => hasLatency(quiet) && hasLatency(talker))
  const asked = () => quiet.network.counters().requests_out_status
  const before = asked()
  const now = performance.now.bind(performance)
  let skippedMs = 0
  t.mock.method(performance, 'now', () => now() + skippedMs)
  const heightOf = (peer: TestNode, at: TestNode) => at.handler.statuses.get(peer.network.peerId)?.finalHeight
  for (let final = 1; final <= 10; final++) {
    talker.handler.final = final
    quiet.handler.final = final
    skippedMs += 20_000
    // A reply that arrived after the next skip would postpone the next request by 15 real seconds.
    await waitFor(
      'the status and its reply arrive',
      () => heightOf(talker, quiet) === final && heightOf(quiet, talker) === final,
    )
  }
  assert.equal(asked(), before)
})

test('a node that stops first sends the frames that wait for the next one, although its peer is sending', async (t) => {
  const pair = await startedNodes(chain, 2)
  defer(t, () => stopAll(pair))
  const [leaving, staying] = pair
  const certificate = (view: number) =>
    ({ kind: 'certificate', certificate: chain.certificate({ kind: 'nullify', height: 1, view }) }) as const
  for (const [view, { network }] of pair.entries())
    await waitFor('the direct stream is open', () => {
      network.publish(certificate(view))
      return network.counters().direct_out > 0
    })
  await waitFor('the first frames are there', () => pair.every((node) => received(node, 'certificate') === 1))
  // These timers fire without I/O between them. A socket that is closed with unread data resets its connection, and a
  // peer whose next write fails never reads what it has received.
  const inOneTurn = (...steps: (() => unknown)[]) => Promise.all(steps.map((step) => pause(0).then(step)))
  const [before, last, after] = [2, 3, 4].map(certificate)
  await inOneTurn(
    () => staying.network.publish(before),
    () => {
      leaving.network.publish(last, 60_000)
      return leaving.network.stop()
    },
    () => staying.network.publish(after),
  )
  await waitFor('the last frame is there', () => received(staying, 'certificate') === 2)
})
