import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readinessNote } from '../../../../../src/state/membership/collect.ts'
import { ChainTimes } from '../../../../../src/node/process/health/chain-times.ts'

test('the oldest date and the block rate cost two reads, and follow pruning and idleness', async () => {
  const height = 600_000_000
  let [nowMs, readCount] = [50 * height, 0]
  const replica = { head: { state: { height, time: nowMs } }, bestKnownHeight: height }
  const readHeader = async (at: number) => {
    readCount += 1
    return { header: { time: 50 * at } }
  }
  const store = { firstHeight: 1, readHeader }
  const times = new ChainTimes({ replica, store, nowMs: () => nowMs } as never)
  await times.refresh()
  await times.refresh()
  assert.deepEqual([times.firstBlockTime, times.blocksPerDay, readCount], [50, 1_728_000, 2])
  store.firstHeight = 100
  assert.equal(times.firstBlockTime, undefined)
  await times.refresh()
  nowMs += 50 * 256
  assert.deepEqual([times.firstBlockTime, times.blocksPerDay], [5_000, 864_000])
  replica.bestKnownHeight += 1_000
  assert.equal(times.blocksPerDay, 1_728_000, 'a node that lags does not take the chain for idle')
})

test('a readiness confirmation states its life at the current block rate', () => {
  assert.match(readinessNote({ eraBlocks: 0 }, 95 * 86_400), /65536 blocks \(about 12 minutes .* or one hour/)
  assert.match(readinessNote({ eraBlocks: 8_192 }, 95 * 86_400), /8191 blocks \(about 86 s /)
  assert.match(readinessNote({ eraBlocks: 0 }, undefined), /65536 blocks or one hour/)
})
