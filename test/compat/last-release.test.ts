// The last release judges this one: its own tests of the public client APIs, its examples and its guides' programs run
// against today's packages, in both languages. Today's tests change with the code, so they cannot show a broken promise.
// To run a part: node --test --test-name-pattern=conformance test/compat/last-release.test.ts
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { toolPath } from '../../scripts/paths.mjs'
import { isCommitMissing, lastRelease } from '../support/programs/earlier-release.ts'
import { clientPython, lacksPythonClient } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { childEnvironment, runProgram } from '../support/spawn.ts'
import { lastReleaseWithTodaysPackages } from './last-release/checkout.ts'
import { corrections, pythonTests } from './last-release/corrections.ts'

/** Patterns of the release's test files, without `test/` and `.test.ts`. */
const patterns = [
  'unit/client/**/*',
  'unit/{ethereum/calls,sealed/reader}',
  'unit/proofs/{forest,forged,honest,one-file,set-vectors,sets,spans,state-height,vectors}',
  'full/cpu/{audit,client-connections,client-waiting,conformance,consumer-transport,python-*,readers,selection-python}',
  'full/cpu/private-data',
  'full/{consumer,examples,interop,manual,outbox,position-file,process/temporary-network,python-package}',
  // Follows the commands for a real chain in the guide to Ethereum.
  'compat/foundry',
]
/** Titles of tests in those files that are about operators or the project's own tools, not about programs. */
const leftOut = [
  'four operators begin a network',
  'a closed network admits',
  'an installed command names its version',
  'two customers share a network',
  'passes its unit tests, ruff and mypy',
  'becomes a wheel',
  // These expect no output, but the latest gevent and eventlet print warnings of their own.
  'test_gevent_may_patch_after_the_first_call',
  'test_under_eventlet',
]

const reporter = fileURLToPath(new URL('../../scripts/test-reporter.mjs', import.meta.url))
const skip = (isCommitMissing(lastRelease) && 'the history lacks the last release') || lacksPythonClient()
const edits = corrections.flatMap((each) => each.edits ?? [])
const cwd = skip ? '' : lastReleaseWithTodaysPackages({ after }, edits)
// With NODE_TEST_CONTEXT, a test file would report in the runner's binary format.
const env = { ...childEnvironment, PYTHON: clientPython(), NODE_TEST_CONTEXT: undefined }

const notRunIn = (file: string) => [
  ...leftOut,
  ...corrections.flatMap(({ skipped }) => skipped?.[file] ?? []),
]

/** Exactly the corrected tests must fail, and with the errors that name their steps.
 *  @param reports one for each failure, starting with its title. */
function assertOnlyCorrected(file: string, reports: readonly string[]): void {
  const expected = corrections.flatMap(({ failing, error = /^/ }) =>
    (failing?.[file] ?? []).map((title) => ({
      title,
      fits: (report: string) => report.startsWith(title) && error.test(report),
    })),
  )
  const differences = [
    ...reports.filter((report) => !expected.some(({ fits }) => fits(report))),
    ...expected
      .filter(({ fits }) => !reports.some(fits))
      .map(({ title }) => `${title} does not fail as listed`),
  ]
  assert.ok(differences.length === 0, `these differ from the release:\n\n${differences.join('\n\n')}`)
}

async function runFile(t: TestContext, file: string): Promise<void> {
  const summary = join(tempDir(t), 'summary.json')
  const skips = notRunIn(file).map((title) => `--test-skip-pattern=${RegExp.escape(title)}`)
  // A client keeps resending what a fake node never reports as final.
  const flags = [`--test-reporter=${reporter}`, '--test-force-exit', ...skips]
  const options = { cwd, env: { ...env, TEST_SUMMARY_FILE: summary } }
  const { code, out, err } = await runProgram(t, process.execPath, [...flags, file], options)
  assert.ok(existsSync(summary), out + err)
  const { passed, failures, skipped } = JSON.parse(readFileSync(summary, 'utf8'))
  assertOnlyCorrected(file, out.split(/^FAILED /m).slice(1))
  assert.ok(failures.length > 0 || (code === 0 && passed > 0), out + err)
  t.diagnostic(`${passed} passed, ${failures.length} corrected`)
  for (const title of skipped) await t.test(title, { skip: title.split(': ').at(-1) })
}

describe("the last release, with today's packages", { skip }, () => {
  it('differs only in what the changelog states', () => {
    const text = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8')
    const [, newest = ''] = text.replaceAll(/\n +/g, ' ').split(/^## /m)
    assert.deepEqual(
      corrections.map(({ changelog }) => changelog).filter((words) => !newest.includes(words)),
      [],
    )
  })

  it('passes the unit tests of its Python package', async (t) => {
    for (const path of globSync(join(cwd, pythonTests, 'test_*.py'))) {
      const hide = (text: string, title: string) => text.replace(`def ${title}`, `def skipped_${title}`)
      writeFileSync(path, notRunIn(pythonTests).reduce(hide, readFileSync(path, 'utf8')))
    }
    const python = (...args: string[]) => runProgram(t, env.PYTHON, args, { cwd: join(cwd, 'python'), env })
    // Otherwise each program that the tests start compiles the package within its deadline.
    await python('-m', 'compileall', '-q', 'diseq')
    const { code, err } = await python('-B', '-m', 'unittest', 'discover', 'tests')
    const failures = err.split(/^(?:FAIL|ERROR): /m).slice(1)
    assertOnlyCorrected(pythonTests, failures)
    assert.ok(failures.length > 0 || code === 0, err)
    t.diagnostic(/^Ran [1-9]\d* tests/m.exec(err)?.[0] ?? assert.fail(err))
  })

  it('passes the type check of its examples', async (t) => {
    const flags =
      '--ignoreConfig --noEmit --strict --module nodenext --types node --allowImportingTsExtensions'
    const args = [toolPath('typescript', 'bin', 'tsc'), ...flags.split(' ')]
    // The outbox's own test checks it, after it has installed the database's driver.
    const files = globSync('examples/**/*.ts', { cwd, exclude: ['examples/outbox/*'] })
    const { code, out } = await runProgram(t, process.execPath, [...args, ...files], { cwd })
    assert.equal(code, 0, out)
  })

  for (const pattern of patterns) {
    const files = globSync(`test/${pattern}.test.ts`, { cwd }).sort()
    assert.ok(files.length > 0, `the release has no test ${pattern}`)
    for (const file of files) it(`passes ${file}`, (t) => runFile(t, file))
  }
})
