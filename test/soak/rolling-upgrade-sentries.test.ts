// A rolling upgrade in the topology of docs/run/topologies.md: four sites, each with a validator behind a sentry.
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { homePaths } from '../../src/state/home/home-paths.ts'
import {
  assertOneSequence,
  hasFinalized,
  heightOf,
  isSettled,
  sighting,
  validatorsKnownTo,
} from '../support/chains.ts'
import { commandFile } from '../support/command.ts'
import { startLoad } from '../support/load.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { waitFor } from '../support/wait.ts'

function configure({ home }: NodeProcess, options: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(options))
    appendFileSync(homePaths(home).config, `${name}: ${JSON.stringify(value)}\n`)
}

testWithLastRelease(
  'sentries and their validators upgrade in turn under load, and lose nothing',
  async (t, release) => {
    const network = await TestNetwork.make(t, { bootstrap: () => [] })
    const validators = [...network.nodes]
    const sites: { validator: NodeProcess; sentry: NodeProcess }[] = []
    for (const validator of validators)
      sites.push({ validator, sentry: await network.addFollower(validator) })
    for (const { validator, sentry } of sites) {
      const others = sites.filter((site) => site.sentry !== sentry)
      configure(validator, { pex: 'off', persistentPeers: [sentry.p2pAddress] })
      configure(sentry, {
        privatePeerIds: [basename(validator.p2pAddress)],
        persistentPeers: others.map((site) => site.sentry.p2pAddress),
      })
    }
    for (const node of network.nodes) node.program = join(release, 'src', 'cli', 'main.ts')
    await Promise.all(network.nodes.map((node) => node.start()))
    await network.finalize('before the upgrade')
    const load = startLoad(() => network.running, { perSecond: 10 })

    for (const [index, { validator, sentry }] of sites.entries()) {
      const other = network.node((index + 1) % sites.length)
      for (const node of [sentry, validator]) {
        await node.stop()
        const height = await heightOf(other)
        await waitFor(
          `the chain moves without ${node.name}`,
          async () => (await heightOf(other)) >= height + 3,
        )
        node.program = commandFile
        await node.start()
      }
      const from = (await heightOf(other)) + 1
      await waitFor(`${validator.name} votes again`, sighting(validator, from, hasFinalized(index)))
    }

    await network.finalize('after the upgrade')
    await load.stop()
    await waitFor('every node has every block', () => isSettled(network.nodes, 1))
    const blocks = await assertOneSequence(network.nodes, load.accepted)
    assert.deepEqual(await Promise.all(validators.map(validatorsKnownTo)), [[], [], [], []])
    t.diagnostic(`${load.accepted.size} messages in ${blocks.length} blocks`)
  },
)
