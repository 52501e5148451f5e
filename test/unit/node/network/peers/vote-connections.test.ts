// Two real networks, of which one dials the other through a relay that can hold or cut each connection.
import assert from 'node:assert/strict'
import { describe, mock, type TestContext, test } from 'node:test'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { VoteConnections } from '../../../../../src/node/network/peers/vote-connections.ts'
import { aNode, type TestNode } from '../../../../e2e/network-nodes.ts'
import { aRelay, type Relayed } from '../../../../support/relay.ts'
import { defer } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'
import { aChain, seedOf } from '../signed-frames.ts'

const chain = aChain({ count: 2 })
const countOf = ({ network }: TestNode, name: string) => network.counters()[name] ?? 0
const received = ({ handler }: TestNode, kind: string) =>
  handler.frames.filter(({ frame }) => frame.kind === kind).length

async function start(t: TestContext, index: number, options: Parameters<typeof aNode>[2]) {
  const node = aNode(chain, index, { identitySeed: seedOf(index, 2), hasPex: false, ...options })
  await node.network.start()
  defer(t, () => node.network.stop())
  return node
}

/** Node 0 listens. The dialler does not, as behind NAT. */
async function aPair(t: TestContext, diallerIndex = 1) {
  const listener = await start(t, 0, {})
  const { address, connections } = await aRelay(t, listener.network.addresses()[0] ?? '')
  const dialler = await start(t, diallerIndex, { listen: [], bootstrap: [address] })
  const untilOpened = (count: number) =>
    waitFor(`both have opened ${count} vote connections`, () =>
      [listener, dialler].every((node) => countOf(node, 'vote_connections_opened') === count),
    )
  return { listener, dialler, connections, untilOpened }
}

/** Publishes a new vote until it arrives, because a connection that is cut loses some. */
async function untilHeard(from: TestNode, to: TestNode, checkMeanwhile = () => {}): Promise<void> {
  const final = from.handler.final + 1
  for (const { handler } of [from, to]) handler.final = final
  const validator = chain.genesis.validators.findIndex(({ peerId }) => peerId === from.network.peerId)
  const vote = chain.vote({ kind: 'nullify', height: final + 1, view: 0 }, validator)
  const before = received(to, 'vote')
  await waitFor('a vote arrives', () => {
    checkMeanwhile()
    from.network.publish({ kind: 'vote', vote })
    return received(to, 'vote') > before
  })
}

/** Resolves once a node has sent or answered three more status requests, which takes more than two health checks. */
async function untilPolled(node: TestNode): Promise<void> {
  const polls = () => countOf(node, 'requests_out_status') + countOf(node, 'requests_in_status')
  const before = polls()
  await waitFor('three more status requests', () => polls() >= before + 3)
}

