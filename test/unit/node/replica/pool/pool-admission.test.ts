import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { releaseOf, trailerOf } from '../../../../../src/core/codec/index.ts'
import { aMessage } from '../../../../support/chain-builder.ts'
import { aPoolNode } from '../../../../support/submissions.ts'

const from = { kind: 'peer', peer: 'someone' }

async function anAdmission(options = {}) {
  const node = await aPoolNode(options)
  const { chain, mempool, admission } = node
  return {
    ...node,
    admission,
    after: (predecessor, text, fields) => chain.batch([aMessage(text, fields), trailerOf([predecessor.id])]),
    /** Resolves when the orphans that the batch frees are admitted too. */
    receive: async (batch) => {
      const { kind } = await admission.offer({ batch, from, isPinned: false })
      await node.clock.pass(10)
      return kind
    },
    pooled: () => [...mempool.inOrder()].map(({ batch }) => `${Buffer.from(batch.messages[0].data)}`),
  }
}

test('whoever lists the pool can wait for batches that just came, but not for many', async () => {
  const { chain, mempool, admission } = await anAdmission()
  const offer = (count: number, name: string) => {
    const batches = Array.from({ length: count }, (_, at) => chain.batch([aMessage(`${name} ${at}`)]))
    return Promise.all(batches.map((batch) => admission.offer({ batch, from, isPinned: false })))
  }
  await admission.settled()
  const few = offer(3, 'few')
  assert.equal(mempool.held().size, 0)
  await admission.settled()
  assert.equal(mempool.held().size, 3)
  await few
  const many = offer(200, 'many')
  await admission.settled()
  assert.ok(mempool.held().size < 203)
  await many
})

test('whoever lists the pool waits for no long look-up, also if it runs already', async () => {
  const { chain, mempool, admission } = await anAdmission()
  const offer = (count: number, messageCount: number) =>
    Array.from({ length: count }, (_, batch) => {
      const messages = Array.from({ length: messageCount }, (_, at) => aMessage(`${count} ${batch} ${at}`))
      return admission.offer({ batch: chain.batch(messages), from, isPinned: false })
    })
  for (const [count, messageCount] of [
    [100, 1],
    [2, 1_001],
  ]) {
    const before = mempool.held().size
    const offers = offer(count, messageCount)
    // The look-up of the others begins with that.
    await offers[0]
    await admission.settled()
    assert.equal(mempool.held().size, before + 1, `${count} batches of ${messageCount}`)
    await Promise.all(offers)
  }
})

test('the bytes of peers’ batches that wait for admission are bounded', async () => {
  const { chain, admission } = await anAdmission()
  const large = 'x'.repeat(250_000)
  const batches = Array.from({ length: 150 }, (_, number) =>
    chain.batch([aMessage(`${number} 1 ${large}`), aMessage(`${number} 2 ${large}`)]),
  )
  const results = batches.map((batch) => admission.offer({ batch, from, isPinned: false }))
  const [own] = [chain.batch([aMessage('own')])]
  assert.ok(own)
  assert.equal(admission.addOwn(own).kind, 'added')
  await Promise.all(results)
  assert.ok(admission.droppedCount >= 10 && admission.droppedCount <= 30, `${admission.droppedCount} dropped`)
  const [first] = batches
  assert.ok(first)
  assert.notEqual(
    (await admission.offer({ batch: first, from, isPinned: false })).kind,
    'refused',
    'room again',
  )
})

test('a batch stays out of the pool until its predecessor is in the pool or in the chain', async () => {
  const { chain, batches, mempool, after, receive, pooled, finalize } = await anAdmission()
  const first = chain.batch([aMessage('1')])
  const second = after(first, '2')
  const third = after(second, '3')
  assert.deepEqual([await receive(third), await receive(second), pooled()], ['orphan', 'orphan', []])
  assert.equal(batches.get(third.id), third, 'a block under vote may need it')
  await receive(first)
  assert.deepEqual(pooled(), ['1', '2', '3'])
  assert.equal(new Set(mempool.held().values()).size, 3, 'each counts as received after the one before')

  const unseen = chain.batch([aMessage('unseen')])
  await receive(after(unseen, 'early'))
  await finalize({ batches: [first, second, third, unseen] })
  await receive(after(third, 'late'))
  assert.deepEqual(pooled(), ['early', 'late'])
})

test('a predecessor that no block can use frees its successor', async () => {
  const { chain, after, receive, pooled, finalize } = await anAdmission()
  await finalize({ messages: [aMessage('duplicate')] })
  const useless = chain.batch([aMessage('duplicate'), aMessage('duplicate')])
  await receive(after(useless, 'early'))
  assert.equal(await receive(useless), 'refused')
  await receive(after(useless, 'late'))
  assert.deepEqual(pooled(), ['early', 'late'])
})

