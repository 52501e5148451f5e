import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SyncProgress } from '../../../../../src/node/process/health/sync-status.ts'

test('a node that catches up reports the time left for the headers, and then for the blocks', () => {
  const replica = {
    anchor: { height: 500, reachedHeight: 500 },
    head: { state: { height: 0 } },
    bestKnownHeight: 1_000,
  }
  let nowMs = 0
  const sync = new SyncProgress({ replica, lost: { height: 0 } }, () => nowMs)
  const reasonAt = (height: number, reachedHeight: number, code = 'catching-up') => {
    nowMs += 10_000
    replica.head.state.height = height
    replica.anchor.reachedHeight = reachedHeight
    return sync.describe({ isReady: false, code, reason: 'behind' }).reason
  }
  assert.deepEqual(
    [reasonAt(0, 500), reasonAt(0, 400), reasonAt(100, 101), reasonAt(200, 300)],
    ['behind', 'behind (20% done, about 40 s left)', 'behind', 'behind (20% done, about 80 s left)'],
  )
  assert.deepEqual([reasonAt(300, 0, 'disk-stalled'), reasonAt(400, 0)], ['behind', 'behind'])
})
