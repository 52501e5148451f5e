// A packet costs an encryption, a system call and a wake-up at the other end, so the libraries must send no needless ones.
import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { transportOf } from '../../../../../src/node/network/transport/libp2p.ts'
import { waitFor } from '../../../../support/wait.ts'
import { withTwoNodes } from '../two-nodes.ts'

test('the length of a packet is never written by itself', async (t) => {
  const alone = t.mock.method(Socket.prototype, '_write')
  const together = t.mock.method(Socket.prototype, '_writev')
  await withTwoNodes(async ({ here, there }) => void (await here.services.ping.ping(there.peerId)))
  assert(together.mock.callCount() > 6)
  assert(alone.mock.calls.every(({ arguments: [data] }) => data.length !== 2))
})

test('small frames get no window update each', (t) =>
  withTwoNodes(async ({ here, there }) => {
    let receivedBytes = 0
    await there.handle('/read', (stream) =>
      stream.addEventListener('message', ({ data }) => {
        receivedBytes += data.byteLength
      }),
    )
    const stream = await here.dialProtocol(there.peerId, '/read')
    const replies = t.mock.method(transportOf(there.getConnections()[0]), 'send')
    const frames = 200
    for (let sent = 0; sent < frames; sent++) {
      stream.send(new Uint8Array(100))
      await turn()
    }
    await waitFor('all frames have arrived', () => receivedBytes === 100 * frames)
    // The few others are of identify, gossip and pings.
    assert(replies.mock.callCount() < frames / 4, `${replies.mock.callCount()} packets`)
  }))
