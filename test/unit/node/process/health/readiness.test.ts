import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rulesOfSet, setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { factsOf, LagWatch, syncStatusOf } from '../../../../../src/node/process/health/sync-status.ts'
import { genesisOf } from '../../../../support/set-changes.ts'

const rules = rulesOfSet(setOfGenesis(genesisOf([1, 1, 1, 1])), 'byzantine')

/** @param reached validators that told their heights.
 *  @param options.behind by credible claims; `told`: the height that each validator tells. */
function readiness(
  reached: readonly number[],
  {
    validator,
    behind = 0,
    told = [],
    relayed = [],
    silent = [],
    hasRelay = relayed.length > 0,
    height = 100,
    lag = new LagWatch(() => 0),
    isCutOff = false,
  }: {
    validator?: number
    behind?: number
    told?: number[]
    relayed?: number[]
    silent?: number[]
    hasRelay?: boolean
    height?: number
    lag?: LagWatch
    isCutOff?: boolean
  } = {},
) {
  const sources = {
    replica: {
      sets: { newest: rules, newerRules: undefined, isOutdated: false },
      anchor: { height: 0, isTied: true, reachedHeight: 0 },
      bestKnownHeight: height + behind,
      head: { state: { height } },
      claimedHeights: new Map(told.entries()),
      synchrony: { away: { isCutOff } },
    },
    network: {
      peers: () => [
        ...reached.map((index) => ({ greeted: true, validator: index, isSilent: silent.includes(index) })),
        ...(hasRelay ? [{ greeted: true }] : []),
      ],
    },
    presence: { relayed: () => relayed },
    lag,
    validator,
  }
  const found = syncStatusOf(factsOf(sources as unknown as Parameters<typeof factsOf>[0])).readiness
  return found.isReady ? 'ready' : found.code
}

test('a validator is ready if a quorum is here, itself included', () => {
  assert.equal(readiness([1, 2], { validator: 0 }), 'ready')
  assert.equal(readiness([1], { validator: 0 }), 'no-quorum')
})

test('a validator whose quorum responds later than the delay bound is not ready', () => {
  assert.equal(readiness([1, 2, 3], { validator: 0, isCutOff: true }), 'no-quorum')
  assert.equal(readiness([1, 2, 3], { isCutOff: true }), 'ready', 'a node without a vote only follows')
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

test('validators that are heard through peers count like connected ones', () => {
  assert.equal(readiness([], { relayed: [2] }), 'ready')
  assert.equal(readiness([], { relayed: [2], told: [0, 0, 500] }), 'catching-up')
  assert.equal(readiness([], { relayed: [1, 2], validator: 0 }), 'ready')
  assert.equal(readiness([1], { relayed: [2], validator: 0 }), 'ready')
  assert.equal(readiness([1], { relayed: [1], validator: 0 }), 'no-quorum')
})

test('a node whose relay hears no validator, or that has lost its relay, is not ready', () => {
  assert.equal(readiness([], { hasRelay: true }), 'no-validators')
  assert.equal(readiness([], { relayed: [1, 2, 3], hasRelay: false }), 'no-validators')
})

test('a frozen validator does not count, although it is connected', () => {
  assert.equal(readiness([1, 2], { validator: 0, silent: [2] }), 'no-quorum')
})

test('a node that lacks one block for 30 s is not ready, also if its connections break meanwhile', () => {
  let nowMs = 0
  const lag = new LagWatch(() => nowMs)
  const after = (ms: number, reached: number[], height: number, tip: number) => {
    nowMs += ms
    return readiness(reached, { lag, height, told: [tip] })
  }
  assert.equal(after(0, [0], 100, 101), 'ready')
  assert.equal(after(30_000, [0], 101, 102), 'ready', 'a node that keeps up may always be one block behind')
  assert.equal(after(20_000, [], 101, 102), 'no-validators')
  assert.equal(after(10_000, [0], 101, 102), 'ready')
  assert.equal(after(1, [0], 101, 102), 'catching-up')
  assert.equal(after(1, [0], 102, 102), 'ready')
})
