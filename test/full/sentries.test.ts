// Real nodes in a row: validator, sentry, sentry, validator. Every block needs all four.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertOneSequence, isSettled, statusOf, validatorsKnownTo } from '../support/chains.ts'
import { startLoad } from '../support/load.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

test('the chain resumes behind sentries after one was killed, with a backlog on both sides', async (t) => {
  const network = await TestNetwork.make(t, { powers: [1, 1], bootstrap: () => [], config: { pex: 'off' } })
  const validators = [network.node(0), network.node(1)]
  const near = await network.addFollower(network.node(0))
  const far = await network.addFollower(network.node(1))
  await Promise.all([
    ...[...validators, far].map((node) => node.start()),
    near.start('--persistent-peers', far.p2pAddress),
  ])
  await network.finalize('through both sentries')
  assert.deepEqual(await Promise.all(validators.map(validatorsKnownTo)), [[], []])

  const load = startLoad(() => validators, { perSecond: 40 })
  await near.kill()
  await waitFor('each validator has a backlog', async () =>
    (await Promise.all(validators.map(statusOf))).every(({ pool }) => pool.messageCount > 200),
  )
  await load.stop()
  await near.start('--persistent-peers', far.p2pAddress)
  await waitFor('the backlog is final everywhere', () => isSettled(network.nodes, 2))
  await assertOneSequence(network.nodes, load.accepted)
})
