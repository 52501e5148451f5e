import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PeerScores } from '../../../../../src/node/network/peers/peer-scores.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

const outsider = 'outsider' as PeerId
const validator = 'validator' as PeerId
const rules = { framesPerSecond: 100, bytesPerSecond: 10_000, banMs: 300_000, trustedBanMs: 10_000 }

function aConduct(changes: Partial<typeof rules> = {}) {
  const clock = { ms: 0 }
  const cutOff: PeerId[] = []
  const peerScores = new PeerScores({
    rules: { ...rules, ...changes },
    isTrusted: (peer) => peer === validator,
    now: () => clock.ms,
    onBanned: (peer) => cutOff.push(peer),
  })
  return { peerScores, clock, cutOff }
}

test('cuts a peer off at its tenth fault in quick succession, and not at the ninth', () => {
  const { peerScores, clock, cutOff } = aConduct()
  for (let fault = 1; fault <= 9; fault++) {
    clock.ms += 100
    peerScores.penalize(outsider, 'bad')
  }
  assert.deepEqual(cutOff, [])
  assert.equal(peerScores.isBanned(outsider), false)
  peerScores.penalize(outsider, 'bad')
  assert.deepEqual(cutOff, [outsider])
  assert.equal(peerScores.isBanned(outsider), true)
  assert.equal(peerScores.invalidCountOf(outsider), 10)
})

test('forgives faults that are rare', () => {
  const { peerScores, clock, cutOff } = aConduct()
  for (let fault = 1; fault <= 100; fault++) {
    clock.ms += 20_000
    peerScores.penalize(outsider, 'bad')
  }
  assert.deepEqual(cutOff, [])
})

test('bans a validator for less time than an untrusted peer, and resets the score of each', () => {
  const { peerScores, clock } = aConduct()
  for (const peer of [outsider, validator])
    for (let fault = 1; fault <= 10; fault++) peerScores.penalize(peer, 'bad')
  clock.ms = rules.trustedBanMs - 1
  assert.equal(peerScores.isBanned(validator), true)
  clock.ms = rules.trustedBanMs
  assert.equal(peerScores.isBanned(validator), false)
  assert.equal(peerScores.isBanned(outsider), true)
  assert.equal(peerScores.pointsOf(validator), 0)
  clock.ms = rules.banMs
  assert.equal(peerScores.isBanned(outsider), false)
})

test('lets through four seconds of a peer’s rate at once, then its rate', () => {
  const { peerScores, clock } = aConduct()
  const burst = () => {
    let count = 0
    while (peerScores.allowFrame(outsider, 1, 'votes')) count += 1
    return count
  }
  assert.equal(burst(), 400)
  clock.ms += 1_000
  assert.equal(burst(), 100)
})

test('counts bytes as well as frames', () => {
  const { peerScores, clock } = aConduct()
  assert.equal(peerScores.allowFrame(outsider, 40_000, 'votes'), true)
  assert.equal(peerScores.allowFrame(outsider, 1_000, 'votes'), false)
  clock.ms += 100
  assert.equal(peerScores.allowFrame(outsider, 1_000, 'votes'), true)
})

test('drops what is over the rate without a cut, until it is a flood', () => {
  const { peerScores, cutOff } = aConduct()
  let dropped = 0
  while (cutOff.length === 0) if (!peerScores.allowFrame(outsider, 1, 'votes')) dropped += 1
  assert.ok(dropped >= 1_500 && dropped <= 2_500, `${dropped} dropped`)
  assert.equal(peerScores.allowFrame(validator, 1, 'votes'), true, 'others are not touched')
})

test('does not cut a validator off for a flood, which it may only hand on, but drops what is too much', () => {
  const { peerScores, cutOff } = aConduct()
  let dropped = 0
  for (let frame = 0; frame < 10_000; frame++)
    if (!peerScores.allowFrame(validator, 1, 'batches')) dropped += 1
  assert.ok(dropped > 9_000)
  for (let request = 0; request < 10_000; request++) peerScores.allowRequest(validator)
  assert.equal(peerScores.allowMessages(validator, 1_000), false)
  assert.deepEqual(cutOff, [])
  assert.equal(peerScores.allowFrame(validator, 1, 'votes'), true, 'votes have a rate of their own')
})

test('remembers a bounded number of peers', () => {
  const { peerScores } = aConduct()
  peerScores.penalize(outsider, 'bad')
  for (let peer = 0; peer < 2_000; peer++) peerScores.allowRequest(`p${peer}` as PeerId)
  assert.equal(peerScores.invalidCountOf(outsider), 0)
})
