import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HeldBatches } from '../../../../src/replica/blocks/held-batches.ts'
import type { Batch, BatchId } from '../../../../src/types/index.ts'

const aBatch = (id: string) => ({ id }) as Batch
const idOf = (id: string) => id as BatchId

function inHand(pooled: readonly Batch[] = []): HeldBatches {
  return new HeldBatches({ get: (id) => pooled.find((batch) => batch.id === id) })
}

test('a batch is in hand while the pool has it, or has not answered yet', () => {
  const batches = inHand([aBatch('pooled')])
  assert.equal(batches.get(idOf('pooled'))?.id, 'pooled')
  batches.offer(aBatch('offered'))
  assert.equal(batches.get(idOf('offered'))?.id, 'offered')
  batches.answered(idOf('offered'))
  assert.equal(batches.get(idOf('offered')), undefined)
})

test('a batch that a block needs is kept when it arrives, until the height is over', () => {
  const batches = inHand()
  batches.arrived(aBatch('early'))
  batches.need(idOf('needed'))
  assert.equal(batches.get(idOf('needed')), undefined)
  batches.arrived(aBatch('needed'))
  batches.need(idOf('needed'))
  assert.deepEqual([batches.get(idOf('early')), batches.get(idOf('needed'))?.id], [undefined, 'needed'])
  batches.settle(1)
  assert.deepEqual([batches.get(idOf('needed')), batches.isNeeded(idOf('needed'))], [undefined, false])
})

test('a listed batch is kept until the height of the last commitment that lists it is final', () => {
  const batches = inHand()
  batches.list(7, [aBatch('twice'), aBatch('once')])
  batches.list(8, [aBatch('twice')])
  assert.deepEqual(batches.doneAt(7), ['once'])
  assert.deepEqual([batches.isKeptAt(idOf('twice'), 7), batches.isKeptAt(idOf('once'), 7)], [true, false])
  batches.settle(7)
  assert.deepEqual([batches.get(idOf('twice'))?.id, batches.get(idOf('once'))], ['twice', undefined])
})
