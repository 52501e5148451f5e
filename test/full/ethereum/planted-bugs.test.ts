// The tests of the lists of attesters fail without the rules that they are about.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { attestingBugs } from '../../support/ethereum/planted-bugs.ts'
import { childEnvironment } from '../../support/node-process.ts'

const planter = new URL('../../support/ethereum/planted-bugs.ts', import.meta.url).href
const tests = fileURLToPath(new URL('../../unit/replica/attesting/lists.test.ts', import.meta.url))

for (const [name, { foundBy }] of Object.entries(attestingBugs))
  test(`finds the planted bug ${name}`, () => {
    const { stdout, stderr } = spawnSync(
      process.execPath,
      ['--import', planter, '--test-reporter=tap', `--test-name-pattern=^${foundBy}`, tests],
      // Without the runner's variable the process reports by itself.
      { encoding: 'utf8', env: { ...childEnvironment, NODE_TEST_CONTEXT: undefined, DISEQ_BUG: name } },
    )
    assert.match(stdout, new RegExp(`^not ok 1 - ${foundBy}.*code: 'ERR_ASSERTION'`, 'ms'), stdout + stderr)
  })
