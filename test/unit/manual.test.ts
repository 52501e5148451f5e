// The rules by which tests follow the manual (test/support/manual).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingLines } from '../support/manual/output.ts'
import { stepsOf } from '../support/manual/steps.ts'

const id = 'e066fb9d878a2c9d25f6cf44a8222efef84d9f83d7a7fd763f8e7a1e692f15c6'
const other = id.replaceAll('e', 'a')

test('output is that of the page but for ids, times, sizes and heights', () => {
  const same = [
    [`${id} 1 0`, `${other} 27 3`],
    ['final by node0 after 23 ms', 'final by   node0 after 1.2 s'],
    ['voting key 46a51e455dcc18ac…', `voting key ${other}`],
    ['Finality 41 ms. All are here.', 'Idle. Last block 1.5 s ago. All are here.'],
    ['{"id":1,"result":…', '{"id":1,"result":{"height":"2"}}'],
    ['18:40:26.292  1 block', '09:00:00.001  12 blocks'],
  ]
  for (const [shown = '', printed = ''] of same) assert.deepEqual(missingLines([shown], printed), [], shown)
  const different = [
    [`${id} 1 0`, `${other}`],
    ['power 3 of 4 decides', 'power 4 of 4 decides'],
    ['final', 'not final'],
    ['4 validators', '3 validators'],
  ]
  for (const [shown = '', printed = ''] of different)
    assert.deepEqual(missingLines([shown], printed), [shown], shown)
})

test('lines of the page stand in its order, with any others between them', () => {
  assert.deepEqual(missingLines(['a', '…', 'c'], 'a\nb\nc'), [])
  assert.deepEqual(missingLines(['c', 'a'], 'a\nb\nc'), ['a'])
})

test('a page is a list of steps: commands with their output, files and Ctrl-C', () => {
  const steps = stepsOf('docs/tutorial.md')
  assert.deepEqual(
    steps.slice(0, 1).map(({ kind, who, place }) => ({ kind, who, place })),
    [{ kind: 'commands', who: [], place: 'docs/tutorial.md:12' }],
  )
  assert.equal(steps.filter(({ kind }) => kind === 'ctrl-c').length, 1)
  assert(stepsOf('docs/tutorial.md', '2. Send messages').length < steps.length)
})
