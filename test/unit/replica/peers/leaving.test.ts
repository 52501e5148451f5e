import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leavingOf } from '../../../../src/replica/peers/leaving.ts'

/** A node whose validator left at height 9, and which has block 12. */
function leaving({ power = 2, pinnedBatches = 0, knownFinal = 12 }) {
  return leavingOf({
    sets: { leftAt: () => 9, newest: { thresholds: { faultyMax: 1 } } },
    keys: { votingKey: 'key' },
    head: { state: { height: 12 } },
    heights: { powerAt: () => power, knownFinal },
    mempool: { stats: () => ({ pinnedBatches }), logged: { count: 0 } },
  })
}

test('an outgoing validator may stop once enough others have its last block, its messages are final, and it has caught up', () => {
  assert.equal(leaving({}).mayStop, true)
  assert.equal(leaving({ knownFinal: 13 }).mayStop, true)
  assert.equal(leaving({ power: 1 }).mayStop, false)
  assert.equal(leaving({ pinnedBatches: 1 }).mayStop, false)
  // One of the missing blocks may have made it a validator again.
  assert.equal(leaving({ knownFinal: 14 }).mayStop, false)
})
