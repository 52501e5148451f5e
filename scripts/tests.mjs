// The test runner of `npm test`, `npm run unit` and `npm run test:full`. Fast stages run first, the first failure ends
// the run, and the last line counts all tests.
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { currentNode, root, toolPath } from './paths.mjs'
import { inGroups } from './test-groups.mjs'
import { filesOf, fullSuites, quickSuites } from './test-suites.mjs'

const concurrency = 2
const slowestShown = 5
const reporter = pathToFileURL(join(root, 'scripts', 'reporter.mjs')).href
const testProcess = pathToFileURL(join(root, 'scripts', 'test-process.mjs')).href
/** Compiled sources, which all processes of the tests share: without them each takes three times as long to start. */
const compiled = join(root, 'node_modules', '.cache', 'compiled')
const biome = toolPath('@biomejs', 'biome', 'bin', 'biome')
const tsc = toolPath('typescript', 'bin', 'tsc')

const checks = [
  { name: 'format', args: [biome, 'format'] },
  { name: 'lint', args: [biome, 'lint', '--error-on-warnings'] },
  { name: 'types', args: [tsc, '--noEmit', '-p', 'tsconfig.json'] },
  { name: 'page types', args: [tsc, '--noEmit', '-p', 'src/explorer/tsconfig.json'] },
  { name: 'build', args: [join(root, 'scripts', 'build.mjs')] },
]
const builds = checks.filter(({ name }) => name === 'build')
const extents = {
  quick: { stages: checks, suites: quickSuites },
  unit: { stages: [], suites: quickSuites.slice(0, 2) },
  full: { stages: builds, suites: fullSuites },
  long: { stages: builds, suites: fullSuites },
}

/** Runs the stages of `npm test` ('quick'), of `npm run unit` or the remaining ones ('full', 'long'). Returns the exit code. */
export async function runTests(extent) {
  const total = { passed: 0, failed: 0, skipped: [] }
  const { stages, suites } = extents[extent]
  let isSound = await runChecks(stages)
  for (const suite of suites) {
    if (!isSound) break
    isSound = await runSuite(suite, extent, total)
  }
  if (isSound && total.passed === 0) {
    console.log('No test passed: there is nothing to go by.')
    isSound = false
  }
  // A failed check counts as one more failed test, so that the last line never hides it.
  if (!isSound && total.failed === 0) total.failed = 1
  for (const { name, reason } of total.skipped) console.log(`skipped: ${name}: ${reason}`)
  console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped.length} skipped`)
  return isSound ? 0 : 1
}

async function runChecks(stages) {
  for (const { name, args } of stages) {
    const startedAt = performance.now()
    const { code, output } = await run(args, { isQuiet: true })
    report(name, code === 0 ? 'ok' : 'FAILED', startedAt)
    if (code === 0) continue
    process.stdout.write(output)
    return false
  }
  return true
}

async function runSuite({ name, paths, isGrouped, timeoutMs }, extent, total) {
  const found = filesOf({ paths })
  if (found.length === 0) return true
  const startedAt = performance.now()
  const scratch = mkdtempSync(join(tmpdir(), 'diseq-test-'))
  const files = isGrouped ? inGroups(found, scratch) : found
  const summaryPath = join(scratch, 'summary.json')
  const args = ['--test', `--import=${testProcess}`]
  args.push(`--test-concurrency=${concurrency}`, `--test-timeout=${timeoutMs}`)
  args.push(`--test-reporter=${reporter}`, '--test-reporter-destination=stdout', ...files)
  const env = { TEST_SUITE: name, TEST_FILES: files.length, TEST_SUMMARY_FILE: summaryPath }
  const { code } = await run(args, { env: { ...env, TEST_EXTENT: extent, NODE_COMPILE_CACHE: compiled } })
  const summary = existsSync(summaryPath)
    ? JSON.parse(readFileSync(summaryPath, 'utf8'))
    : { passed: 0, failed: 1, failures: [], skipped: [], seconds: {} }
  rmSync(scratch, { recursive: true })
  if (code !== 0 && summary.failed === 0) summary.failed = 1

  total.passed += summary.passed
  total.failed += summary.failed
  total.skipped.push(...summary.skipped)
  const counts = `${summary.passed} passed, ${summary.failed} failed, ${summary.skipped.length} skipped`
  report(name, counts, startedAt)
  const slowest = Object.entries(summary.seconds).sort((a, b) => b[1] - a[1])
  const shown = slowest.slice(0, slowestShown).map(([file, seconds]) => `${file} ${Math.round(seconds)} s`)
  console.log(`  slowest: ${shown.join(', ')}`)
  // Their errors may be many screens further up.
  for (const title of summary.failures) console.log(`  failed: ${title}`)
  return summary.failed === 0
}

/** Runs Node with these arguments in the checkout, without input. */
function run(args, { isQuiet = false, env = {} }) {
  return new Promise((resolve) => {
    const stdio = ['ignore', isQuiet ? 'pipe' : 'inherit', isQuiet ? 'pipe' : 'inherit']
    // Variables of the outer shell must not configure a test's node.
    const outer = Object.entries(process.env).filter(
      ([key]) => !key.startsWith('DISEQ_') && key !== 'NODE_TEST_CONTEXT',
    )
    const child = spawn(currentNode(), args, {
      cwd: root,
      stdio,
      env: { ...Object.fromEntries(outer), ...env },
    })
    let output = ''
    child.stdout?.on('data', (chunk) => {
      output += chunk
    })
    child.stderr?.on('data', (chunk) => {
      output += chunk
    })
    child.on('error', (error) => resolve({ code: 1, output: `${error.message}\n` }))
    child.on('close', (code) => resolve({ code: code ?? 1, output }))
  })
}

function report(name, outcome, startedAt) {
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(`${name.padEnd(11)} ${outcome} (${seconds} s)`)
}
