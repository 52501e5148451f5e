import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { networkOf } from '../../../../src/check/check-chain.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { aFollower } from '../../../support/follower.ts'

test('block sync applies a block that a quorum finalized, and reports a peer whose block lacks a signature', async () => {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [aMessage('quorum')], signers: [0, 1, 2] })
  await chain.addBlock({ messages: [aMessage('no quorum')], signers: [0, 1] })
  const { replica, reports, failures } = await aFollower(chain, {
    verifier: networkOf(chain.genesis).verifier,
  })
  while (replica.head.state.height < 2 && reports.length + failures.length === 0) await turn()
  await replica.stop()
  assert.deepEqual([replica.head.state.height, reports.length, failures], [1, 1, []])
})
