// The test runner must never report a failure, a crash or an empty file as green.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { mutantInputs, planMutants } from '../../scripts/test-mutants.mjs'
import { variesWithRun } from '../../scripts/test-variation.mjs'
import { filesOf, shardOf } from '../../scripts/tests.mjs'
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

test('a soak run repeats a test of the gate only if the seed or the extent reaches it', () => {
  const files = ['full/crashes', 'full/joining', 'simulation/delivery', 'full/manual', 'full/package']
  assert.deepEqual(
    files.map((file) => variesWithRun(`test/${file}.test.ts`)),
    [true, true, true, false, false],
  )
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
