// The rules by which tests follow the manual (test/support/manual).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { headlinesOf } from '../../src/cli/commands/status.ts'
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

test('a slow validator does not change the expected status, but any other alarm does', () => {
  const slow = { name: 'DiseqValidatorSlow', problem: 'ben is slow: vote delay 1.2 s', remedy: 'ask' }
  const lacks = (line: string, state: string, sentence: string, ...alarms: object[]) => {
    const printed = headlinesOf({ health: { state, sentence }, alarms, validator: null } as never)
    return missingLines([line], `${printed.join('\n')}\nchain  orders`).length > 0
  }
  const [well, weak] = ['Finality 41 ms. All validators online.', 'Finality 41 ms. dan is offline.']
  assert.ok(!lacks(well, 'well', `${well} ben is slow.`, slow))
  assert.ok(!lacks(weak, 'weak', `${weak} ben is slow.`, slow))
  assert.ok(lacks(well, 'weak', `${weak} ben is slow.`, slow))
  assert.ok(lacks(well, 'well', `${well} ben is slow.`, slow, { ...slow, name: 'DiseqPeerOpen' }))
})

test('lines of the page stand in its order, with any others between them', () => {
  assert.deepEqual(missingLines(['a', '…', 'c'], 'a\nb\nc'), [])
  assert.deepEqual(missingLines(['c', 'a'], 'a\nb\nc'), ['a'])
})

const sample = 'test/support/manual/sample.md'

test('a page is a list of steps: commands with their output, files and stop markers', () => {
  assert.deepEqual(stepsOf(sample), [
    { kind: 'commands', place: `${sample}:5`, who: [], text: 'npm start\n', output: ['Running'] },
    { kind: 'commands', place: `${sample}:16`, who: ['anna', 'ben'], text: 'diseq start\n', output: [] },
    { kind: 'ctrl-c', place: `${sample}:20`, who: ['anna', 'ben'] },
    { kind: 'file', place: `${sample}:24`, who: [], name: 'hello.mjs', text: "console.log('hello')\n" },
    { kind: 'ctrl-c', place: `${sample}:34`, who: [] },
  ])
})

test('a heading selects its steps and those of its subsections', () => {
  const steps = stepsOf(sample)
  assert.deepEqual(stepsOf(sample, ''), steps.slice(0, 1))
  assert.deepEqual(stepsOf(sample, 'Two operators'), steps.slice(1, 4))
  assert.throws(() => stepsOf(sample, 'Three operators'), /no heading/)
})
