import assert from 'node:assert/strict'
import { test } from 'node:test'
import { quietRound } from '../../../bench/compare/quiet-round.ts'

test('a round with much steal time is repeated, and at worst the quietest of four counts', async () => {
  const chosen = async (...shares) => {
    const { turns } = await quietRound(
      async () => ({ turns: [{ figures: { stealShare: shares.shift() } }] }),
      5,
    )
    return turns[0].figures.stealShare
  }
  assert.equal(await chosen(0.4, 0.04, 0), 0.04)
  assert.equal(await chosen(0.4, 0.2, 0.3, 0.5, 0), 0.2)
  assert.equal(await chosen(undefined, 0), undefined)
})
