import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  beginsEra,
  eraStart,
  isInItsTime,
  lastHeightOf,
  noEras,
  oldestThatCounts,
  previousEraStart,
} from '../../../../src/core/sequencing/index.ts'
import { aMessage } from './builders.ts'

const plan = { eraBlocks: 10, firstEra: 25 }

describe('eras', () => {
  test('follow each other without a gap', () => {
    const starts = [24, 25, 34, 35, 44, 45].map((height) => eraStart(plan, height))
    assert.deepEqual(starts, [undefined, 25, 25, 35, 35, 45])
  })

  test('have one before them, but for the first', () => {
    const starts = [24, 34, 35, 44, 45].map((height) => previousEraStart(plan, height))
    assert.deepEqual(starts, [undefined, undefined, 25, 25, 35])
  })

  test('begin with the heights that are their starts', () => {
    const starts = Array.from({ length: 60 }, (_, height) => height).filter((height) =>
      beginsEra(plan, height),
    )
    assert.deepEqual(starts, [25, 35, 45, 55])
  })

  test('are none in a chain whose set names none', () => {
    const none = { eraBlocks: 0, firstEra: 0 }
    assert.deepEqual(none, noEras)
    assert.equal(beginsEra(none, 1), false)
    assert.equal(eraStart(none, 1_000_000), undefined)
    assert.equal(previousEraStart(none, 1_000_000), undefined)
  })
})

describe('a message of a chain with eras', () => {
  const heights = (message: ReturnType<typeof aMessage>, from = plan) =>
    Array.from({ length: 60 }, (_, height) => height).filter((height) => isInItsTime(from, message, height))

  test('has a last height and fewer blocks than an era', () => {
    const message = { ...aMessage('x'), lastHeight: 40 }
    assert.deepEqual(heights(message), [31, 32, 33, 34, 35, 36, 37, 38, 39, 40])
    assert.deepEqual(heights(message, noEras), [])
    assert.equal(lastHeightOf(plan, message), 40)
    assert.deepEqual(heights({ ...message, expiresAt: 33 }), [31, 32, 33])
  })

  test('has until the first era if it is of before', () => {
    assert.equal(heights(aMessage('x')).at(-1), 24)
    assert.equal(heights({ ...aMessage('x'), expiresAt: 50 }).at(-1), 24)
    assert.equal(heights({ ...aMessage('x'), expiresAt: 20 }).at(-1), 20)
    assert.equal(heights(aMessage('x'), noEras).length, 60)
  })

  test("is bound by none of this if it is the protocol's", () => {
    assert.equal(heights({ ...aMessage('x'), namespace: 'diseq/evidence' }).length, 60)
  })

  test('is never taken twice, though only the last blocks count', () => {
    const message = { ...aMessage('x'), lastHeight: 48 }
    assert.deepEqual([oldestThatCounts(plan, 24), oldestThatCounts(plan, 25)], [1, 16])
    for (const first of heights(message))
      for (const again of heights(message))
        if (again > first) assert.ok(first >= oldestThatCounts(plan, again))
  })
})
