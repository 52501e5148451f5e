import assert from 'node:assert/strict'
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { PositionFile } from '../../../src/cli/commands/follow/position-file.ts'
import { runCli } from '../../../src/cli/program.ts'
import { ChainNode, fetchOf } from '../../support/chain-node.ts'
import { logChain, sendersText } from '../../support/consuming.ts'
import { tempDir } from '../../support/scope.ts'

const chain = await logChain()
const fetch = fetchOf({ 'http://a': new ChainNode(chain) })
const scratch = tempDir()
const file = (name: string) => join(scratch, name)
writeFileSync(file('genesis'), chain.genesisText)
writeFileSync(file('senders'), sendersText)

async function follow(
  t: TestContext,
  args: string[],
  { isWritten = true, namespace = 'log', stopped = new Promise<string>(() => undefined) } = {},
) {
  const mocked = t.mock.method(globalThis, 'fetch', fetch)
  const [out, err] = [[], []]
  const light = ['follow', '--light', '--genesis', file('genesis'), '--namespace', namespace, '--json']
  const code = await runCli([...light, ...(args.includes('--to') ? [] : ['--to', '7']), ...args], {
    env: { DISEQ_NODE: 'http://a' },
    print: (line) => out.push(JSON.parse(line)),
    flush: async () => isWritten,
    note: (line) => err.push(line),
    progress: () => undefined,
    async *input() {},
    untilStopped: () => ({ signal: stopped, forced: new Promise(() => undefined) }),
  })
  mocked.mock.restore()
  return { code, out, err: err.join('\n'), places: out.map(({ height, index }) => `${height}/${index}`) }
}

test('a cursor file resumes within a block, and a checkpoint file after a whole one', async (t) => {
  const numbers = []
  for (const count of ['1', '2', '9', '9'])
    numbers.push((await follow(t, ['--cursor', file('c'), '--count', count])).out.map(({ number }) => number))
  assert.deepEqual(numbers, [[1], [2, 3], [4, 5, 6], []])
  const places = []
  for (const count of ['1', '2', '9', '9'])
    places.push((await follow(t, ['--checkpoint', file('k'), '--count', count])).places.join())
  assert.deepEqual(places, ['1/0,1/2', '3/0,3/1,3/2', '5/0', ''])
})

test('a cursor keeps its start time until it is reached, and a stored position overrides --since', async (t) => {
  const { out } = await follow(t, [])
  const since = (at: number) => ['--since', new Date(out[at].time).toISOString()]
  assert.deepEqual((await follow(t, ['--cursor', file('t'), ...since(2), '--to', '1'])).out, [])
  const rest = await follow(t, ['--cursor', file('t'), ...since(5)])
  assert.deepEqual([rest.places.join(), rest.out[0].number], ['3/0,3/1,3/2,5/0', 3])
  await follow(t, ['--checkpoint', file('u'), '--to', '1'])
  assert.deepEqual((await follow(t, ['--checkpoint', file('u'), ...since(5)])).places, rest.places)
})

test('a range that a signal cuts short is a failure', async (t) => {
  const { code, err } = await follow(t, ['--to', '8'], { stopped: Promise.resolve('SIGTERM') })
  assert.match(err, /stopped before the end of the range/)
  assert.equal(code, 1)
})

test('a namespace without messages gets a note, but a cursor without new ones does not', async (t) => {
  assert.match(
    (await follow(t, [], { namespace: 'lgo' })).err,
    /The namespace "lgo" has no messages in this range/,
  )
  for (const to of ['5', '7'])
    assert.doesNotMatch((await follow(t, ['--cursor', file('quiet'), '--to', to])).err, /no messages/)
})

test('a checkpoint file with only a block still resumes after it', async (t) => {
  await follow(t, ['--checkpoint', file('old'), '--count', '2'])
  const { height, id, time } = JSON.parse(readFileSync(file('old'), 'utf8'))
  writeFileSync(file('old'), JSON.stringify({ height, id, time }))
  assert.deepEqual((await follow(t, ['--checkpoint', file('old'), '--count', '1'])).places, [
    '3/0',
    '3/1',
    '3/2',
  ])
  assert.deepEqual((await follow(t, ['--checkpoint', file('old')])).places, ['5/0'])
})

test('no position is saved past output that could not be written', async (t) => {
  for (const flag of ['--cursor', '--checkpoint']) {
    await follow(t, [flag, file('unwritten')], { isWritten: false })
    assert.equal(existsSync(file('unwritten')), false)
  }
})

test('--items prints every item with a cursor that the next run takes', async (t) => {
  const args = ['--items', '--senders', file('senders')]
  const { out, err } = await follow(t, args)
  assert.equal(out.map(({ kind }) => kind[0]).join(''), 'msssmsp')
  assert.match(err, /4 messages/)
  writeFileSync(file('stored'), JSON.stringify(out[2].cursor))
  assert.deepEqual((await follow(t, [...args, '--cursor', file('stored')])).out, out.slice(3))
})

test('a cursor file that is damaged or of another namespace is refused, and left as it is', async (t) => {
  await follow(t, ['--cursor', file('mine')])
  writeFileSync(file('empty'), '')
  for (const [name, args, cause] of [
    ['mine', ['--namespace', 'other'], /mine: it belongs to the namespace "log"/],
    ['empty', [], /empty: expected the cursor of an item/],
  ]) {
    const before = readFileSync(file(name), 'utf8')
    const { code, err } = await follow(t, ['--cursor', file(name), ...args])
    assert.match(err, cause)
    assert.deepEqual([code, readFileSync(file(name), 'utf8')], [2, before])
  }
})

test('a position file has one reader at a time, under any of its names', async (t) => {
  const first = await PositionFile.open(file('shared'), {})
  symlinkSync(file('shared'), file('link'))
  for (const flag of ['--cursor', '--checkpoint']) {
    const { code, out, err } = await follow(t, [flag, file('link')])
    assert.deepEqual([code, out], [1, []])
    assert.match(err, /link is in use by another reader/)
  }
  await first.close()
  assert.equal((await follow(t, ['--cursor', file('shared')])).out.length, 6)
})
