import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leavingOf } from '../../../../../src/node/replica/peers/leaving.ts'

/** A node whose validator left at height 9, and which by default has block 12. */
function leaving({ power = 2, pinnedBatches = 0, logged = 0, height = 12, knownFinal = height }) {
  return leavingOf({
    sets: { leftAt: () => 9, newest: { thresholds: { faultyMax: 1 } } },
    keys: { votingKey: 'key' },
    head: { state: { height } },
    heights: { powerAt: (at) => (at < 8 ? 4 : power), knownFinal },
    mempool: { stats: () => ({ pinnedBatches }), logged: { count: logged } },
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

test('an outgoing validator must not stop while its submission log has messages', () => {
  const { waiting, mayStop } = leaving({ logged: 3 })
  assert.deepEqual([waiting, mayStop], [1, false])
})

test('a validator is not outgoing until it has the last block of its term', () => {
  assert.equal(leaving({ height: 7 }), undefined)
  assert.equal(leaving({ height: 8 }).mayStop, true)
})
