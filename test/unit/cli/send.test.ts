// Tests `diseq send` against a node in memory.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { runCli } from '../../../src/cli/program.ts'
import { FakeNode } from '../../support/api-node.ts'
import { fetchOf } from '../../support/chain-node.ts'
import { waitFor } from '../../support/wait.ts'

const run = (node: FakeNode, test: TestContext, ...args: string[]) => pipe(node, test, [], ...args)

async function pipe(
  node: FakeNode,
  test: TestContext,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ...args: string[]
) {
  const fetch = fetchOf({ 'http://127.0.0.1:8080': node })
  const mocked = test.mock.method(globalThis, 'fetch', fetch)
  const out: string[] = []
  const err: string[] = []
  const code = await runCli(['send', ...args], {
    env: {},
    print: (line) => out.push(line),
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {
      yield* chunks
    },
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  mocked.mock.restore()
  return { code, out, err: err.join('\n') }
}

test('a repeat fails, and the error says what was stored and names both remedies', async (t) => {
  const node = new FakeNode()
  const twice = await run(node, t, 'add 5', 'add 5')
  assert.match(
    twice.err,
    /^diseq: duplicate: message 2 is .* Nothing was stored\. .*--unique.*--repeats-are-retries$/,
  )
  assert.deepEqual([twice.code, node.submissions.length], [1, 0])
  await run(node, t, 'b')
  const lines = Array.from({ length: 502 }, (_, at) => (at === 500 ? 'b' : at))
  for (const stored of ['Stored only the first 500 lines, and line 502.', 'Nothing was stored.']) {
    const { code, err } = await pipe(node, t, [Buffer.from(`${lines.join('\n')}\n`)], '-')
    assert(code === 1 && err.includes(stored), err)
    assert.match(err, stored.startsWith('Stored') ? /duplicate: line 501 is/ : /duplicate: lines 1, 2, /)
  }
})

test('a timestamp does not excuse a repeat, whether the user or --unique has chosen it', async (t) => {
  const node = new FakeNode()
  assert.equal((await run(node, t, '--timestamp', '1', 'a')).code, 0)
  const again = await run(node, t, '--timestamp', '1', 'a')
  assert.equal(again.code, 1)
  assert.match(again.err, /^diseq: duplicate: .* an id in its data/)

  const submit = node.submitMessages.bind(node)
  node.submitMessages = async (...args) => ({ ...(await submit(...args)), duplicates: [0] })
  const collision = await run(node, t, '--unique', 'a')
  assert.deepEqual([collision.code, node.submissions.length], [1, 3])
  assert.match(collision.err, /The nonce that --unique chose was used before/)
})

test('says which retries were sent before, and sends equal messages on purpose', async (t) => {
  const node = new FakeNode()
  const twice = await run(node, t, 'add 5', 'add 5', '--json', '--repeats-are-retries')
  assert.deepEqual(
    [twice.code, twice.out.map((line) => JSON.parse(line).isDuplicate)],
    [0, [undefined, true]],
  )
  assert.match(twice.err, /^diseq: duplicate, sequenced only once: message 2 /)
  assert.match((await run(node, t, 'add 7', 'add 5', '--repeats-are-retries')).err, /: message 2 /)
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

/** Rejects a request that has a message above 100 bytes, as a node does above the chain's limit. */
class LimitedNode extends FakeNode {
  override async submitMessages(...[messages, context]: Parameters<FakeNode['submitMessages']>) {
    const index = messages.findIndex(({ data }) => data.length > 100)
    if (index < 0) return super.submitMessages(messages, context)
    return { kind: 'refused', code: 'too-large', reason: 'too large', index } as const
  }
}

const sentTo = (node: FakeNode) =>
  node.submissions.flatMap(({ messages }) => messages.map(({ data }) => Buffer.from(data).toString()))

test('a pipe sends every line before a bad one and none after', async (t) => {
  const texts = Array.from({ length: 530 }, (_, at) => `row ${at}`)
  const hexOf = (text: string) => Buffer.from(text).toString('hex')
  const cases = [
    { bad: 'gr\xfc\xdfe', code: 2, cause: /line 531 is not UTF-8/ },
    { bad: '', code: 2, cause: /line 531: the line is empty/ },
    { bad: 'zz', code: 2, cause: /line 531: --hex expects/, args: ['--hex'], form: hexOf },
    { bad: 'x'.repeat(101), code: 1, cause: /line 531: \S+ responded: Too large/ },
  ]
  for (const { bad, code, cause, args = [], form = String } of cases)
    for (const chunkBytes of [1_000, 1 << 20]) {
      const input = Buffer.from([...texts.map(form), bad, form('after')].join('\r\n'), 'latin1')
      const chunks = Array.from({ length: Math.ceil(input.length / chunkBytes) }, (_, at) =>
        input.subarray(at * chunkBytes, (at + 1) * chunkBytes),
      )
      const node = new LimitedNode()
      const result = await pipe(node, t, chunks, ...args, '-')
      assert.deepEqual([result.code, result.out.length, sentTo(node)], [code, texts.length, texts])
      assert.match(result.err, cause)
      assert.match(
        result.err,
        /530 messages accepted.*; unlike this command, "diseq import FILE" can be resumed$/,
      )
    }
})

test('a pipe whose node fails does not claim to know the fate of the last request', async (t) => {
  const node = new FakeNode()
  const accept = node.submitMessages.bind(node)
  node.submitMessages = (...args) =>
    node.submissions.length === 0 ? accept(...args) : Promise.reject(new Error('broken'))
  async function* chunks() {
    yield Buffer.from('one\ntwo\n')
    await waitFor('the first request is stored', () => node.submissions.length > 0)
    yield Buffer.from('three\n')
  }
  const { code, err } = await pipe(node, t, chunks(), '-')
  assert.equal(code, 1)
  assert.match(err, /2 messages accepted, and others may become final; /)
})

test("text beside --file, as after a shell's pattern, is refused", async (t) => {
  const [node, file] = [new FakeNode(), import.meta.filename]
  assert.match((await run(node, t, '--file', '-', '--file', '-')).err, /can be read only once/)
  const { code, err } = await run(node, t, '--file', file, 'b.json')
  assert.deepEqual([code, sentTo(node)], [2, []])
  assert.match(err, /cannot be combined with the text "b.json": repeat --file for each file/)
})

test('a pipe keeps the bytes of each line, and ignores empty lines only at its end', async (t) => {
  const node = new FakeNode()
  const { code, err } = await pipe(node, t, [Buffer.from('a\tb\t\n\t\t\nc  \nd\re\n\n\n')], '-')
  assert.deepEqual([code, err, sentTo(node)], [0, '', ['a\tb\t', '\t\t', 'c  ', 'd\re']])
})
