// The distance from which a leader signs its pool commitment last (protocol K3).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { lowestRoundTrip } from '../../../../../src/node/replica/peers/round-trip.ts'
import { CommitmentTiming } from '../../../../../src/node/replica/voting/commitment-timing.ts'

/** Returns whether signing last is worthwhile at each height, given that height's round trip. */
function verdictsOf(...samples: (readonly [height: number, roundTripMs: number])[]): boolean[] {
  const powers = [1, 1, 1, 1]
  const context = { height: 0, nextVoters: { powers, thresholds: thresholdsOf(powers, 'byzantine') } }
  let roundTripMs = 0
  const timing = new CommitmentTiming({
    core: { context },
    clock: { elapsedMs: () => 0 },
    roundTripMs: lowestRoundTrip({ context }, () => roundTripMs),
    patienceMs: Number.POSITIVE_INFINITY,
  })
  timing.startSigning()()
  return samples.map((sample) => {
    context.height = sample[0]
    roundTripMs = sample[1]
    return timing.isWorthwhile
  })
}

test('validators are distant from a round trip above 50 ms, once it has been measured', () => {
  assert.deepEqual(verdictsOf([1, 0], [2, 51], [3, 50]), [false, true, false])
})

test('near validators that answer pings late do not count as distant', () => {
  assert.deepEqual(verdictsOf([1, 2], [2, 200], [1_001, 200]), [false, false, false])
})

test('a low round trip is forgotten after 1,000 heights', () => {
  assert.deepEqual(verdictsOf([1, 2], [1_002, 200]), [false, true])
})
