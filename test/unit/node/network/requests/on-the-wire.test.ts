// Requests between two real libp2p nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { Counters } from '../../../../../src/node/network/counters.ts'
import { type Answer, Requests } from '../../../../../src/node/network/requests/requests.ts'
import { RequestSlots } from '../../../../../src/node/network/requests/slots.ts'
import type { Libp2pNode } from '../../../../../src/node/network/transport/libp2p.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aRelay } from '../../../../support/relay.ts'
import { aStartedNode } from '../two-nodes.ts'

const MiB = 1024 * 1024
const protocol = {
  name: 'test',
  requestMaxBytes: 4 * MiB,
  recordMaxBytes: 4 * MiB,
  timeoutMs: 30_000,
  inboundPerPeer: 1,
  inboundMax: 1,
}

function requestsOf(node: Libp2pNode): Requests {
  return new Requests({
    chainId: 'test',
    node,
    peerScores: { isBanned: () => false, allowRequest: () => true },
    slots: new RequestSlots(() => true),
    counters: new Counters(),
    log: { debug: () => {} },
  })
}

async function aServer(t: TestContext, answer: Answer) {
  const [here, there] = [await aStartedNode(t, 1), await aStartedNode(t, 2)]
  await requestsOf(there).serve(protocol, answer)
  const relay = await aRelay(t, String(there.getMultiaddrs()[0]))
  const connection = await here.dial(multiaddr(relay.address))
  const [link = assert.fail()] = relay.connections
  const ask = (request: Uint8Array, name = protocol.name) =>
    requestsOf(here).ask({ ...protocol, name }, there.peerId.toString() as PeerId, request)
  return { ask, link, connection, there }
}

const lengthsOf = async (records: AsyncIterable<Uint8Array>) =>
  (await Array.fromAsync(records)).map(({ length }) => length)

test('a request takes one round trip', async (t) => {
  let answered = 0
  const { ask, link, there, connection } = await aServer(t, (request) => {
    answered += 1
    return [request, request]
  })
  const accepted = Promise.withResolvers<Stream>()
  await there.handle('/marks', (stream) => accepted.resolve(stream))
  const [near, far] = await Promise.all([connection.newStream('/marks'), accepted.promise])
  /** Resolves when the other end has processed all that this end has sent. */
  const deliver = async (from: Stream, to: Stream) => {
    await nextTurn()
    await nextTurn()
    from.send(new Uint8Array(20))
    await once(to, 'message')
    await nextTurn()
  }
  // The first request of its kind, an empty one, and the largest probe.
  for (const [at, sizeBytes] of [100, 0, 64 * 1024].entries()) {
    link.back.hold()
    const replied = lengthsOf(ask(new Uint8Array(sizeBytes))).catch(String)
    await deliver(near, far)
    assert.equal(answered, at + 1, 'the request has arrived before anything came back')
    link.there.hold()
    link.back.release()
    await deliver(far, near)
    assert.deepEqual(await Promise.race([replied, nextTurn('unfinished')]), [sizeBytes, sizeBytes])
    link.there.release()
  }
})

test('a request larger than the window of a new stream arrives whole', async (t) => {
  const { ask } = await aServer(t, (request) => [request])
  const request = Buffer.alloc(4 * MiB, 'seventeen letters')
  const [reply = assert.fail()] = await Array.fromAsync(ask(request))
  assert.ok(request.equals(reply))
})

test('a request of a kind that the peer lacks fails, and leaves the connection usable', async (t) => {
  const { ask, connection } = await aServer(t, (request) => [request])
  for (const request of [new Uint8Array(0), Buffer.from('ls\n'), new Uint8Array(2 * MiB)])
    await assert.rejects(lengthsOf(ask(request, 'unknown')), { code: 'broken' })
  assert.deepEqual(
    connection.streams.filter((stream) => stream.protocol.includes('unknown')),
    [],
  )
  assert.deepEqual(await lengthsOf(ask(new Uint8Array(3))), [3])
})

test('a slow reader holds the sender back, and gets every record', async (t) => {
  const count = 16
  const record = new Uint8Array(MiB)
  const { ask, link, there, connection } = await aServer(t, () => Array.from({ length: count }, () => record))
  await there.handle('/idle', (stream) => stream.close())
  /** Resolves once a whole round trip has brought no more of the reply. */
  const untilStalled = async () => {
    for (let before = Number.NEGATIVE_INFINITY; link.back.bytes - before > 1_000;) {
      before = link.back.bytes
      await (await connection.newStream('/idle')).close()
    }
  }
  let read = 0
  for await (const _ of ask(new Uint8Array(0))) {
    read += 1
    await untilStalled()
    const unreadMiB = Math.floor(link.back.bytes / MiB) - read
    assert.ok(unreadMiB <= 8, `${unreadMiB} MiB are unread after ${read} records`)
  }
  assert.equal(read, count)
})
