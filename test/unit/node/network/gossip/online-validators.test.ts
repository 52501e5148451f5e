import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OnlineValidators } from '../../../../../src/node/network/gossip/online-validators.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import { aChain } from '../signed-frames.ts'

const chain = aChain()

/** The first of four validators. It hears all nodes but the last validator's own. */
function aValidator({ reachesQuorum = true, isSynchronous = false, hasStandby = false } = {}) {
  const members = new Map(['a', 'b', 'c', 'd'].map((peer, index) => [peer as PeerId, index]))
  if (hasStandby) members.set('standby' as PeerId, 3)
  const tip = { final: 0 }
  const online = new OnlineValidators({
    self: 'a' as PeerId,
    sets: { members },
    handler: { heightWindow: () => tip },
    isHeard: (peer) => peer !== 'd',
    reachesQuorum: () => reachesQuorum,
    isSynchronous,
  })
  const commitment = chain.commitment({ validator: 3, height: 1 })
  const commitVia = (from: string) =>
    online.noteFrame({ kind: 'pool-commitment', commitment }, from as PeerId)
  return { online, tip, commitVia }
}

test('an offline validator needs no frames, unless a quorum is missing or delays are bounded', () => {
  const counts = [{}, { reachesQuorum: false }, { isSynchronous: true }].map((given) =>
    aValidator(given).online.count(),
  )
  assert.deepEqual(counts, [2, 3, 3])
})

test('a validator whose commitments come through a relay is online without heartbeats', () => {
  const { online, tip, commitVia } = aValidator()
  commitVia('sentry')
  tip.final = 64
  assert.equal(online.count(), 3)
  tip.final = 65
  assert.equal(online.count(), 2)
})

test("a connected standby's commitments do not make its validator's other node online", () => {
  const { online, commitVia } = aValidator({ hasStandby: true })
  commitVia('standby')
  assert.equal(online.count(), 3)
})
