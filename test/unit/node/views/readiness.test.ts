import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rulesOfSet, setOfGenesis } from '../../../../src/codec/index.ts'
import { readinessOf } from '../../../../src/node/views/readiness.ts'
import { genesisOf } from '../../../support/set-changes.ts'

const rules = rulesOfSet(setOfGenesis(genesisOf([1, 1, 1, 1])), 'byzantine')

/** @param reached validators that told their heights.
 *  @param options.behind by credible claims; `told`: the height that each validator tells. */
function readiness(
  reached: readonly number[],
  { validator, behind = 0, told = [] }: { validator?: number; behind?: number; told?: number[] } = {},
) {
  const sources = {
    replica: {
      sets: { newest: rules, newerRules: undefined, isOutdated: false },
      bestKnownHeight: 100 + behind,
      head: { state: { height: 100 } },
      statusOf: (peer: number) => ({ finalHeight: told[peer] ?? 100 }),
    },
    network: { peers: () => reached.map((index) => ({ peer: index, greeted: true, validator: index })) },
    validator,
  }
  const found = readinessOf(sources as unknown as Parameters<typeof readinessOf>[0])
  return found.isReady ? 'ready' : found.code
}

test('a validator is ready if a quorum is here, itself included', () => {
  assert.equal(readiness([1, 2], { validator: 0 }), 'ready')
  assert.equal(readiness([1], { validator: 0 }), 'no-quorum')
})

test('a follower is ready if it has every block that one validator knows of', () => {
  assert.equal(readiness([1]), 'ready')
  assert.equal(readiness([]), 'no-validators')
  assert.equal(readiness([1], { behind: 50 }), 'catching-up')
})

test('a new follower is not ready while the only validator that it has met is ahead', () => {
  assert.equal(readiness([0], { told: [500] }), 'catching-up')
  assert.equal(readiness([0, 1], { told: [0, 102] }), 'catching-up')
  assert.equal(readiness([0], { told: [101] }), 'ready')
})

test('one validator of a quorum cannot make a follower look behind', () => {
  assert.equal(readiness([0, 1, 2], { told: [500] }), 'ready')
})
