import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Message } from '../../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'

/** A pending batch of these messages, and their ids. */
function pooled(builder: ChainBuilder, messages: readonly Message[], isPinned = true) {
  const batch = builder.batch(messages)
  const added = builder.mempool.add({ batch, receivedAt: 1, from: { kind: 'local' }, isPinned })
  assert.equal(added.kind, 'added')
  return batch
}

test('messages that expire while they wait are remembered as expired, like those that expire in the block itself', async () => {
  const builder = await ChainBuilder.create()
  const waiting = pooled(builder, [
    aMessage('too late', { expiresAt: 1 }),
    aMessage('in time', { expiresAt: 2 }),
    aMessage('any time'),
  ])
  const [late = '', inTime = '', any = ''] = waiting.messageIds
  const event = await builder.addBlock({ messages: [aMessage('another')] })
  assert.deepEqual(event.expired, [late])
  assert.deepEqual(builder.store.refusalOf(late as never)?.state, 'expired')
  assert.equal(builder.store.refusalOf(late as never)?.reason, 'its expiresAt passed')
  const next = await builder.addBlock({ batches: [waiting] })
  assert.deepEqual([next.messageIds, next.expired], [[inTime, any], [late]])
  assert.equal(builder.store.refusalOf(inTime as never), undefined)
})

test('a message is not reported as expired while a renewed copy of it is pending', async () => {
  const builder = await ChainBuilder.create({ rules: { protocol: 3, eraBlocks: 16 } })
  const [old, renewed] = [1, 12].map((lastHeight) => pooled(builder, [aMessage('renewed', { lastHeight })]))
  assert.deepEqual((await builder.addBlock()).expired, [])
  assert.deepEqual((await builder.addBlock({ batches: [old] })).expired, [])
  assert.deepEqual((await builder.addBlock({ batches: [renewed] })).messageIds, old.messageIds)
})

test("the end of another node's lease is not reported as an expiry, because that node renews it", async () => {
  const builder = await ChainBuilder.create({ rules: { protocol: 3, eraBlocks: 16 } })
  const messages = [
    aMessage('late', { expiresAt: 1 }),
    aMessage('in time', { expiresAt: 3 }),
    aMessage('any time'),
  ]
  const leased = (lastHeight: number) => messages.map((message) => ({ ...message, lastHeight }))
  const old = pooled(builder, leased(1), false)
  const [late, ...renewable] = old.messageIds
  assert.deepEqual((await builder.addBlock()).expired, [late], 'in the pool')
  assert.deepEqual((await builder.addBlock({ batches: [old] })).expired, [late], 'in a block')
  for (const id of renewable) assert.equal(builder.store.refusalOf(id), undefined)
  assert.deepEqual((await builder.addBlock({ messages: leased(3) })).messageIds, renewable)
})

test('a node reports a message of its own as expired if it has not renewed the lease', async () => {
  const builder = await ChainBuilder.create({ rules: { protocol: 3, eraBlocks: 16 } })
  const own = pooled(builder, [aMessage('own', { lastHeight: 1 })])
  assert.deepEqual((await builder.addBlock()).expired, own.messageIds)
})

test('evidence against one who is convicted already is refused with that reason, in the pool and in a block', async () => {
  const builder = await ChainBuilder.create()
  const reason = 'evidence against validator 2 is already in the chain'
  const other = builder.evidenceMessage(2, { view: 1 })
  const waiting = pooled(builder, [other, aMessage('any time')])
  const [id = ''] = waiting.messageIds
  const first = await builder.addBlock({ messages: [builder.evidenceMessage(2)] })
  assert.deepEqual(first.refused, [{ id, reason }])
  const second = await builder.addBlock({ batches: [waiting] })
  assert.deepEqual(second.refused, [{ id, reason }])
  assert.equal(builder.store.refusalOf(id as never)?.reason, reason)
})
