import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeFrame } from '../../../../../src/core/codec/index.ts'
import { createState, step } from '../../../../../src/core/consensus/index.ts'
import { viewOf } from '../../../../../src/core/consensus/state.ts'
import { sha256, sha256Hex } from '../../../../../src/core/crypto/native/index.ts'
import { FrameVerifier } from '../../../../../src/node/network/frames/verify.ts'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import { framesLacking, holdingOf, windowOf } from '../../../../../src/node/replica/peers/height-view.ts'
import { trusted } from '../../../../../src/node/replica/ports.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { aCoreWithContext, blockIdOf } from '../../../../support/consensus.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'

test('a proposal and its block that a leader signed apart, with two signatures, are handed on as one frame that holds', async () => {
  const chain = await ChainBuilder.create()
  const { genesis } = chain
  const powers = genesis.validators.map(({ power }) => power)
  const thresholds = thresholdsOf(powers, genesis.faultModel)
  const verifier = new FrameVerifier({
    genesis,
    sets: fixedSets(genesis),
    // Ed25519 allows a signer many signatures of one text, and any is valid here.
    crypto: { sha256, sha256Hex, verifySignature: () => true },
  })
  const { block } = await chain.makeBlock()
  const { header, id, signature } = block
  const other = signature.map((byte, at) => (at === 0 ? byte ^ 1 : byte))
  const { height, view, leader } = header

  const voters = { powers, thresholds, self: leader === 0 ? 1 : 0 }
  const core = createState(voters)
  const leaders = [leader, ...powers.keys()].filter((value, at, all) => all.indexOf(value) === at)
  const context = { height, leaders, demoted: new Set<number>(), voters, nextVoters: voters }
  step(core, { kind: 'start-height', context })
  const empty = holdingOf(core)
  const proposal = { height, view, leader, blockId: id, signature, justification: [] }
  step(core, { kind: 'proposal', proposal: trusted(proposal) })
  step(core, { kind: 'block', block: { ...block, signature: other } })
  assert.ok(core.blocks.has(id))

  const frames = framesLacking(core, empty).map((bytes) => verifier.verify(bytes))
  assert.deepEqual(
    frames.map((verified) => (verified.ok ? verified.value.kind : verified.detail)),
    ['proposal'],
  )
})

test('a proposal that repeats a block is handed on without it while this node has the block unsigned', async () => {
  const chain = await ChainBuilder.create()
  const { block } = await chain.makeBlock()
  const { height, leader } = block.header
  const core = aCoreWithContext({ powers: [1, 1, 1, 1], self: 3 }).state
  const asker = holdingOf(core)
  const proposal = {
    height,
    view: 1,
    leader,
    blockId: block.id,
    signature: block.signature,
    justification: [],
  }
  viewOf(core, 1).proposal = trusted(proposal)
  const isSentWith = (signature: Uint8Array) => {
    core.blocks.set(block.id, { block: { ...block, signature }, verdict: 'valid' })
    const [bytes] = framesLacking(core, asker)
    const frame = decodeFrame(bytes, { limits: chain.genesis.limits, entriesMax: 9, sha256 })
    return frame.value.proposal.block !== undefined
  }
  assert.deepEqual([isSentWith(block.signature), isSentWith(new Uint8Array(64))], [true, false])
})

test('after hundreds of views an asker is sent what brings it on first, whatever it was sent before', async () => {
  const chain = await ChainBuilder.create({ validatorCount: 100 })
  const powers = chain.genesis.validators.map(({ power }) => power)
  const thresholds = thresholdsOf(powers, 'byzantine')
  const leaders = [...powers.keys()]
  const voters = { powers, thresholds }
  const start = {
    kind: 'start-height' as const,
    context: { height: 1, leaders, demoted: new Set<number>(), voters, nextVoters: voters },
  }
  const aCore = () => {
    const core = createState(voters)
    step(core, start)
    return core
  }
  const core = aCore()
  const viewCount = 1_000
  const signature = new Uint8Array(64)
  const signatures = leaders.slice(0, 67).map((validator) => ({ validator, signature }))
  for (let view = 0; view < viewCount; view++) {
    const certificate = { kind: 'nullification' as const, height: 1, view, signatures }
    step(core, { kind: 'certificate', certificate: trusted(certificate) })
  }
  const vote = { kind: 'nullify' as const, height: 1, view: viewCount, validator: 5, signature }
  step(core, { kind: 'vote', vote: trusted(vote) })
  step(core, { kind: 'pool-commitment', commitment: trusted(chain.commitment({ validator: 7, height: 1 })) })

  const asker = aCore()
  const bytes = framesLacking(core, holdingOf(asker))
  const context = { limits: chain.genesis.limits, entriesMax: 9, sha256 }
  const kinds = new Set<string>()
  for (const frame of bytes.map((one) => decodeFrame(one, context))) {
    assert.ok(frame.ok)
    kinds.add(frame.value.kind)
    if (frame.value.kind === 'certificate')
      step(asker, { kind: 'certificate', certificate: trusted(frame.value.certificate) })
    if (frame.value.kind === 'vote') step(asker, { kind: 'vote', vote: trusted(frame.value.vote) })
  }
  assert.ok(bytes.reduce((sum, { length }) => sum + length, 0) > 2 * 1024 * 1024, 'the reply is full')
  assert.deepEqual([...kinds].sort(), ['certificate', 'pool-commitment', 'vote'])
  assert.equal(asker.view, viewCount)
  assert.deepEqual([...(asker.views.get(viewCount)?.nullifies.keys() ?? [])], [5])
})

test('a vote is surplus once its certificate is complete, unless it is evidence or of the own key', () => {
  const core = aCoreWithContext({ powers: Array(10).fill(1), self: 9 })
  const { height } = core.state.context
  const isSurplus = (changes = {}) => {
    const vote = { kind: 'notarize', height, view: 0, blockId: blockIdOf('A'), validator: 7, ...changes }
    return windowOf(core.state, height - 1).isSurplus(vote)
  }
  core.getsVotesOf([8], { block: 'B' })
  core.getsVotesOf([0, 1, 2, 3, 4, 5], { block: 'A' })
  assert.equal(isSurplus(), false)
  core.getsVotesOf([6], { block: 'A' })
  assert.equal(isSurplus(), true)
  const needed = [
    { validator: 8 },
    { validator: 9 },
    { blockId: blockIdOf('B') },
    { kind: 'finalize' },
    { kind: 'nullify' },
    { view: 1 },
    { height: height + 1 },
  ]
  for (const changes of needed) assert.equal(isSurplus(changes), false, JSON.stringify(changes))
  core.getsVotesOf([0, 1, 2, 3, 4, 5, 6], { block: 'A', kind: 'finalize' })
  assert.equal(isSurplus({ kind: 'finalize' }), true)
  assert.equal(isSurplus({ kind: 'finalize', validator: 9 }), false)
  assert.equal(isSurplus({ height: height + 1 }), false)
})
