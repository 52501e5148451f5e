// Nodes that are killed under load: one, then two. disk/crashes.test.ts kills all of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertOneSequence, heightOf, isSettled } from '../support/chains.ts'
import { isLong } from '../support/extent.ts'
import { lightLoad, startLoad } from '../support/load.ts'
import { TestNetwork } from '../support/processes.ts'
import { SignatureLedger } from '../support/signature-ledger.ts'
import { waitFor } from '../support/wait.ts'
import { WireListener } from '../support/wire-listener.ts'

test('one validator of four killed: the rest go on; it comes back, catches up and votes. Two killed: no block until one is back', async (t) => {
  const network = await TestNetwork.running(t)
  const ledger = new SignatureLedger()
  const listener = await WireListener.join(t, network, ledger)
  const load = startLoad(() => network.running, lightLoad)
  const reaches = (index: number, height: number) => async () =>
    (await heightOf(network.node(index))) >= height
  await waitFor('blocks are made', reaches(0, 3))

  // Even and odd nodes differ in their settings. The next kill makes each returning node's votes necessary.
  for (const victim of isLong ? [0, 1, 2, 3] : [0, 1]) {
    const other = (victim + 1) % network.nodes.length
    await network.node(victim).kill()
    const killedAt = await heightOf(network.node(other))
    await waitFor(`the rest go on without node ${victim}`, reaches(other, killedAt + 5))

    await network.start([victim])
    const backAt = await heightOf(network.node(other))
    await waitFor(`node ${victim} catches up`, reaches(victim, backAt))
  }

  await Promise.all([network.node(2).kill(), network.node(3).kill()])
  const ofKilled = new SignatureLedger()
  for (const index of [2, 3]) ofKilled.addRecordOf(network.node(index).home, index)
  const before = load.accepted.size
  await waitFor(
    'two seconds of messages are accepted',
    () => load.accepted.size > before + 2 * lightLoad.perSecond,
  )
  const stuckAt = await Promise.all([heightOf(network.node(0)), heightOf(network.node(1))])
  // A block for which one of the killed had voted may become final at any later time, but no other.
  const from = Math.max(...stuckAt)
  assert.ok(
    [2, 3].some((validator) => ofKilled.hasSigned({ validator, kind: 'finalize', from })),
    `block ${from} was made without a quorum`,
  )

  await network.node(3).start()
  await waitFor('three go on', reaches(0, Math.max(...stuckAt) + 3))
  await network.start([2])
  await load.stop()
  await waitFor('all have all', () => isSettled(network.nodes, 1))
  await assertOneSequence(network.nodes, load.accepted)
  for (const [index, { home }] of network.nodes.entries()) ledger.addRecordOf(home, index)
  assert.deepEqual(ledger.conflicts, [])
  listener.assertHeard()
  t.diagnostic(`${load.accepted.size} messages accepted, none lost; ${ledger.size} statements, no conflict`)
})
