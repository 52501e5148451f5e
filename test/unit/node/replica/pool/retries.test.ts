// A node acknowledges a retry of any message that it holds, and calls none expired that may be final (protocol E4, CL7).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeEnvelope } from '../../../../../src/core/codec/index.ts'
import { mayHaveForgotten } from '../../../../../src/core/sequencing/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'
import { powerChange } from '../../../../support/power-change.ts'
import { aPoolNode } from '../../../../support/submissions.ts'

const eraBlocks = 8

/** Block 1 has these messages, and block 2 the request for eras. */
async function aNodeAt(height, messages) {
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages })
  const request = powerChange(chain, [1, 1, 1, 1], { protocol: 2, eraBlocks })
  await chain.addBlock({ messages: [request] })
  while (chain.state.height < height) await chain.addBlock()
  assert.equal(chain.state.set.eraBlocks, eraBlocks)
  return { ...(await aPoolNode({ chain })), request }
}

for (const [when, fields] of [
  ['eras later', {}],
  ['after its expiresAt', { expiresAt: 3 }],
  ['whose expiresAt has been too far ahead since eras began', { expiresAt: 1_000 }],
])
  test(`a retry of a final message or group ${when} is a duplicate`, async () => {
    const group = [aMessage('a', fields), aMessage('b', fields)]
    const { submissions, mempool } = await aNodeAt(3 * eraBlocks, group)
    assert.deepEqual((await submissions.submitGroup(group)).duplicates, [0, 1])
    assert.deepEqual((await submissions.submit([group[1], aMessage('new')])).duplicates, [0])
    assert.equal(mempool.stats().messages, 1)
  })

test('a retry of a final change request is a duplicate', async () => {
  const { submissions, request } = await aNodeAt(5, [aMessage('a')])
  assert.deepEqual((await submissions.submit([request])).duplicates, [0])
})

test('a retry does not excuse an invalid message beside it', async () => {
  const final = aMessage('a', { expiresAt: 3 })
  const { submissions, mempool } = await aNodeAt(5, [final])
  for (const [fields, wanted] of [
    [{ expiresAt: 5 }, 'expired'],
    [{ namespace: 'n'.repeat(300) }, 'invalid-namespace'],
  ]) {
    const { code, index } = await submissions.submit([final, aMessage('new'), aMessage('b', fields)])
    assert.deepEqual([code, index, mempool.stats().messages], [wanted, 2, 0])
  }
})

test('a block does not record a late copy of a final message as expired or refused', async () => {
  const final = aMessage('a', { expiresAt: 3 })
  const { chain, request } = await aNodeAt(5, [final])
  const event = await chain.addBlock({ messages: [final, aMessage('late', { expiresAt: 3 })] })
  assert.deepEqual(event.expired, [event.final.batches[0].messageIds[1]])
  assert.deepEqual((await chain.addBlock({ messages: [aMessage('b'), request] })).refused, [])
})

test('a node calls a message expired only if it has every block that could contain it', async () => {
  const { chain, store, submissions } = await aNodeAt(30, [aMessage('a')])
  await Array.fromAsync(store.prune({ whole: 20, ids: 20 }))
  const messages = [26, 27].map((expiresAt) => aMessage('b', { expiresAt, lastHeight: expiresAt }))
  assert.equal((await submissions.submit([messages[0]])).code, 'pruned')
  assert.equal((await submissions.submit([messages[1]])).code, 'expired')
  const event = await chain.addBlock({ messages })
  assert.deepEqual(event.expired, [event.final.batches[0].messageIds[1]])
})

test('the ids that a pruned node keeps reach an era below its blocks', () => {
  const plan = { eraBlocks: 10_000, firstEra: 10_001 }
  assert.equal(mayHaveForgotten(plan, 600_000_001 - 64, 600_000_000), true)
  assert.equal(mayHaveForgotten(plan, 600_000_001 - 64, 600_000_001), false)
  assert.equal(mayHaveForgotten(plan, 1, 5), false)
})

