import assert from 'node:assert/strict'
import { test } from 'node:test'
import { notifyFollowers } from '../../../../src/node/process/follower-announcements.ts'
import { aChain } from '../network/signed-frames.ts'

const chain = aChain()
const final = chain.finalBlock()

/** A validator whose blocks `becomes` makes final. Its clock stands until `pass`. */
function aValidator({ self = 0, hasVote = true, bestKnownHeight = 1 }) {
  const told: string[][] = []
  let timers: { readonly atMs: number; readonly action: () => void }[] = []
  let nowMs = 0
  let listener = (_event: object) => {}
  const end = notifyFollowers({
    network: {
      notifyFollowers: (frames) => {
        for (const frame of frames) assert.ok(chain.verifier().verifyFrame(frame).ok, frame.kind)
        told.push(frames.map(({ kind }) => kind))
      },
    },
    replica: {
      bestKnownHeight,
      sets: { voterAt: () => (hasVote ? self : undefined) },
      onFinal: (given) => {
        listener = given
        return () => {
          listener = () => {}
        }
      },
    },
    votingKey: chain.genesis.validators[0]?.votingKey,
    clock: {
      elapsedMs: () => nowMs,
      schedule: (delayMs, action) => {
        const timer = { atMs: nowMs + delayMs, action }
        timers.push(timer)
        return () => {
          timers = timers.filter((other) => other !== timer)
        }
      },
    },
  })
  const pass = (ms = 10_000) => {
    nowMs += ms
    const due = timers.filter(({ atMs }) => atMs <= nowMs)
    timers = timers.filter(({ atMs }) => atMs > nowMs)
    for (const { action } of due) action()
  }
  return { told, becomes: () => listener({ height: 1, final }), pass, end }
}

test('the maker of a block sends it to followers with its finalization, in valid frames', () => {
  const { told, becomes } = aValidator({})
  becomes()
  assert.deepEqual(told, [['proposal', 'certificate']])
})

test('the others send the finalization a little later, once: a follower may not reach the maker', () => {
  const { told, becomes, pass, end } = aValidator({ self: 1 })
  becomes()
  pass(59)
  assert.deepEqual(told, [], 'the maker tells sooner')
  pass(1)
  assert.deepEqual(told, [['certificate']])
  pass()
  becomes()
  end()
  pass()
  becomes()
  assert.equal(told.length, 1)
})

test('under load the others send some finalizations, and the last one', () => {
  const { told, becomes, pass } = aValidator({ self: 1 })
  for (let block = 0; block < 30; block++) {
    becomes()
    pass(100)
  }
  assert.equal(told.length, 10)
  for (const _ of [1, 2, 3]) pass(300)
  assert.equal(told.length, 12)
})

test('nobody hears of old blocks that a validator fetches, or from a node without a vote', () => {
  for (const given of [{ bestKnownHeight: 2 }, { hasVote: false }, { self: 1, bestKnownHeight: 2 }]) {
    const { told, becomes, pass } = aValidator(given)
    becomes()
    pass()
    assert.deepEqual(told, [])
  }
})
