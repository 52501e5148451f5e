// A program, or under a test runner a test, that starts its own network.
import { readFileSync } from 'node:fs'
import { trustGenesis } from 'diseq'
import { startNetwork } from 'diseq/testing'
import { observeBacklog } from './observed.js'

async function main() {
  const network = await startNetwork()
  try {
    // `network.trust` has the cryptography of `diseq`, which may not be the package under test.
    const trust = trustGenesis(readFileSync(network.genesisFile, 'utf8')).value
    await observeBacklog({ nodes: network.nodes, trust })
  } finally {
    await network.stop()
  }
}

if (typeof test === 'function') test('the backlog', main, 300_000)
else main()
