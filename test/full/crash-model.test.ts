// A network under the crash fault model.
import { test } from 'node:test'
import { assertOneSequence, hasListed, heightOf, isSettled, sighting } from '../support/chains.ts'
import { lightLoad, startLoad } from '../support/load.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

test('three validators under the crash model go on with two', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1, 1, 1], faultModel: 'crash' })
  const load = startLoad(() => network.running, lightLoad)
  const first = network.node(0)
  await waitFor('blocks are made', async () => (await heightOf(first)) >= 3)
  await network.node(1).kill()
  const height = await heightOf(first)
  await waitFor('two go on', async () => (await heightOf(first)) >= height + 5)
  await network.start([1])
  // Its return makes up to two blocks without any message (protocol K3). They must not come while chains are compared.
  await waitFor('a block has its commitment', sighting(first, height + 5, hasListed(1)))
  const backAt = await heightOf(first)
  await waitFor('another block follows', async () => (await heightOf(first)) > backAt)
  await load.stop()
  await waitFor('all have all', () => isSettled(network.nodes, 1))
  await assertOneSequence(network.nodes, load.accepted)
})
