import assert from 'node:assert/strict'
import { test } from 'node:test'
import { prepare } from '../../../../../src/node/replica/pool/prepared.ts'
import { messageOfEvidence } from '../../../../../src/core/sequencing/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'

test('a request cannot make the node check the signatures of more than four reserved messages', async (t) => {
  const chain = await ChainBuilder.create()
  const verifySigned = t.mock.fn(() => true)
  const options = {
    genesis: chain.genesis,
    head: { state: chain.state },
    clock: { nowMs: () => 0 },
    verifySigned,
  }
  const copies = (count) => Array(count).fill(messageOfEvidence(chain.evidence(2)))
  assert.equal(prepare(copies(4), options).length, 4)
  const checks = verifySigned.mock.callCount()
  const { code, index } = prepare(copies(500), options)
  assert.deepEqual([code, index], ['reserved-namespace-invalid', 4])
  assert.equal(verifySigned.mock.callCount(), 2 * checks)
})
