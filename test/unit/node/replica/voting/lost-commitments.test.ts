import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LostCommitments } from '../../../../../src/node/replica/voting/lost-commitments.ts'
import type { Batch, BatchId, PoolCommitment } from '../../../../../src/core/types/index.ts'

function aValidator() {
  const [here, told]: [Set<string>, string[]] = [new Set(['a']), []]
  const at = { nowMs: 0, isWanted: true, areOthersThere: true, height: 4, lastBlock: { batchIds: ['final'] } }
  let poll = () => {}
  const lost = new LostCommitments({
    batches: { get: (id) => (here.has(id) ? ({} as Batch) : undefined) },
    clock: {
      elapsedMs: () => at.nowMs,
      schedule: (_, action) => {
        poll = action
        return () => {}
      },
    },
    fetch: (id) => told.push(`fetch ${id}`),
    isWanted: () => at.isWanted,
    areOthersThere: () => at.areOthersThere,
    head: { state: at },
    signing: { discardCommitment: async (signature) => void told.push(`strike ${signature}`) },
    onChange: () => told.push('begin again'),
    onFatal: (error) => assert.fail(String(error)),
  })
  const after = async (nowMs: number) => {
    at.nowMs = nowMs
    poll()
    await new Promise(setImmediate)
  }
  return { lost, here, told, at, after }
}

const commitment = (...ids: string[]) =>
  ({
    height: 5,
    signature: Uint8Array.of(5),
    entries: ids.map((batchId) => ({ batchId: batchId as BatchId })),
  }) as unknown as PoolCommitment

test('a commitment whose batches are there is sent', () => {
  const { lost, told } = aValidator()
  assert.equal(lost.isLost(commitment('a')), false)
  assert.deepEqual([lost.has(5), told], [false, []])
})

test('a commitment that was made ahead needs no batch of the block before', () => {
  assert.equal(aValidator().lost.isLost(commitment('a', 'final')), false)
})

test('one whose batch comes back is sent then', async () => {
  const { lost, here, told, after } = aValidator()
  assert.equal(lost.isLost(commitment('a', 'b')), true)
  assert.equal(lost.has(5), true)
  here.add('b')
  await after(500)
  assert.deepEqual(told, ['fetch b', 'begin again'])
  assert.equal(lost.has(5), false)
})

test('one that nobody has is given up after a minute, and not where somebody has it', async () => {
  for (const isWanted of [true, false]) {
    const { lost, told, at, after } = aValidator()
    at.isWanted = isWanted
    lost.isLost(commitment('b'))
    await after(59_000)
    assert.deepEqual(told, ['fetch b'])
    await after(61_000)
    assert.deepEqual(told, isWanted ? ['fetch b', 'strike 5', 'begin again'] : ['fetch b'])
  }
})

test('the minute counts only while the height is stalled and the others can report what they have', async () => {
  for (const condition of ['isWanted', 'areOthersThere'] as const) {
    const { lost, told, at, after } = aValidator()
    lost.isLost(commitment('b'))
    at[condition] = false
    await after(300_000)
    at[condition] = true
    await after(359_000)
    assert.deepEqual(told, ['fetch b'])
    await after(361_000)
    assert.deepEqual(told, ['fetch b', 'strike 5', 'begin again'])
  }
})

test('one of a height that is final is forgotten', async () => {
  const { lost, told, at, after } = aValidator()
  lost.isLost(commitment('b'))
  at.height = 5
  await after(61_000)
  assert.deepEqual([lost.has(5), told], [false, ['fetch b']])
})
