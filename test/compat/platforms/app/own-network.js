// A program, or under a test runner a test, that starts its own network.
import { startNetwork } from 'diseq/testing'
import { observeBacklog } from './observed.js'

async function main() {
  const network = await startNetwork()
  try {
    await observeBacklog(network)
  } finally {
    await network.stop()
  }
}

if (typeof test === 'function') test('the backlog', main, 300_000)
else main()
