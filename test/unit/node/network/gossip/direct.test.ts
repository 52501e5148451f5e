import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DirectStreams } from '../../../../../src/node/network/gossip/direct.ts'
import { RecordParser } from '../../../../../src/node/network/transport/streams.ts'
import { aChain } from '../signed-frames.ts'

const [leader, other] = aChain().genesis.validators.map(({ peerId }) => peerId)

/** Streams to two peers. `packets` takes what has left since its last call: peer, and the first byte of each record. */
async function twoStreams(t: TestContext) {
  const sent: string[] = []
  const streamTo = (peer: string) =>
    Object.assign(new EventTarget(), {
      status: 'open',
      writeBufferLength: 0,
      // The peer never closes its end.
      close: async () => void sent.push('closed'),
      send: (bytes) => {
        const records = new RecordParser(10).feed(bytes.subarray())
        sent.push(`${peer === leader ? 'leader' : 'other'} ${records.map(([first]) => first)}`)
      },
    })
  const direct = new DirectStreams({
    node: { getConnections: (peer) => [{ status: 'open', newStream: async () => streamTo(String(peer)) }] },
    counters: { add: () => undefined },
    now: () => Date.now(),
  })
  for (const peer of [leader, other]) direct.ensure(peer)
  await nextTurn()
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const packets = async (afterMs = 0) => {
    await Promise.resolve()
    t.mock.timers.tick(afterMs)
    return sent.splice(0)
  }
  return { direct, packets }
}

test('a frame that may wait leaves with the next one, and at once for a peer that awaits it', async (t) => {
  const { direct, packets } = await twoStreams(t)
  direct.send(Uint8Array.of(1), 50, (peer) => peer === leader)
  assert.deepEqual(await packets(), ['leader 1'])
  direct.send(Uint8Array.of(2))
  assert.deepEqual(await packets(), ['leader 2', 'other 1,2'])
  assert.deepEqual(await packets(50), [])
})

test('no frame waits longer than it may, whatever waited before it or comes later', async (t) => {
  const { direct, packets } = await twoStreams(t)
  direct.send(Uint8Array.of(1), 50)
  direct.send(Uint8Array.of(2), 20)
  direct.send(Uint8Array.of(3), 50)
  assert.deepEqual(await packets(19), [])
  assert.deepEqual(await packets(1), ['leader 1,2,3', 'other 1,2,3'])
  direct.send(Uint8Array.of(4), 50, (peer) => peer === leader)
  assert.deepEqual(await packets(49), ['leader 4'])
  assert.deepEqual(await packets(1), ['other 4'])
})

test('frames that have not left yet count against the room of a stream', async (t) => {
  const { direct } = await twoStreams(t)
  const roomBytes = 8 * 1024 * 1024
  assert.deepEqual([direct.countWithRoom(roomBytes), direct.countWithRoom(roomBytes + 1)], [2, 0])
  direct.send(Uint8Array.of(1), 50)
  assert.deepEqual([direct.countWithRoom(roomBytes - 1), direct.countWithRoom(roomBytes)], [2, 0])
})

test('draining closes only the streams with waiting frames, and gives up on a frozen peer', async (t) => {
  // An abort signal's timer does not keep the process alive, as a real socket would.
  const socket = setInterval(() => undefined, 60_000)
  t.after(() => clearInterval(socket))
  const { direct, packets } = await twoStreams(t)
  direct.sendTo(other, Uint8Array.of(1), 50)
  await direct.drain()
  assert.deepEqual(await packets(), ['other 1', 'closed'])
})

test('a stream from a peer that is not accepted is reset unread', async () => {
  const events: string[] = []
  const stream = { abort: () => events.push('reset'), addEventListener: () => events.push('read') }
  const node = { handle: async (_protocol, onStream) => onStream(stream, { remotePeer: other }) }
  await new DirectStreams({ node, accepts: (peer) => peer === leader }).start()
  assert.deepEqual(events, ['reset'])
})
