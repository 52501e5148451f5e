// Forks a synchronous chain: a validator runs in two networks that cannot reach each other, and both make blocks.
import { cpSync } from 'node:fs'
import { homePaths } from '../../src/state/home/home.ts'
import { heightOf } from './chains.ts'
import { type NodeProcess, TestNetwork } from './processes.ts'
import type { TestScope } from './scope.ts'
import { waitFor } from './wait.ts'

/** Returns the two honest validators, one from each side, as they are about to meet. */
export async function aForkedNetwork(scope: TestScope): Promise<[NodeProcess, NodeProcess]> {
  const network = await TestNetwork.make(scope, {
    powers: [1, 1, 1],
    faultModel: 'synchronous',
    deltaMs: 2_000,
    bootstrap: (index) => (index === 0 ? [1] : []),
  })
  // Validator 1 votes beside validator 0 in one network, and beside validator 2 in the other.
  const [one, byzantine, other] = [network.node(0), network.node(1), network.node(2)]
  const twin = await network.addFollower(one)
  cpSync(homePaths(byzantine.home).keys, homePaths(twin.home).keys, { recursive: true })
  const twinAddress = twin.p2pAddress.replace(/\/p2p\/.*/, `/p2p/${network.genesis.validators[1]?.peerId}`)
  await Promise.all([
    one.start(),
    byzantine.start(),
    other.start('--bootstrap', twinAddress),
    twin.start('--bootstrap', other.p2pAddress),
  ])
  const honest = [one, other]
  for (const [at, node] of honest.entries())
    await node.post('/v1/messages', { data: Buffer.from(`side ${at}`).toString('base64') })
  await waitFor('both sides make a block', async () =>
    (await Promise.all(honest.map(heightOf))).every((height) => height >= 1),
  )
  await Promise.all([byzantine.stop(), twin.stop()])
  await other.stop()
  await other.start('--bootstrap', one.p2pAddress)
  return [one, other]
}
