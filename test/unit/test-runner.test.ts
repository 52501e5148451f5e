// The test runner must never report a failure, a crash or an empty file as green.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { areaInputs, areaOf, planAreas } from '../../scripts/test-areas.mjs'
import { filesMatching, withTestImports } from '../../scripts/test-inputs.mjs'
import { mutantInputs, planMutants } from '../../scripts/test-mutants.mjs'
import { filesOf, isInSoak, shardOf } from '../../scripts/tests.mjs'
import { areas } from '../full/areas.mjs'
import { mutants } from '../mutants/index.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const jobs = new URL('../../scripts/test-jobs.mjs', import.meta.url).href

/** Runs test files with these names and bodies. */
async function runFiles(t: TestContext, bodies: Record<string, string>, timeoutMs = 120_000) {
  const folder = tempDir(t)
  const cpu = Object.entries(bodies).map(([name, body]) => {
    const file = join(folder, `${name}.mjs`)
    writeFileSync(file, `import { describe, test } from 'node:test'\n${body}`)
    return { name, file }
  })
  const program = `import { TestRun } from ${JSON.stringify(jobs)}
    const run = new TestRun({ timeoutMs: ${timeoutMs} })
    await run.runLanes({ cpu: ${JSON.stringify(cpu)}, networksAtOnce: 1 })
    process.exitCode = run.finish()`
  const { code, out } = await runProgram(t, process.execPath, ['--input-type=module', '--eval', program])
  return { code, out, lastLine: out.trimEnd().split('\n').at(-1) }
}

test('a run counts tests but not suites, and names each skipped test with its reason', async (t) => {
  const { code, out, lastLine } = await runFiles(t, {
    sound: `describe('suite', () => { test('one', () => {}); test('two', { skip: 'no tool' }, () => {}) })`,
  })
  assert.deepEqual([code, lastLine], [0, '1 passed, 0 failed, 1 skipped'], out)
  assert.match(out, /^skipped: two \(.*\): no tool$/m)
  assert.match(out, /^ok +[\d.]+ s wall .* sound$/m)
})

test('a failed test, a failed suite, a crash and an empty file each fail, and hide no other result', async (t) => {
  const { code, out, lastLine } = await runFiles(t, {
    failing: `test('wrong', () => { throw new Error('the cause') })`,
    suite: `describe('broken', () => { throw new Error('no tests') })`,
    crashing: `process.kill(process.pid, 'SIGKILL')`,
    empty: '',
    sound: `test('right', () => {})`,
  })
  assert.deepEqual([code, lastLine], [1, '1 passed, 4 failed, 0 skipped'], out)
  assert.match(out, /^FAILED wrong .*\nError: the cause$/m)
  assert.match(out, /^failed: empty: no test ran$/m)
})

test('an uncaught error or rejection fails its file, with its stack, although the test passes', async (t) => {
  const after = (mistake: string) =>
    `test('passes', async () => { await null; ${mistake}; await new Promise((done) => setTimeout(done, 5)) })`
  const { code, out } = await runFiles(t, {
    thrown: after(`setTimeout(function timer() { throw new Error('thrown') })`),
    rejected: after(`Promise.reject(new Error('rejected'))`),
  })
  assert.equal(code, 1, out)
  for (const name of ['thrown', 'rejected']) {
    assert.match(out, new RegExp(`^Error: ${name}\\n +at `, 'm'))
    assert.match(out, new RegExp(`^FAILED .* ${name}$`, 'm'))
  }
})

test('a file that never exits is stopped, and fails', async (t) => {
  const { code, lastLine } = await runFiles(t, { hanging: 'setTimeout(() => {}, 60_000)' }, 250)
  assert.deepEqual([code, lastLine], [1, '0 passed, 1 failed, 0 skipped'])
})

test('a soak run has every test that a gate may leave out, and those that the seed or the extent reaches', () => {
  const files = ['full/manual', 'full/package', 'full/joining', 'simulation/delivery', 'full/interop']
  assert.deepEqual(
    files.map((file) => isInSoak(`test/${file}.test.ts`)),
    [true, true, true, true, false],
  )
})

