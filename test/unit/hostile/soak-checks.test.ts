// The helpers that judge the soak tests of deployments and of damaged files catch planted errors.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Load } from '../../support/consortium/load.ts'
import { ask } from '../../support/damage/ask.ts'
import { countCopies } from '../../support/deployments/copies.ts'
import { startLoad } from '../../support/deployments/load.ts'
import { metricIn } from '../../support/metric.ts'
import { Story } from '../../support/systemd/story.ts'

const blocksWith = (ids: readonly string[]) => ids.map((id) => ({ messages: [{ id }] }))

/** It acknowledges every message as a, and has a block for each of these. */
function aServer(...ids: string[]): never {
  return {
    machine: { name: 'anna' },
    send: async () => ({ status: 202, body: '{"ids":["a"]}' }),
    json: async () => ({ blocks: blocksWith(ids), next: null }),
  } as never
}

function timeOutAfterOneAttempt(t: TestContext): void {
  let hours = 0
  t.mock.method(performance, 'now', () => 3_600_000 * hours++)
}

test('the load under systemd catches a lost or doubled message, and does not pass without any', async (t) => {
  timeOutAfterOneAttempt(t)
  const story = new Story(undefined as never)
  const check = (...ids: string[]) => {
    story.servers.set('anna', aServer(...ids))
    return story.assertFinal()
  }
  await assert.rejects(check('a'), /no message was acknowledged/)
  story.owed.add('a')
  await check('a', 'b')
  await assert.rejects(check('b'), /until every acknowledged message is final/)
  await assert.rejects(check('a', 'a'), /final twice/)
})

test('a section without commands does not count as followed', () =>
  assert.rejects(new Story(undefined as never).follow('anna', 'CONTRIBUTING.md', ''), /has no commands/))

test("a consortium's load catches a lost message, unless its own server has lost its disk", async (t) => {
  timeOutAfterOneAttempt(t)
  const [load, server] = [new Load(), aServer()]
  await load.send(server)
  await load.forgive(aServer())
  await assert.rejects(load.assertFinalOnce(server), /a of anna/)
  await load.forgive(server)
  await load.assertFinalOnce(server)
})

test('the writer in a sandbox counts a doubled or late message, and catches a stream that ends early', async () => {
  const copiesIn = async (...ids: string[]) => {
    const counts = new Map([['a', 0]])
    await countCopies(ReadableStream.from(blocksWith(ids)), counts, 'last')
    return counts.get('a')
  }
  assert.equal(await copiesIn('last', 'a'), 1)
  assert.equal(await copiesIn('a', 'a', 'last'), 2)
  for (const only of ['a', 'last']) await assert.rejects(copiesIn(only), /the stream ended/)
})

test('the load in a sandbox catches a wrong count, a failed writer, and one without messages', async () => {
  const end = (changes: object, ended = 0) => {
    const out = JSON.stringify({ acknowledged: 1, wrong: [], ...changes })
    const sandbox = { start: () => ({ process: {}, ended, out, output: 'failed' }) }
    return startLoad({ diagnostic: () => {} } as never, sandbox as never, '')()
  }
  await end({})
  await assert.rejects(end({}, 1), /failed/)
  for (const error of [{ wrong: [['a', 2]] }, { acknowledged: 0 }])
    await assert.rejects(end(error), assert.AssertionError)
})

test('a damaged node may fail a request, but not give a wrong answer or deny its data', async (t) => {
  const { mock } = t.mock.method(globalThis, 'fetch')
  const answer = (status: number, text: string) => {
    mock.mockImplementation(async () => new Response(text, { status }))
    return ask({ url: '', tail: () => '' }, [{ path: '/a', isRight: (value) => value === 1 }])
  }
  assert.deepEqual(await answer(200, '1'), [])
  assert.deepEqual(await answer(500, '1'), ['/a'])
  await assert.rejects(answer(200, '2'), /200 2/)
  await assert.rejects(answer(404, '1'), /404/)
})

test('a missing metric is an error', () => {
  const scrape = '# HELP b_total Text\na_total 0\nb_total{kind="trie"} 1.5\nc NaN\n'
  assert.deepEqual([metricIn(scrape, 'a_total'), metricIn(scrape, 'b_total{kind="trie"}')], [0, 1.5])
  for (const series of ['a', 'b_total', 'c']) assert.throws(() => metricIn(scrape, series), /no value/)
})