test('a node takes a resend only as a duplicate, or if it has every id since then', async () => {
  const [pruned, kept, pending] = ['pruned', 'kept', 'pending'].map((text) => aMessage(text))
  const { chain, store, submissions, mempool } = await aNodeAt(28, [pruned])
  await chain.addBlock({ messages: [{ ...kept, lastHeight: 30 }] })
  assert.deepEqual((await submissions.submit([pruned], 'client', { since: 1 })).duplicates, [0])
  await submissions.submit([pending])
  await Array.fromAsync(store.prune({ whole: 20, ids: 20 }))
  for (const messages of [[aMessage('a')], [kept, aMessage('a')], [aMessage('expired', { expiresAt: 28 })]]) {
    const { code, minSince } = await submissions.submit(messages, 'client', { since: 19 })
    assert.deepEqual([code, minSince], ['pruned', 20])
  }
  assert.equal((await submissions.submitGroup([aMessage('a'), aMessage('b')], { since: 19 })).minSince, 20)
  assert.deepEqual((await submissions.submit([kept, pending], 'client', { since: 1 })).duplicates, [0, 1])
  assert.equal(mempool.stats().messages, 1)
  assert.equal((await submissions.submit([aMessage('lost')], 'client', { since: 20 })).kind, 'accepted')
  assert.equal(
    (await submissions.submitGroup([aMessage('c'), aMessage('d')], { since: 20 })).kind,
    'accepted',
  )
})

test('an expiresAt that is a Unix time is refused without eras too, and a large height is not', async () => {
  const { submissions, clock } = await aPoolNode()
  clock.nowMs = () => 1_800_000_000_000
  for (const expiresAt of [1_800_000_060_000, 1_800_000_060])
    assert.match((await submissions.submit([aMessage('a', { expiresAt })])).reason, /must be a block height/)
  for (const expiresAt of [1e9, 2 ** 32 - 1, 1e12, Number.MAX_SAFE_INTEGER])
    assert.equal((await submissions.submit([aMessage('a', { expiresAt })])).kind, 'accepted')
})

test('a node that has skipped blocks logs the acknowledged messages that it drops', async () => {
  const { chain, submissions } = await aNodeAt(20, [aMessage('a')])
  const { ids } = await submissions.submit([aMessage('final'), aMessage('dropped')])
  await chain.addBlock({ messages: [aMessage('final', { lastHeight: 21 })] })
  while (chain.state.height < 40) await chain.addBlock()
  const logged = []
  const { mempool } = await aPoolNode({ chain, log: { warn: (fields) => logged.push(...fields.ids) } })
  assert.deepEqual([logged, mempool.stats().messages], [[ids[1]], 0])
})

test('a retry is answered although reading its positions takes longer than a block', async () => {
  const final = aMessage('a', { expiresAt: 3 })
  const { chain, store, submissions } = await aNodeAt(5, [final])
  const lookUp = store.messagePositions.bind(store)
  store.messagePositions = async (ids) => {
    const positions = await lookUp(ids)
    assert(chain.state.height < 10, 'the lookup starts over with every block')
    if (positions.some(Boolean)) await chain.addBlock()
    return positions
  }
  assert.deepEqual((await submissions.submit([final, aMessage('new')])).duplicates, [0])
})

test('only the refusal of an expiresAt that is too far ahead has the limit on lifetimes', async () => {
  const { submissions } = await aNodeAt(5, [aMessage('a')])
  const limitFor = async (expiresAt) =>
    (await submissions.submit([aMessage('b', { expiresAt })])).lifetimeBlocks
  assert.deepEqual([await limitFor(5), await limitFor(1_000)], [undefined, eraBlocks])
})

test('a signed message is refused if readers would ignore its signature, unless it is final already', async () => {
  const data = encodeEnvelope({
    sender: '11'.repeat(32),
    signature: new Uint8Array(64),
    content: Uint8Array.of(1),
  })
  const signed = (expiresAt) => ({ data, timestamp: 0, ...(expiresAt && { expiresAt }) })
  const chain = await ChainBuilder.create()
  await chain.addBlock({ messages: [signed(100_000)] })
  const { submissions } = await aPoolNode({ chain })
  assert.equal((await submissions.submit([signed(2 + 8_191)])).kind, 'accepted')
  for (const [expiresAt, reason] of [
    [2 + 8_192, /^expiresAt 8194 is too far ahead: the next height is 2, and readers ignore the signature/],
    [undefined, /^expiresAt is missing/],
  ]) {
    const refusal = await submissions.submit([
      aMessage('unsigned', { expiresAt: 100_000 }),
      signed(expiresAt),
    ])
    assert.deepEqual([refusal.code, refusal.index, refusal.lifetimeBlocks], ['expired', 1, 8_192])
    assert.match(refusal.reason, reason)
  }
  assert.deepEqual((await submissions.submit([signed(100_000)])).duplicates, [0])
})
