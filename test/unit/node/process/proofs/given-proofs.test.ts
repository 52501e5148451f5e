import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { provenPosition } from '../../../../../src/node/process/proofs/given-proofs.ts'
import { aMessage } from '../../../../support/chain-builder.ts'
import { provenChain } from '../../../../support/proven-chain.ts'

test("a client's proof yields its position only if it is valid", async () => {
  const { builder, maker } = await provenChain()
  const { genesis } = builder
  const [, id] = (await builder.addBlock({ messages: [aMessage('a'), aMessage('b')] })).messageIds
  assert(id !== undefined)
  await builder.addBlock({ messages: [] })
  const proof = await maker.finality(id)
  const positionOf = (value: unknown) =>
    provenPosition(Buffer.from(JSON.stringify(value)), genesis, { from: 1, set: setOfGenesis(genesis) })
  assert.deepEqual(positionOf(proof), { id, height: 1, index: 1 })
  const finalization = (await maker.headers({ from: 2, count: 1 }))?.finalization
  for (const wrong of [{ ...proof, index: 0 }, { ...proof, finalization }, null])
    assert.equal(positionOf(wrong), undefined)
})