test('the gate runs a slow test unless it passed without a skip, and with the same inputs', (t) => {
  const recordFile = join(tempDir(t), 'passed.json')
  const [a, b, c] = ['manual', 'package', 'signer'].map((name) => `test/full/${name}.test.ts`)
  const run = (inputs: Record<string, string>, results = {}) => {
    const { unchanged, onResult } = planAreas(inputs, recordFile)
    for (const file in inputs) onResult({ file }, { failures: [], skipped: [], ...results[file] })
    return unchanged
  }
  assert.deepEqual(run({ [a]: '1', [b]: '1' }), [])
  const changed = { [a]: '1', [b]: '2', [c]: '1' }
  assert.deepEqual(run(changed, { [a]: { failures: ['x'] }, [c]: { skipped: ['y'] } }), [a])
  assert.deepEqual(run(changed), [b])
  assert.deepEqual(run(changed), [a, b, c])
})

test('the inputs of a slow test include the helpers that it imports through others', () => {
  assert.ok(withTestImports('test/full/manual.test.ts').includes('test/support/manual/steps.ts'))
})

test('each area names only tests and inputs that exist', {
  skip: !existsSync(new URL('../../.git', import.meta.url)) && 'this is no Git checkout',
}, () => {
  const slow = filesOf('test:full').filter(areaOf)
  for (const area of Object.values(areas))
    for (const prefix of area.tests)
      assert.ok(
        slow.some((file) => file.startsWith(`test/full/${prefix}`) && areaOf(file) === area),
        prefix,
      )
  assert.deepEqual(Object.keys(areaInputs(slow)).sort(), slow.sort())
  assert.throws(() => filesMatching(['src/client', 'src/renamed']), /src\/renamed/)
})

test('npm test and test:full together run each file of the gate once', () => {
  const gate = filesOf('test:long').filter((file) => !file.startsWith('test/soak/'))
  assert.deepEqual([...filesOf('test'), ...filesOf('test:full')].sort(), gate.sort())
})

test('the gate runs a mutant unless it was killed with the same inputs, and a soak run always does', (t) => {
  const recordFile = join(tempDir(t), 'killed.json')
  const run = (inputs: Record<string, string>, { all = false, survivor = '' } = {}) => {
    const { jobs, unchanged, onResult } = planMutants(inputs, { all, recordFile })
    for (const job of jobs)
      onResult(job, { failures: job.mutants.filter((name) => name === survivor), skipped: [] })
    return { ran: jobs.flatMap((job) => JSON.parse(job.env.MUTANTS)), unchanged }
  }
  assert.deepEqual(run({ a: '1', b: '1' }), { ran: ['a', 'b'], unchanged: [] })
  const changed = { a: '1', b: '2', c: '1' }
  assert.deepEqual(run(changed, { survivor: 'c' }), { ran: ['b', 'c'], unchanged: ['a'] })
  assert.deepEqual(run(changed), { ran: ['c'], unchanged: ['a', 'b'] })
  assert.deepEqual(run(changed, { all: true, survivor: 'a' }), { ran: ['a', 'b', 'c'], unchanged: [] })
  assert.deepEqual(run(changed), { ran: ['a'], unchanged: ['b', 'c'] })
  assert.deepEqual(
    run(mutantInputs()).ran,
    mutants.map(({ name }) => name),
  )
})

test('all mutants run if their inputs cannot be listed', () => {
  const file = 'test/mutants/mutants.test.ts'
  assert.deepEqual(planMutants(undefined, { all: false }).jobs, [{ name: file, file }])
})

test('shards share out all jobs, and an impossible shard is refused', () => {
  assert.deepEqual(
    ['1/2', '2/2'].map((shard) => shardOf([1, 2, 3], shard)),
    [[1, 3], [2]],
  )
  for (const shard of ['0/2', '3/2', '2']) assert.throws(() => shardOf([], shard), /--shard/)
})
