import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PeerStatus, SetRules } from '../../../../../src/core/codec/index.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { PeerHeights } from '../../../../../src/node/replica/peers/peer-heights.ts'
import type { Hash, PeerId, Validator } from '../../../../../src/core/types/index.ts'

function heightsOf(
  powers: number[],
  faultModel: 'byzantine' | 'crash' = 'byzantine',
  provenFrom = 0,
  vouched: readonly [PeerId, number][] = [],
): PeerHeights {
  const validators = powers.map((power, index) => ({ peerId: peerOf(index), power }) as Validator)
  const members = new Map(validators.map(({ peerId }, index) => [peerId, index]))
  const newest = { set: { validators }, powers, thresholds: thresholdsOf(powers, faultModel) } as SetRules
  for (const [peer, validator] of vouched) members.set(peer, validator)
  return new PeerHeights({ newest, members, provenFrom })
}

function peerOf(validator: number): PeerId {
  return `validator ${validator}` as PeerId
}

function statusAt(finalHeight: number, working = finalHeight + 1): PeerStatus {
  const holding = { height: working, view: 0, commitments: [], views: [] }
  return { genesisHash: '' as Hash, finalBlockId: '' as PeerStatus['finalBlockId'], finalHeight, holding }
}

test('no height is trusted that only the tolerated Byzantine power claims', () => {
  const heights = heightsOf([1, 1, 1, 1])
  heights.note(peerOf(0), statusAt(1_000_000_000))
  assert.equal(heights.knownFinal, 0)
  heights.note(peerOf(1), statusAt(7))
  assert.equal(heights.knownFinal, 7)
  heights.note(peerOf(2), statusAt(9))
  assert.equal(heights.knownFinal, 9)
})

test('one validator is trusted if no fault is tolerated', () => {
  const heights = heightsOf([1, 1, 1], 'crash')
  heights.note(peerOf(2), statusAt(5))
  assert.equal(heights.knownFinal, 5)
})

test('a height is final in every quorum once it is proven, or more than the tolerated failures claim it', () => {
  const heights = heightsOf([1, 1, 1], 'crash', 4)
  const areFinal = () => [3, 4, 5].map((height) => heights.isFinalInEveryQuorum(height))
  heights.noteHeartbeat(peerOf(2), 5)
  assert.deepEqual(areFinal(), [true, false, false])
  heights.note(peerOf(1), statusAt(4))
  assert.deepEqual(areFinal(), [true, true, false])
})

test('heights of untrusted peers do not count, and the oldest are evicted', () => {
  const heights = heightsOf([1, 1, 1], 'crash')
  heights.note(peerOf(0), statusAt(3))
  for (let outsider = 0; outsider <= 1_002; outsider++)
    heights.note(`outsider ${outsider}` as PeerId, statusAt(1_000 + outsider))
  assert.equal(heights.knownFinal, 3)
  assert.equal(heights.statusOf('outsider 0' as PeerId), undefined)
  assert.equal(heights.statusOf('outsider 1' as PeerId)?.finalHeight, 1_001)
  assert.equal(heights.statusOf(peerOf(0))?.finalHeight, 3)
})

test('all blocks before a proven set are final, whoever claims less', () => {
  const heights = heightsOf([1, 1, 1], 'byzantine', 20)
  assert.equal(heights.knownFinal, 19)
  heights.note(peerOf(0), statusAt(7))
  assert.equal(heights.knownFinal, 19)
  heights.note(peerOf(1), statusAt(25))
  assert.equal(heights.knownFinal, 25)
})

test('who says that a height is final counts once, with any of its nodes', () => {
  const standby = 'standby' as PeerId
  const heights = heightsOf([1, 0, 2], 'byzantine', 0, [[standby, 2]])
  heights.note(peerOf(0), statusAt(6))
  heights.note(peerOf(1), statusAt(7))
  assert.deepEqual([heights.powerAt(6), heights.powerAt(7)], [1, 0])
  heights.note(standby, statusAt(7))
  assert.deepEqual([heights.powerAt(6), heights.powerAt(7)], [3, 2])
  heights.note(peerOf(2), statusAt(7))
  assert.equal(heights.powerAt(7), 2)
})