describe('vote connections', { concurrency: true }, () => {
  test('a vote passes 2 MiB of batches and a reply that are stuck, in both directions', async (t) => {
    const { listener, dialler, connections, untilOpened } = await aPair(t)
    await untilOpened(1)
    await untilPolled(listener)
    const [first, second] = connections as [Relayed, Relayed]
    for (const [from, to, way, author] of [
      [dialler, listener, 'there', 1],
      [listener, dialler, 'back', 0],
    ] as const) {
      const before = second[way].bytes
      first[way].hold()
      for (let at = 0; at < 8; at++)
        from.network.publish({ kind: 'batch', batch: chain.batch({ author, sizeBytes: 256_000 + at }) })
      let outcome = 'stuck'
      const asked = to.network.ask(from.network.peerId, 'sets', 0).then(() => 'answered', String)
      void asked.then((settled) => {
        outcome = settled
      })
      await untilHeard(from, to, () => assert.equal(outcome, 'stuck'))
      assert.equal(received(to, 'batch'), 0)
      assert.ok(second[way].bytes - before < 20_000, 'no batch takes the vote connection')
      first[way].release()
      assert.equal(await asked, 'answered')
      await waitFor('the batches arrive', () => received(to, 'batch') === 8)
    }
    assert.equal(connections.length, 2)
    assert.deepEqual(
      listener.network.peers().map(({ addresses }) => addresses.length),
      [1],
    )
  })

  test('votes survive the loss of either connection, and both are dialled again', async (t) => {
    const { listener, dialler, connections, untilOpened } = await aPair(t)
    const areOpen = () => connections.map(({ isOpen }) => isOpen())
    await untilOpened(1)
    connections[1]?.cut()
    await untilHeard(dialler, listener)
    await untilHeard(listener, dialler)
    await untilOpened(2)
    assert.deepEqual(areOpen(), [true, false, true])
    connections[0]?.cut()
    await untilOpened(3)
    assert.deepEqual(areOpen(), [false, false, false, true, true])
    await untilHeard(dialler, listener)
    await untilHeard(listener, dialler)
    assert.equal(countOf(dialler, 'connections_renewed') + countOf(listener, 'connections_renewed'), 0)
  })

  test('a vote connection that stops passing bytes is replaced', async (t) => {
    const { listener, dialler, connections, untilOpened } = await aPair(t)
    await untilOpened(1)
    for (const way of ['there', 'back'] as const) connections[1]?.[way].hold()
    await untilOpened(2)
    await untilHeard(dialler, listener)
    assert.equal(connections[0]?.isOpen(), true)
  })

  test('a follower has one connection', async (t) => {
    const { listener, connections } = await aPair(t, 7)
    await waitFor('it is greeted', () => listener.network.chainPeers().length === 1)
    await untilPolled(listener)
    assert.equal(connections.length, 1)
  })
})

describe('which side dials a vote connection', () => {
  const [low = '', high = ''] = chain.genesis.validators.map(({ peerId }) => peerId).sort()
  /** The seconds, of 200, in which a node dials a peer that refuses. */
  async function dialSeconds(self: string, peer: string, directions: readonly string[]): Promise<number[]> {
    const seconds: number[] = []
    let second = 0
    const voteConnections = new VoteConnections({
      self,
      node: {
        getConnections: () => directions.map((direction) => ({ direction, status: 'open' })),
        dial: () => Promise.reject(new Error(`refusal ${seconds.push(second)}`)),
      },
      isValidator: () => true,
      counters: new Counters(),
      log: { debug: () => {} },
      now: () => 1_000 * second,
    })
    for (; second < 200; second++) {
      voteConnections.maintain(peer)
      await Promise.resolve()
    }
    return seconds
  }
  const withBackoff = [0, 1, 3, 7, 15, 31, 63, 123, 183]

  test('the side that dialled the first connection dials again, with backoff', async () => {
    assert.deepEqual(await dialSeconds(high, low, ['outbound']), withBackoff)
    assert.deepEqual(await dialSeconds(low, high, ['inbound']), [])
  })

  test('if both sides dialled, only one dials again', async () => {
    assert.deepEqual(await dialSeconds(low, high, ['inbound', 'outbound']), withBackoff)
    assert.deepEqual(await dialSeconds(high, low, ['inbound', 'outbound']), [])
  })
})

test('a vote connection is refused or closed if it is the oldest', async () => {
  const [self, peer] = chain.genesis.validators.map(({ peerId }) => peerId)
  const aConnection = () => {
    const connection = {
      remotePeer: peer,
      status: 'open',
      abort: () => Object.assign(connection, { status: 'aborted' }),
    }
    return connection
  }
  const [alone, first, second] = [aConnection(), aConnection(), aConnection()]
  const node = Object.assign(new EventTarget(), {
    getConnections: () => [alone, first, second],
    handle: mock.fn(),
  })
  const options = { self, node, isValidator: () => true, onOpen: () => {}, counters: new Counters() }
  const voteConnections = new VoteConnections(options)
  await voteConnections.start()
  const declare = node.handle.mock.calls[0].arguments[1]
  for (const connection of [alone, second]) await declare({ close: () => {} }, connection)
  assert.deepEqual([alone.status, voteConnections.of(peer)], ['aborted', second])
  first.abort()
  node.dispatchEvent(new CustomEvent('connection:close', { detail: first }))
  assert.deepEqual([second.status, voteConnections.of(peer)], ['aborted', undefined])
})
