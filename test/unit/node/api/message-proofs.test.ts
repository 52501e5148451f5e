import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { MessageState } from '../../../../src/node/api/index.ts'
import { blockPorts } from '../../../../src/node/process/api/block-view.ts'
import { heightOfPositionsProof, verifyPositions } from '../../../../src/proofs/positions.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { unpaced } from '../../../../src/util/steps.ts'
import { callsTo } from '../../../support/api-calls.ts'
import { aMessage } from '../../../support/chain-builder.ts'
import { ChainNode } from '../../../support/chain-node.ts'
import { provenChain } from '../../../support/proven-chain.ts'

/** A chain with blocks of these sizes, and the positions in each. */
async function aChain(sizes: readonly number[]) {
  const chain = await provenChain({ validatorCount: 1 })
  const events = []
  for (const [block, length] of sizes.entries())
    events.push(
      await chain.builder.addBlock({
        messages: Array.from({ length }, (_, at) => aMessage(`${block}/${at}`)),
      }),
    )
  const positions = events.map(({ height, messageIds }) =>
    messageIds.map((id, index) => ({ id, height, index })),
  )
  return { ...chain, events, positions }
}

function serve(t: TestContext, chain: Awaited<ReturnType<typeof aChain>>) {
  const node = new ChainNode(chain)
  node.messageStates = async (ids) =>
    (await chain.builder.store.messagePositions(ids)).map(
      (position): MessageState => (position ? { state: 'final', ...position } : { state: 'unknown' }),
    )
  return callsTo(t, {}, node)
}

test('the route proves the final messages with one proof per block, in ascending order', async (t) => {
  const chain = await aChain([7, 3, 1])
  const { post } = serve(t, chain)
  const all = chain.positions.flat()
  const ids = [10, 5, 0, 5, 6].map((at) => all[at]?.id).concat('a'.repeat(64) as MessageId)
  const { messages, blocks } = (await post('/v1/messages/proofs', { ids })).json()
  assert.deepEqual(messages, (await post('/v1/messages/states', { ids })).json().messages)
  assert.deepEqual(
    blocks.map((proof: unknown) => heightOfPositionsProof(chain.trust, proof)),
    [1, 3],
  )
  for (const [at, height] of [1, 3].entries()) {
    const positions = messages.filter((each: { height?: number }) => each.height === height)
    const verdict = verifyPositions({ trust: chain.trust, proof: blocks[at], positions })
    assert.equal(verdict.ok && verdict.block.id, chain.events[height - 1]?.final.block.id)
  }
  assert.deepEqual((await post('/v1/messages/proofs', { ids: ids.slice(-1) })).json().blocks, [])
})

test('the route skips pruned blocks, and responds with 410 if no other is left', async (t) => {
  const chain = await aChain([1, 1])
  const { node, post } = serve(t, chain)
  node.first = chain.builder.store.firstHeight = 2
  const ids = chain.positions.flat().map(({ id }) => id)
  const { blocks } = (await post('/v1/messages/proofs', { ids })).json()
  assert.deepEqual(
    blocks.map((proof: unknown) => heightOfPositionsProof(chain.trust, proof)),
    [2],
  )
  const refused = await post('/v1/messages/proofs', { ids: ids.slice(0, 1) })
  assert.deepEqual([refused.statusCode, refused.json().code], [410, 'pruned'])
})

test('proofs of recent blocks read no messages, and share one header', async (t) => {
  const { builder, maker, events, positions } = await aChain([4])
  for (const event of events) maker.blocks.noteFinal(event)
  const content = t.mock.method(builder.store, 'readContent')
  const finalization = t.mock.method(builder.store, 'readFinalization')
  await maker.positions(positions.flat())
  const readCount = finalization.mock.callCount()
  for (const position of positions.flat()) assert.equal((await maker.positions([position])).length, 1)
  assert.deepEqual([content.mock.callCount(), finalization.mock.callCount()], [0, readCount])
})

test('a reply ends after 256 blocks, or with the block that exceeds the read limit', async () => {
  const { maker, positions } = await aChain(Array(257).fill(1))
  assert.equal((await maker.positions(positions.flat())).length, 256)
  assert.equal((await maker.positions(positions.flat(), { ...unpaced, pageShare: 0 })).length, 1)
})

test('the verifier refuses every position and proof that was changed', async () => {
  const chain = await aChain([6, 1])
  const [first, , third, , fifth, sixth] = chain.positions[0] ?? []
  assert(first && third && fifth && sixth)
  const positions = [fifth, first, third, first]
  const [proof, other] = await chain.maker.positions([...positions, ...(chain.positions[1] ?? [])])
  assert(proof && other)
  const reasonOf = (changed: { proof?: unknown; positions?: unknown[] }) => {
    const verdict = verifyPositions({ trust: chain.trust, proof, positions, ...(changed as object) })
    return verdict.ok ? 'ok' : verdict.reason
  }
  assert.equal(reasonOf({}), 'ok')
  for (const changed of [
    [first, third],
    [first, third, { ...fifth, id: sixth.id }],
    [first, third, { ...fifth, index: 5 }],
    [first, third, { ...fifth, height: 2 }],
    [...positions, { ...sixth, index: 4 }],
    [...positions, { ...sixth, index: 6 }],
  ])
    assert.equal(reasonOf({ positions: changed }), 'not-in-sequence')
  for (const path of [proof.path.slice(1), [...proof.path, first.id], proof.path.toReversed()])
    assert.equal(reasonOf({ proof: { ...proof, path } }), 'not-in-sequence')
  assert.equal(reasonOf({ proof: { ...proof, path: [] }, positions: [] }), 'not-in-sequence')
  assert.equal(reasonOf({ proof: { ...proof, finalization: other.finalization } }), 'other-height')
  for (const changed of [[null], [{ ...first, index: '0' }], [{ ...first, id: 7 }]])
    assert.equal(reasonOf({ positions: changed }), 'malformed')
  for (const junk of [null, 7, [], {}, { ...proof, header: 7 }]) {
    assert.equal(reasonOf({ proof: junk }), 'malformed')
    assert.equal(heightOfPositionsProof(chain.trust, junk), undefined)
  }
})

test('a message that becomes final during its lookup is not reported as unknown', async () => {
  const [{ id }] = (await aChain([1])).positions.flat() as [{ id: MessageId; height: number; index: number }]
  const { builder } = await aChain([])
  const { store } = builder
  const find = store.messagePositions.bind(store)
  store.messagePositions = async (...request) => {
    store.messagePositions = find
    const positions = await find(...request)
    await builder.addBlock({ messages: [aMessage('0/0')] })
    return positions
  }
  const replica = { onFinal: () => undefined, head: builder, mempool: { hasMessage: () => false } }
  const ports = blockPorts({ store, replica } as unknown as Parameters<typeof blockPorts>[0])
  assert.deepEqual(await ports.messageStates([id]), [{ state: 'final', height: 1, index: 0 }])
})
