// Tests `diseq send` against a node in memory.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { FakeNode } from '../../support/api-node.ts'
import { fetchOf } from '../../support/chain-node.ts'

async function run(node: FakeNode, test: TestContext, ...args: string[]) {
  const fetch = fetchOf({ 'http://127.0.0.1:8080': node })
  const mocked = test.mock.method(globalThis, 'fetch', fetch)
  const out: string[] = []
  const err: string[] = []
  const code = await runCli(['send', ...args], {
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  mocked.mock.restore()
  return { code, out, err: err.join('\n') }
}

test('says which messages were sent before, and sends equal ones on purpose', async (t) => {
  const node = new FakeNode()
  const twice = await run(node, t, 'add 5', 'add 5', '--json')
  assert.deepEqual(
    [twice.code, twice.out.map((line) => JSON.parse(line).isDuplicate)],
    [0, [undefined, true]],
  )
  assert.match(twice.err, /^diseq: duplicate, sequenced only once: message 2 /)
  assert.match((await run(node, t, 'add 7', 'add 5')).err, /: message 2 /)
  const unique = await run(node, t, '--unique', 'add 5', 'add 5')
  assert.deepEqual([new Set(unique.out).size, unique.err], [2, ''])
  assert.equal(node.pool({}).messageCount, 4)
  const [first = 0, second] = node
    .pool({})
    .messages.slice(-2)
    .map(({ message }) => message.timestamp)
  assert.equal(second, (first + 1) >>> 0, 'timestamps count up, so that no two of a run are equal')
  const both = await run(node, t, '--unique', '--timestamp', '1', 'x')
  assert.deepEqual([both.code, both.err.split(':')[1]], [2, ' --unique'])
})

test('--fanout needs as many nodes', async (t) => {
  const { code, err } = await run(new FakeNode(), t, '--fanout', '2', 'a')
  assert.deepEqual([code, err], [2, 'diseq: --fanout 2: pass at least 2 distinct addresses with --node'])
})

test('a wait has an end, which leaves the ids and says how to go on', async (t) => {
  const node = new FakeNode()
  const { code, out, err } = await run(node, t, '--wait', '--wait-timeout', '1', 'a', 'b')
  assert.equal(code, 1)
  assert.deepEqual(
    out,
    node.pool({}).messages.map(({ id }) => id),
  )
  assert.equal(out.length, 2)
  assert.match(
    err,
    new RegExp(`^diseq: not final within 1 s: ${out.join(', ')}; .*diseq proof ID.*--wait-timeout`),
  )
})
