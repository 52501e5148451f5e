import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HeightContext, Input } from '../../../../../src/core/consensus/index.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { InputQueue } from '../../../../../src/node/replica/voting/input-queue.ts'

const work = (hasWork: boolean): Input => ({ kind: 'pool', hasWork })
const voters = { powers: [1], thresholds: thresholdsOf([1], 'byzantine') }
const contextOf = (height: number): HeightContext => ({
  height,
  leaders: [0],
  demoted: new Set(),
  voters,
  nextVoters: voters,
})

test('inputs of one turn are taken together, own ones first, as many as are wanted', async () => {
  const inputs = new InputQueue()
  const ready = inputs.ready()
  inputs.add(work(true), work(true))
  inputs.addFirst(work(false))
  await ready
  assert.deepEqual(inputs.take(2), [work(false), work(true)])
  assert.deepEqual(inputs.take(2), [work(true)])
})

test('the next height begins before all that waits, and replaces heights that never began', () => {
  const inputs = new InputQueue()
  inputs.beginHeight(contextOf(7))
  inputs.add(work(true))
  inputs.beginHeight(contextOf(8))
  assert.deepEqual(inputs.take(9), [{ kind: 'start-height', context: contextOf(8) }, work(true)])
})

test('a closed queue has nothing, and ends the wait for an input', async () => {
  const inputs = new InputQueue()
  const ready = inputs.ready()
  await Promise.resolve()
  await Promise.resolve()
  inputs.close()
  inputs.add(work(true))
  await ready
  await inputs.ready()
  assert.deepEqual(inputs.take(1), [])
})
