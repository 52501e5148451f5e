// O6 with real processes: messages that were acknowledged, but not yet published, survive a kill.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Client } from '../../src/client/index.ts'
import { assertOneSequence, isSettled, sequenceOf } from '../support/chains.ts'
import { commandFile } from '../support/command.ts'
import { TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { runProgram } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

/** One validator of two cannot make a block, so no vote publishes what it accepts. */
async function killAndResume(t: TestContext, firstProgram: string): Promise<void> {
  const network = await TestNetwork.make(t, { powers: [1, 1] })
  const node = network.node(0)
  const ids: string[] = []
  for (const program of [firstProgram, commandFile]) {
    node.program = program
    await node.start('--batch-max-delay-ms', '10000')
    // During a halt, a node of the last release cannot confirm that it would recognize a repeat.
    const client = new Client({ nodes: [node.url], repeatsAreRetries: true })
    for (let count = 0; count < 20; count++)
      ids.push(...(await client.send([{ data: Buffer.from(`message ${ids.length}`) }])).map(({ id }) => id))
    await node.kill()
    const { code, err } = await runProgram(t, process.execPath, [commandFile, 'check', '--home', node.home])
    assert.equal(code, 0, err)
  }
  await network.start()
  await waitFor('all are final', () => isSettled(network.nodes, 1))
  assert.deepEqual(sequenceOf(await assertOneSequence(network.nodes, ids)), ids)
}

test('a node that is killed twice sequences its logged messages once, and in order', (t) =>
  killAndResume(t, commandFile))

testWithLastRelease('so it does with the unpublished batches of the last release', (t, release) =>
  killAndResume(t, join(release, 'src', 'cli', 'main.ts')),
)
