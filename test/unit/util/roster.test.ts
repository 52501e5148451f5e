import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Roster } from '../../../src/util/roster.ts'
import { fc } from '../../support/fast-check.ts'

test('a roster has the values that were added and not removed, oldest first', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.nat())), (steps) => {
      const [roster, model, removals] = [new Roster(), new Set(), []]
      for (const step of steps) {
        if (step === null) {
          const value = { number: removals.length }
          const remove = roster.add(value)
          model.add(value)
          removals.push(() => [remove(), model.delete(value)])
        } else removals[step % removals.length]?.()
        assert.deepEqual([...roster], [...model])
      }
    }),
  )
})

test('an iteration skips the values that are removed or added during it, and no others', () => {
  const roster = new Roster()
  const removals = ['a', 'b', 'c'].map((name) => roster.add({ name }))
  const seen = []
  for (const { name } of roster) {
    seen.push(name)
    removals[0]()
    removals[1]()
    roster.add({ name: 'later' })
  }
  assert.deepEqual(seen, ['a', 'c'])
})
