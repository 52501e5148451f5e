// The last release judges this one: its own tests of the public client APIs, its examples and its guides' programs run
// against today's packages, in both languages. Today's tests change with the code, so they cannot show a broken promise.
// To run a part: node --test --test-name-pattern=conformance test/compat/last-release.test.ts
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { toolPath } from '../../scripts/paths.mjs'
import { isCommitMissing, lastRelease } from '../support/programs/earlier-release.ts'
import { clientPython, lacksPythonClient } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { lastReleaseWithTodaysPackages } from './last-release/checkout.ts'
import { corrections } from './last-release/corrections.ts'

/** Patterns of the release's test files, without `test/` and `.test.ts`. Those of `replicate` are left out, because nearly
 *  all submit keys at version 0, which is refused now. test/full/earlier-replicas.test.ts follows that upgrade. */
const patterns = [
  'unit/{client,connect,light}/*',
  'unit/{ethereum/calls,sealed/reader}',
  'unit/proofs/{forest,forged,honest,one-file,set-vectors,sets,spans,state-height,vectors}',
  'full/cpu/{audit,client-connections,client-waiting,conformance,consumer-transport,python-*,readers,selection-python}',
  'full/cpu/private-data',
  'full/{consumer,examples,interop,manual,position-file,process/temporary-network,python-package}',
]
/** Titles of tests in those files that are about operators or the project's own tools, not about programs. */
const leftOut = [
  'four operators begin a network',
  'a closed network admits',
  'an installed command names its version',
  'two customers share a network',
  'passes its unit tests, ruff and mypy',
  'becomes a wheel',
  // These submit keys at version 0.
  'keeps the ledger of the guide',
  'shares a private namespace',
]
const notRun = [...leftOut, ...corrections.filter(({ isEndless }) => isEndless).map(({ title }) => title)]

const reporter = fileURLToPath(new URL('../../scripts/test-reporter.mjs', import.meta.url))
const skip = (isCommitMissing(lastRelease) && 'the history lacks the last release') || lacksPythonClient()
const cwd = skip ? '' : lastReleaseWithTodaysPackages({ after })
// With NODE_TEST_CONTEXT, a test file would report in the runner's binary format.
const env = { ...childEnvironment, PYTHON: clientPython(), NODE_TEST_CONTEXT: undefined }

/** Exactly the corrected tests must fail. */
function assertOnlyCorrected(file: string, failures: readonly string[], output: string): void {
  const titles = corrections.filter((each) => each.file === file && !each.isEndless).map(({ title }) => title)
  const unexpected = failures.filter((failure) => !titles.some((title) => failure.startsWith(title)))
  assert.equal(unexpected.length, 0, `these differ from the release:\n${unexpected.join('\n')}\n${output}`)
  const outdated = titles.filter((title) => !failures.some((failure) => failure.startsWith(title)))
  assert.deepEqual(outdated, [], 'these pass, although they are listed as corrections')
}

async function runFile(t: TestContext, file: string): Promise<void> {
  const summary = join(tempDir(t), 'summary.json')
  const flags = [`--test-reporter=${reporter}`, ...notRun.map((title) => `--test-skip-pattern=${title}`)]
  const options = { cwd, env: { ...env, TEST_SUMMARY_FILE: summary } }
  const { code, out, err } = await runProgram(t, process.execPath, [...flags, file], options)
  assert.ok(existsSync(summary), out + err)
  const { passed, failures, skipped } = JSON.parse(readFileSync(summary, 'utf8'))
  assertOnlyCorrected(file, failures, out + err)
  assert.ok(failures.length > 0 || (code === 0 && passed > 0), out + err)
  t.diagnostic(`${passed} passed, ${failures.length} corrected`)
  for (const title of skipped) await t.test(title, { skip: title.split(': ').at(-1) })
}

describe("the last release, with today's packages", { skip }, () => {
  it('passes the unit tests of its Python package', async (t) => {
    rmSync(join(cwd, 'python/tests/test_replica.py'))
    const args = ['-B', '-m', 'unittest', 'discover', 'tests']
    const { code, err } = await runProgram(t, env.PYTHON, args, { cwd: join(cwd, 'python'), env })
    const failures = Array.from(err.matchAll(/^(?:FAIL|ERROR): (.*)$/gm), ([, title]) => title)
    assertOnlyCorrected('python/tests', failures, err)
    assert.ok(failures.length > 0 || code === 0, err)
    t.diagnostic(/^Ran [1-9]\d* tests/m.exec(err)?.[0] ?? assert.fail(err))
  })

  it('passes the type check of its examples', async (t) => {
    const flags =
      '--ignoreConfig --noEmit --strict --module nodenext --types node --allowImportingTsExtensions'
    const args = [toolPath('typescript', 'bin', 'tsc'), ...flags.split(' ')]
    const files = globSync('examples/**/*.ts', { cwd })
    const { code, out } = await runProgram(t, process.execPath, [...args, ...files], { cwd })
    assert.equal(code, 0, out)
  })

  for (const pattern of patterns) {
    const files = globSync(`test/${pattern}.test.ts`, { cwd }).sort()
    assert.ok(files.length > 0, `the release has no test ${pattern}`)
    for (const file of files) it(`passes ${file}`, (t) => runFile(t, file))
  }
})
