// Kills nodes under load and restarts them, repeatedly.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { assertOneSequence, heightOf, isSettled } from '../chains.ts'
import { startLoad } from '../load.ts'
import { TestNetwork } from '../processes.ts'
import type { Random } from '../random.ts'
import { SignatureLedger } from '../signature-ledger.ts'
import { waitFor } from '../wait.ts'
import { WireListener } from '../wire-listener.ts'

/** @throws if nodes disagree, an accepted message is lost or duplicated, or a validator signed twice. */
export async function crashAllInMidLoad(t: TestContext, { rounds }: { rounds: number }): Promise<void> {
  const network = await TestNetwork.running(t)
  const ledger = new SignatureLedger()
  const listener = await WireListener.join(t, network, ledger)
  const load = startLoad(() => network.running)
  let acceptedBefore = 0
  for (let round = 0; round < rounds; round++) {
    const height = Math.max(...(await Promise.all(network.nodes.map(heightOf))))
    await waitFor(`round ${round}: blocks are made and messages accepted`, async () => {
      const [first] = network.nodes
      return (
        first !== undefined &&
        load.accepted.size > acceptedBefore + 20 &&
        (await heightOf(first)) > height + 2
      )
    })
    // Each time at another point of a height: between votes, writes and answers.
    await Promise.all(network.nodes.map((node) => node.kill()))
    for (const [index, { home }] of network.nodes.entries()) ledger.addRecordOf(home, index)
    assert.deepEqual(ledger.conflicts, [])
    acceptedBefore = load.accepted.size
    await network.start()
    const agreed = Math.max(...(await Promise.all(network.nodes.map(heightOf))))
    await waitFor(`round ${round}: all go on`, async () => {
      const heights = await Promise.all(network.nodes.map(heightOf))
      return heights.every((reached) => reached > agreed)
    })
  }
  await load.stop()
  await waitFor('nothing is pending', () => isSettled(network.nodes, 1))
  const blocks = await assertOneSequence(network.nodes, load.accepted)
  for (const [index, { home }] of network.nodes.entries()) ledger.addRecordOf(home, index)
  assert.deepEqual(ledger.conflicts, [])
  listener.assertHeard()
  const heard = Object.entries(listener.counts).map(([kind, count]) => `${count} ${kind}`)
  t.diagnostic(`${rounds} crashes of all, ${load.accepted.size} messages accepted, ${blocks.length} blocks`)
  t.diagnostic(`the listener heard ${heard.join(', ')}; ${ledger.size} statements, no conflict`)
}

/** Kills random nodes at random times, over and over and sometimes all of them, and starts them again at once or later.
 *  @throws as above. */
export async function crashAtRandom(
  t: TestContext,
  { kills, random }: { kills: number; random: Random },
): Promise<void> {
  const network = await TestNetwork.running(t)
  const ledger = new SignatureLedger()
  const listener = await WireListener.join(t, network, ledger)
  const load = startLoad(() => network.running)
  const { nodes } = network
  for (let at = 0; at < kills; at++) {
    const victims = nodes.filter(({ isRunning }) => isRunning && random.chance(0.4))
    const target = load.accepted.size + random.below(30)
    if (network.running.length > 0) await waitFor('more is accepted', () => load.accepted.size >= target)
    await Promise.all(victims.map((node) => node.kill()))
    for (const node of victims) ledger.addRecordOf(node.home, nodes.indexOf(node))
    assert.deepEqual(ledger.conflicts, [])
    const returning = nodes.filter(
      ({ isRunning }) => !isRunning && (random.chance(0.7) || network.running.length === 0),
    )
    await Promise.all(returning.map((node) => node.start()))
  }
  await Promise.all(nodes.filter(({ isRunning }) => !isRunning).map((node) => node.start()))
  const height = Math.max(...(await Promise.all(nodes.map(heightOf))))
  await waitFor('all go on', async () => (await Promise.all(nodes.map(heightOf))).every((at) => at > height))
  await load.stop()
  await waitFor('nothing is pending', () => isSettled(nodes, 1))
  const blocks = await assertOneSequence(nodes, load.accepted)
  for (const [index, { home }] of nodes.entries()) ledger.addRecordOf(home, index)
  assert.deepEqual(ledger.conflicts, [])
  listener.assertHeard()
  t.diagnostic(
    `${kills} rounds, ${load.accepted.size} messages accepted, ${blocks.length} blocks, ${ledger.size} statements`,
  )
}
