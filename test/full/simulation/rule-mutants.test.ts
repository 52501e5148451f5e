// For each voting rule of spec/, random schedules report that rule when the code has a bug that breaks it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseSpec, readSpec } from '../../../src/simulation/checks/specification.ts'
import { mutants } from '../../mutants/index.ts'
import { patchedEnvironment } from '../../mutants/patch.ts'

/** Mutants by file and rule. */
const breaking = {
  voting: {
    'V1-once': ['restored-notarize-forgotten'],
    'V1-justified': ['missing-notarization-justification', 'missing-nullification-justification'],
    'V2-notarized': ['finalize-without-notarization'],
    'V2-not-after-nullify': ['finalize-after-nullify'],
    'V3-not-after-finalize': ['nullify-after-finalize'],
  },
  synchronous: {
    'V8s-N': ['notarizations-not-passed-on'],
    'V8s-strong': ['strong-ones-not-passed-on'],
    'V8s-U': ['nullifications-not-passed-on'],
    'V8s-proposal': ['proposals-not-passed-on'],
    V6s: ['view-left-after-one-delay'],
    'V1s-wait': ['silence-of-one-delay'],
    'V1s-lock': ['vote-without-lock'],
    'V1s-strong-lock': ['strong-does-not-outrank-plain'],
    'V1s-no-rival': ['vote-beside-a-rival'],
    V2s: ['finalize-after-one-delay', 'second-proposal-ignored', 'first-notarization-processed'],
    'V2s-current-view': ['finalize-in-views-left-behind'],
  },
}
const program = join(import.meta.dirname, '../../support/voting/broken-rule.ts')

/** The output of a program that runs on the sources with a mutant. */
function runWith(name: string, words: readonly string[]): string {
  const { patch } = mutants.find((each) => each.name === name) ?? assert.fail(`no mutant is called ${name}`)
  const env = { ...process.env, ...patchedEnvironment(patch) }
  const { stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', env })
  return stdout + stderr
}

for (const [file, rules] of Object.entries(breaking))
  for (const [rule, names] of Object.entries(rules))
    for (const name of names)
      test(`${name} breaks rule ${rule}`, (t) => {
        const found = runWith(name, [program, file, rule])
        assert.match(found, /^after \d+ schedules/)
        t.diagnostic(found.trim())
      })

test('every voting rule has a mutant', () => {
  const rules = parseSpec(readSpec('synchronous')).claims.filter(({ kind }) => kind === 'rule')
  assert.deepEqual(
    rules.map(({ name }) => name),
    Object.values(breaking).flatMap(Object.keys),
  )
})

test('diseq simulate reports a broken rule in both kinds of model', () => {
  const simulate = [
    join(import.meta.dirname, '../../../src/cli/main.ts'),
    'simulate',
    '--faults',
    'none',
    '--no-shrink',
  ]
  assert.match(runWith('finalize-without-notarization', simulate), /breaks rule V2-notarized/)
  assert.match(
    runWith('notarizations-not-passed-on', [...simulate, '--fault-model', 'synchronous']),
    /breaks rule V8s-N/,
  )
})
