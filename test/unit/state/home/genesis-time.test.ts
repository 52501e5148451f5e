import assert from 'node:assert/strict'
import { test } from 'node:test'
import { genesisTimeProblem } from '../../../../src/state/home/genesis-time.ts'

const nowMs = Date.UTC(2027, 0, 1)
const day = 86_400_000
const codeOf = (time: number, isUnused = true) => genesisTimeProblem({ time }, { nowMs, isUnused })?.code

test('a genesis of some months ago, or of a clock that is a minute ahead, is in order', () => {
  for (const time of [nowMs - 365 * day, nowMs - 1, nowMs + 60_000]) assert.equal(codeOf(time), undefined)
  assert.equal(codeOf(nowMs - 2_000 * day, false), undefined, 'an old chain')
})

test('a genesis time of the future, in seconds, or years before the first block is told', () => {
  assert.equal(codeOf(nowMs + 60_001), 'genesis-in-future')
  assert.equal(codeOf(nowMs + day, false), 'genesis-in-future')
  assert.equal(codeOf(nowMs / 1_000, false), 'genesis-in-past')
  assert.equal(codeOf(nowMs - 366 * day), 'genesis-in-past')
  assert.equal(codeOf(Number.MAX_SAFE_INTEGER), 'genesis-in-future')
})
