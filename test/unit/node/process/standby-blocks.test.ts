// When a closed validator asks for an empty block, so that followers can confirm the validators (protocol C7).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { keepLastBlockRecent } from '../../../../src/node/process/standby-blocks.ts'
import { ValidatorSets } from '../../../../src/node/replica/index.ts'
import { aChain } from '../network/signed-frames.ts'

const sets = new ValidatorSets(aChain({ count: 4 }).genesis)
const [anna, ben, cleo, dan] = [...sets.members].map(([peer, validator]) => ({ peer, validator }))
const standby = { peer: 'standby', validator: cleo.validator }
const fiveMinutes = 300_000

/** The number of requests in two polls. */
function requests({
  self = anna,
  peers = [ben, standby],
  relayed = [],
  height = 7,
  ageMs = fiveMinutes,
  confirmsValidators = true,
}) {
  let count = 0
  const timers = new Set<() => void>()
  const schedule = (_: number, action: () => void) => {
    timers.add(action)
    return () => timers.delete(action)
  }
  const head = { state: { height, time: 0 } }
  const stop = keepLastBlockRecent(
    {
      network: { peerId: self.peer, peers: () => peers, confirmsValidators },
      replica: { sets, head, validator: self.validator, requestBlock: () => count++ },
      presence: { relayed: () => relayed },
    },
    { nowMs: () => ageMs, schedule },
  )
  for (let poll = 0; poll < 2; poll++) for (const action of [...timers]) if (timers.delete(action)) action()
  stop()
  assert.equal(timers.size, 0)
  return count
}

test('a closed quorum that depends on a standby produces a block every five minutes', () => {
  for (const situation of [
    {},
    { height: 0, ageMs: 0 },
    { self: standby, peers: [anna, ben] },
    { peers: [ben, standby, { ...cleo, isSilent: true }] },
    { peers: [standby], relayed: [ben.validator] },
  ])
    assert.equal(requests(situation), 2, JSON.stringify(situation))
})

test('an idle chain stays idle unless followers need a block to confirm its validators', () => {
  for (const situation of [
    { ageMs: fiveMinutes - 1 },
    { confirmsValidators: false },
    { peers: [ben, standby, cleo] },
    { peers: [ben, standby, dan] },
    { relayed: [dan.validator] },
    { peers: [standby] },
    { self: { peer: 'follower' }, peers: [anna, ben, standby] },
  ])
    assert.equal(requests(situation), 0, JSON.stringify(situation))
})
