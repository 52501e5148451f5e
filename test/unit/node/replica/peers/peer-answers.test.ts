import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commitmentEntriesMax, decodeFrame, type Frame } from '../../../../../src/core/codec/index.ts'
import { createState, step } from '../../../../../src/core/consensus/index.ts'
import { sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { createPeerAnswers } from '../../../../../src/node/replica/peers/peer-answers.ts'
import { trusted } from '../../../../../src/node/replica/ports.ts'
import type { Batch, BatchId, BlockId } from '../../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../../support/chain-builder.ts'

/** A node with one block of one batch, at the next height. */
async function anAnsweringNode({ deltaMs }: { deltaMs?: number } = {}) {
  const chain = await ChainBuilder.create()
  const { genesis, store } = chain
  const powers = genesis.validators.map(({ power }) => power)
  const voters = { powers, thresholds: thresholdsOf(powers, genesis.faultModel), self: 0 }
  const core = createState(voters, deltaMs)
  const final = await chain.addBlock({ messages: [aMessage('final')] })
  const leaders = [...powers.keys()].map((turn) => chain.leaderOf(turn))
  const context = { height: 2, leaders, demoted: new Set<number>(), voters, nextVoters: voters }
  step(core, { kind: 'start-height', context })
  const pool = new Map<BatchId, Batch>()
  const answers = createPeerAnswers({
    genesis,
    core,
    head: { state: chain.state, lastBlock: final.final.block },
    store,
    batches: pool,
    sets: { members: new Map([['peer 1', 1]]) },
    anchor: { isTied: true },
    attesting: { answer: async () => [] },
    signingGate: { reportedHeight: () => core.context.height },
  })
  const entriesMax = commitmentEntriesMax(genesis.limits, powers.length)
  const framesOf = (encoded: readonly Uint8Array[]): Frame[] =>
    encoded.map((bytes) => {
      const decoded = decodeFrame(bytes, { limits: genesis.limits, entriesMax, sha256 })
      assert.ok(decoded.ok)
      return decoded.value
    })
  return { chain, core, final, answers, pool, framesOf }
}

test('batches are those of the pool and of the chain, in the order asked for; what is not there is left out', async () => {
  const { chain, final, answers, pool, framesOf } = await anAnsweringNode()
  const pooled = chain.batch([aMessage('pooled')])
  pool.set(pooled.id, pooled)
  const [stored = assert.fail()] = final.final.batches
  const wanted = [stored.id, chain.batch([aMessage('unknown')]).id, pooled.id]
  const frames = framesOf(await answers.batches({ wanted, pushed: [] }))
  assert.deepEqual(
    frames.map((frame) => frame.kind === 'batch' && frame.batch.id),
    [stored.id, pooled.id],
  )
})

test('a block that has just become final is still sent to a peer that asks for it', async () => {
  const { final, answers, framesOf } = await anAnsweringNode()
  const { id } = final.final.block
  const holding = { ...answers.status().holding, height: 1 }
  const frames = framesOf(answers.view({ holding, wantedBlock: id, pushed: [] }, 'peer 1'))
  assert.deepEqual(
    frames.map((frame) => frame.kind === 'block' && frame.block.id),
    [id],
  )
})

test('a reply has as many batches as fit 3 MiB, and always one', async () => {
  const { chain, answers, pool } = await anAnsweringNode()
  const sized = (sizeBytes: number, name: string): Batch => ({
    ...chain.batch([aMessage(name)]),
    bytes: new Uint8Array(sizeBytes),
  })
  const countOf = async (...batches: Batch[]) => {
    for (const batch of batches) pool.set(batch.id, batch)
    return (await answers.batches({ wanted: batches.map(({ id }) => id), pushed: [] })).length
  }
  const maxBytes = 3 * 1024 * 1024
  assert.equal(await countOf(sized(maxBytes - 1_000, 'a'), sized(1_000, 'b'), sized(1, 'c')), 2)
  assert.equal(await countOf(sized(maxBytes - 1_000, 'a'), sized(1_001, 'b'), sized(1, 'c')), 1)
  assert.equal(await countOf(sized(maxBytes + 1, 'a')), 1)
})

test('a request for many large batches reads no more of them than the reply has', async () => {
  const { chain, answers } = await anAnsweringNode()
  const large = Array.from({ length: 12 }, (_, at) =>
    chain.batch([aMessage(`${at}`, { data: new Uint8Array(260_000).fill(at) })]),
  )
  for (const part of [large.slice(0, 6), large.slice(6)]) await chain.addBlock({ batches: part })
  const { store } = chain
  const read: string[] = []
  const readBatches = store.readBatches.bind(store)
  store.readBatches = (ids) => {
    read.push(...ids)
    return readBatches(ids)
  }
  const wanted = [...large, ...large, ...large].map(({ id }) => id)
  const frames = await answers.batches({ wanted, pushed: [] })
  assert.equal(frames.length, 12)
  assert.equal(read.length, 13)
})

test('final blocks are served as stored, up to the first missing one', async () => {
  const { chain, answers } = await anAnsweringNode()
  const blocks = []
  for await (const bytes of answers.blocks({ from: 1, count: 3 })) blocks.push(bytes)
  assert.deepEqual(blocks, [await chain.store.readFinalBytes(1)])
})

test('status reports the chain and what is held; a block that the requester names comes with what it lacks', async () => {
  const { chain, core, answers, framesOf } = await anAnsweringNode()
  const { genesisHash, finalHeight, finalBlockId, holding } = answers.status()
  assert.deepEqual([genesisHash, finalHeight, finalBlockId], [chain.genesis.hash, 1, chain.state.blockId])
  assert.equal(holding.height, 2)
  const { block } = await chain.makeBlock({ messages: [aMessage('next')] })
  const { height, view, leader } = block.header
  const kindsOf = (wantedBlock: BlockId) =>
    framesOf(answers.view({ holding: answers.status().holding, wantedBlock, pushed: [] })).map(
      ({ kind }) => kind,
    )
  assert.deepEqual(kindsOf(block.id), [], 'it is not there yet')
  const proposal = { height, view, leader, blockId: block.id, signature: block.signature, justification: [] }
  step(core, { kind: 'proposal', proposal: trusted({ ...proposal, block }) })
  assert.deepEqual(kindsOf(block.id), ['block'])
  assert.deepEqual(kindsOf(block.id.replaceAll(/./g, '0') as BlockId), [])
})

test('where delays are known, an asker at a lower height gets the proof that it is over and all of this one', async () => {
  for (const [deltaMs, expected] of [
    [undefined, []],
    [1_000, ['certificate', 'pool-commitment']],
  ] as const) {
    const { chain, core, answers, framesOf } = await anAnsweringNode({ deltaMs })
    const { block } = await chain.makeBlock()
    const [commitment = assert.fail()] = block.commitments
    step(core, { kind: 'pool-commitment', commitment: trusted(commitment) })
    const holding = { height: 1, view: 0, commitments: [], views: [] }
    const frames = framesOf(answers.view({ holding, pushed: [] }))
    assert.deepEqual(
      frames.map(({ kind }) => kind),
      expected,
    )
  }
})