test('an unknown predecessor frees its successor only when their author says so', async () => {
  const { chain, after, receive, pooled } = await anAdmission()
  const orphan = after({ id: '00'.repeat(32) }, 'orphan')
  assert.equal(await receive(orphan), 'orphan')
  const release = releaseOf([orphan.id], { nonce: 1, maxMessageBytes: 64 })
  await receive(chain.batch([release], 1))
  assert.deepEqual(pooled(), [])
  await receive(chain.batch([release]))
  assert.deepEqual(pooled(), ['orphan'])
})

test('an orphan is admitted if a validator lists it without its predecessor', async () => {
  const { chain, core, clock, after, receive, pooled } = await anAdmission()
  const first = chain.batch([aMessage('1')])
  const orphan = after(first, 'orphan')
  await receive(orphan)
  const pooledWith = async (height, batches) => {
    core.commitments.set(1, chain.commitment({ validator: 1, height, batches }))
    await clock.pass(600)
    return pooled()
  }
  assert.deepEqual(await pooledWith(1, [first, orphan]), [])
  assert.deepEqual(await pooledWith(2, [orphan]), [], 'the predecessor may be in block 1')
  assert.deepEqual(await pooledWith(1, [orphan]), ['orphan'])
})

test('batches that find no room try again after a block, and the smallest passes its author’s flood', async () => {
  const { chain, mempool, receive, pooled, finalize } = await anAdmission({ maxPoolBytes: 100_000 })
  const flood = Array.from({ length: 20 }, (_, at) => chain.batch([aMessage(`${at}`.padEnd(1_000))]))
  for (const batch of flood) await receive(batch)
  assert.equal(await receive(chain.batch([aMessage('quiet'.padEnd(900))])), 'refused')
  await finalize({ batches: flood.slice(0, 2) })
  assert.ok(pooled().includes('quiet'.padEnd(900)))
  for (let count = 0; count < 20; count++)
    await finalize({ batches: mempool.oldest(3).map(({ batch }) => batch) })
  assert.equal((await chain.store.batchHeights(flood.map(({ id }) => id))).includes(undefined), false)
})

test('a batch that found no room among spam enters once a validator lists it, and is not looked up until then', async () => {
  const { chain, core, clock, store, mempool, receive } = await anAdmission({ maxPoolBytes: 400_000 })
  mempool.reserveFor(['some validator'])
  for (let count = 0; count < 20; count++) await receive(chain.batch([aMessage(`spam ${count}`)]))
  const batch = chain.batch([aMessage('honest')])
  assert.equal(await receive(batch), 'refused')
  const lookups = mock.method(store, 'messagesSince')
  await receive(chain.batch([releaseOf([batch.id], { nonce: 1, maxMessageBytes: 64 })]))
  await clock.pass(1_100)
  assert.equal(lookups.mock.callCount(), 0)
  core.commitments.set(0, chain.commitment({ validator: 0, height: 1, batches: [batch] }))
  await clock.pass(600)
  assert.equal(mempool.get(batch.id), batch)
})

test('a follower’s own batch gets the room that a block frees, although smaller spam has waited longer', async () => {
  const { chain, admission, mempool, receive, finalize } = await anAdmission({ maxPoolBytes: 100_000 })
  const spam = Array.from({ length: 80 }, (_, at) => chain.batch([aMessage(`${at}`)]))
  for (const batch of spam) await receive(batch)
  const batch = chain.batch([aMessage('larger than the spam')])
  assert.equal((await admission.offer({ batch, from: { kind: 'author' }, isPinned: false })).kind, 'refused')
  await finalize({ batches: spam.slice(0, 3) })
  assert.equal(mempool.get(batch.id), batch)
})

test('orphans take bounded room', async () => {
  const { orphans, after, receive } = await anAdmission()
  for (let count = 0; count < 140; count++)
    await receive(after({ id: '00'.repeat(32) }, `${count}`.padEnd(250_000)))
  assert.equal(orphans.count, 132)
})

test('after a jam was cleared, a batch waits for its dropped predecessors, even if it was just released from others', async () => {
  const { chain, admission, receive, pooled } = await anAdmission()
  const [first, lost] = ['first', 'lost'].map((text) => chain.batch([aMessage(text)]))
  const second = chain.batch([aMessage('second'), aMessage('more'), trailerOf([first.id, lost.id])])
  admission.addOwn(chain.batch([aMessage('own')]))
  await receive(first)
  await receive(second)
  const released = receive(chain.batch([releaseOf([second.id], { nonce: 0, maxMessageBytes: 1_000 })]))
  assert.deepEqual(admission.dropOthers(), [first.id])
  await released
  assert.deepEqual(pooled(), ['own'])
  await receive(first)
  assert.deepEqual(pooled(), ['own', 'first', 'second'])
})
