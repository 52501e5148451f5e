import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Progress } from '../../../src/util/progress.ts'

function textAfter(...updates: [seconds: number, done: number, total: number][]): string {
  let nowMs = 0
  const progress = new Progress(() => nowMs)
  for (const [seconds, done, total] of updates) {
    nowMs = 1_000 * seconds
    progress.update(done, total)
  }
  return progress.text
}

test('the time left comes from the work of this run, once there is enough of it', () => {
  assert.equal(textAfter([0, 50, 100], [4, 60, 100]), '60% done')
  assert.equal(textAfter([0, 50, 100], [5, 60, 100]), '60% done, about 20 s left')
  assert.equal(textAfter([0, 0, 0]), '100% done')
})

test('the time left allows for a growing total, and is unknown while the work falls behind', () => {
  assert.equal(textAfter([0, 0, 90], [10, 20, 100]), '20% done, about 80 s left')
  assert.equal(textAfter([0, 0, 80], [10, 10, 100]), '10% done')
  assert.equal(textAfter([0, 0, 1], [10, 10, 100], [20, 20, 100]), '20% done, about 80 s left')
})

test('the time left follows a change of the rate', () => {
  assert.equal(textAfter([0, 0, 100], [300, 80, 100], [600, 90, 100]), '90% done, about 5 minutes left')
})
