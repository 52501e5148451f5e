// `diseq attest` at a node that lacks the block when the command starts.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { idOf } from '../support/chains.ts'
import { diseq } from '../support/operators.ts'
import { TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

test('every form of attest waits for a block that its node does not have yet', async (t) => {
  const network = await TestNetwork.running(t, { powers: [1], config: { attest: 'on' } })
  const { home, url } = network.node(0)
  const { genesis } = homePaths(home)
  // The commands' clock stands still, so their grace period outlasts any load.
  t.mock.method(performance, 'now', () => 0)
  const requests = t.mock.method(globalThis, 'fetch')
  const forms = [
    [idOf(Buffer.from('late'))],
    ['--record', '1'],
    ['--namespace', 'a'],
    ['--contract', '--genesis', genesis],
  ]
  const results = forms.map((args) => diseq(['attest', ...args, '--node', url]))
  let hasFailed = false
  void Promise.race(results).then(() => {
    hasFailed = true
  })
  await waitFor('the commands have asked repeatedly', () => hasFailed || requests.mock.callCount() > 12)
  await network.finalize('late')
  for (const { code, out, err } of await Promise.all(results)) {
    assert.equal(code, 0, err)
    assert.match(out, /^0x\w+\n$/)
  }
})
