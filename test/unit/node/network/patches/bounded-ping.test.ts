import assert from 'node:assert/strict'
import { test } from 'node:test'
import { waitFor } from '../../../../support/wait.ts'
import { withTwoNodes } from '../two-nodes.ts'

test('a ping stream is echoed up to a thousand pings, and reset beyond', () =>
  withTwoNodes(async ({ here, there }) => {
    const stream = await here.dialProtocol(there.peerId, '/ipfs/ping/1.0.0')
    let echoedBytes = 0
    stream.addEventListener('message', ({ data }) => {
      echoedBytes += data.byteLength
    })
    stream.send(new Uint8Array(32_000))
    await waitFor('the echo', () => echoedBytes === 32_000)
    stream.send(new Uint8Array(32))
    await waitFor('the reset', () => stream.status === 'reset')
    assert.equal(echoedBytes, 32_000)
    assert.ok((await here.services.ping.ping(there.peerId)) >= 0)
  }))
