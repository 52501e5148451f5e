// Random faults and Byzantine validators against every invariant.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testManySeeds, testSeeds } from '../../simulation/seeds.ts'

testManySeeds(1, 40)
testSeeds(1, 2, 'synchronous')

const later = [1_040, 1_054, 1_148, 1_196].map((seed) => testSeeds(seed, seed))
test('has tried what only seeds from 1,000 on have: many views, forged replies and unjustified proposals', () => {
  const tried = later.flatMap((tally) => Object.keys(tally.summary().faults))
  for (const name of ['selective-loss', 'lie: reply-forger', 'lie: unjustified-proposer'])
    assert.ok(tried.includes(name), name)
})

const sparse = [1_006, 1_007, 1_027, 1_041, 1_044, 1_046].map((seed) => testSeeds(seed, seed))
test('has tried graphs with relays: cut links, lost gossip and Byzantine relays', () => {
  const tried = sparse.flatMap((tally) => Object.keys(tally.summary().faults))
  for (const name of ['link-cut', 'gossip-loss', 'lie: black-hole']) assert.ok(tried.includes(name), name)
})
