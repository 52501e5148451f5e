// X1: a node that met two final blocks of one height follows nothing more before its operator has chosen.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { aFollower as followerOf } from '../../../support/follower.ts'

const aFollower = (chain: ChainBuilder, forks = []) =>
  followerOf(chain, { forks: { known: forks, save: async () => {} } })

test('a node with an open fork takes no block from its peers, and one whose operator chose does', async () => {
  const chain = await ChainBuilder.create({ faultModel: 'synchronous' })
  for (const text of ['one', 'two', 'three']) await chain.addBlock({ messages: [aMessage(text)] })
  const { finalization } = await chain.readFinal(2)
  const other = { ...finalization, blockId: 'ee'.repeat(32) }
  const fork = { height: 2, finalizations: [finalization, other] }

  const settled = await aFollower(chain, [{ ...fork, followed: finalization.blockId }])
  const open = await aFollower(chain, [fork])
  while (settled.replica.head.state.height < 3 && settled.failures.length === 0)
    await new Promise((resolve) => setTimeout(resolve, 10))
  assert.equal(open.replica.head.state.height, 0)
  assert.equal(open.replica.synchrony?.fork, fork)
  const left = await aFollower(chain, [{ ...fork, followed: other.blockId }])
  while (left.replica.head.state.height < 1 && left.failures.length === 0)
    await new Promise((resolve) => setTimeout(resolve, 10))
  await Promise.all([settled, open, left].map(({ replica }) => replica.stop()))
  assert.equal(left.replica.head.state.height, 1, 'not the block that the operator left')
  assert.deepEqual([settled.failures, open.failures, left.failures], [[], [], []])
})
