// Python's queue on real input and real processes, in the middle of an upgrade.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { TestNetwork } from '../support/processes.ts'
import { testWithLastRelease } from '../support/programs/earlier-release.ts'
import { clientPython, lacksPythonClient, pythonFolder } from '../support/python.ts'
import { childEnvironment, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const transactions = fileURLToPath(new URL('../data/ethereum-mainnet-transactions.hex', import.meta.url))

async function deliver(t: TestContext, release: string): Promise<void> {
  const network = await TestNetwork.make(t)
  const [earlier, current] = [network.node(0), network.node(1)]
  earlier.program = join(release, 'src', 'cli', 'main.ts')
  await network.start()
  const program = join(pythonFolder, 'tests/transactions.py')
  const args = ['-B', program, transactions, homePaths(current.home).genesis, earlier.url, current.url]
  const sender = spawn(t, clientPython() ?? '', args, {
    env: { ...childEnvironment, PYTHONPATH: pythonFolder },
  })
  for (const [at, node] of [earlier, current].entries()) {
    sender.process.stdin?.write('\n')
    const isSending = () => sender.out.split('kill').length > at + 1 || !sender.isRunning
    await waitFor('the sender is under way', isSending, { timeoutMs: 120_000 })
    await node.kill()
    await node.start()
  }
  assert.equal(await sender.ended, 0, sender.err)
}

testWithLastRelease(
  'Python delivers 1,582 real transactions once and in order, while a node of each release is killed',
  deliver,
  { skip: lacksPythonClient() },
)
