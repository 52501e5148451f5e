// O6 in a whole node: what it has acknowledged must not wait for its next start. The nodes run in this process, so that
// mutants reach them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Client } from '../../../src/client/index.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { waitFor } from '../../support/wait.ts'

test('a stopping validator hands its logged messages to its peers', async (t) => {
  const network = await aLocalNetwork(t, { validators: 2, flags: { batchMaxDelayMs: '10000' } })
  const [own = '', other = ''] = network.addresses
  // After this batch, no other is due.
  await network.finalize('first', 0)
  const [sent] = await new Client({ nodes: [own] }).send([{ data: Buffer.from('logged') }])
  await network.stop(0)
  const isKnown = async () => (await fetch(`${other}/v1/messages/${sent.id}`)).ok
  await assert.doesNotReject(waitFor('the other validator has the message', isKnown, { timeoutMs: 30_000 }))
})
