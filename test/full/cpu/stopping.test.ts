// O6 in a whole node: it publishes what it has acknowledged before it stops. Whether a peer still reads that is a race with the
// closing connections, which handover repairs at the next start. The node runs in this process, so that mutants reach it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Network } from '../../../src/network/index.ts'
import { aLocalNetwork } from '../../support/local-network.ts'

test('a stopping validator hands its logged messages to its peers', async (t) => {
  const network = await aLocalNetwork(t, { validators: 1, flags: { batchMaxDelayMs: '10000' } })
  // After this batch, no other is due.
  await network.finalize('first', 0)
  const { publish } = Network.prototype
  const published: string[] = []
  t.mock.method(Network.prototype, 'publish', function (this: Network, frame, withinMs) {
    const isRunning = this.addresses().length > 0
    if (frame.kind === 'batch' && isRunning) published.push(...frame.batch.messageIds)
    publish.call(this, frame, withinMs)
  })
  const [sent] = await network.client.send([{ data: Buffer.from('logged') }])
  assert.deepEqual(published, [])
  await network.stop(0)
  assert.ok(published.includes(sent.id))
})
