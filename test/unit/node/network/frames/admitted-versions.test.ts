// Versions of a statement that are forwarded, and for how long each is remembered.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, type Frame } from '../../../../../src/core/codec/index.ts'
import { Statements } from '../../../../../src/node/network/frames/forwarding-limits.ts'
import type { BlockId, PeerId } from '../../../../../src/core/types/index.ts'
import { aBlockId } from '../signed-frames.ts'
import { anAdmission, chain, peer, voteOf } from './admission-fixture.ts'

const otherBlock = (digit: string) => digit.repeat(64) as BlockId

test('two versions of a validator’s statement are forwarded: the second convicts it, and more add nothing', async () => {
  const { admission, frames, counters, peerScores } = anAdmission()
  const voteFor = (digit: string, view = 0): Frame => ({
    kind: 'vote',
    vote: chain.vote({ kind: 'notarize', height: 1, view, blockId: otherBlock(digit) }),
  })
  const admit = (frame: Frame) =>
    admission.admitMessage({ channel: 'commitments', bytes: encodeFrame(frame), from: peer })
  assert.deepEqual(
    ['1', '2', '3', '4', '1'].map((digit) => admit(voteFor(digit))),
    ['accept', 'accept', 'ignore', 'ignore', 'accept'],
  )
  assert.equal(admit(voteFor('5', 1)), 'accept', 'another view is another thing')
  const commitments = [1, 2, 3].map(
    (time): Frame => ({
      kind: 'pool-commitment',
      commitment: chain.commitment({ time: 10 * time }),
    }),
  )
  assert.deepEqual(commitments.map(admit), ['accept', 'accept', 'ignore'])
  const evidence = [1, 2, 3].map(
    (height): Frame => ({ kind: 'evidence', evidence: chain.evidence(2, height) }),
  )
  assert.deepEqual(evidence.slice(0, 2).map(admit), ['accept', 'accept'])
  assert.equal(counters.of('ignored_repeated'), 3)
  assert.equal(peerScores.invalidCountOf(peer), 0, 'whoever forwards it may have seen it first')
  await Promise.resolve()
  assert.equal(frames.length, 7)
})

test('a certificate is handed on once, with whatever signers it comes: anybody can write it down anew', async () => {
  const { admit, frames, counters } = anAdmission()
  const ofSigners = (...signers: number[]): Frame => ({
    kind: 'certificate',
    certificate: chain.certificate({ kind: 'nullify', height: 1, view: 0 }, signers),
  })
  assert.equal(admit(ofSigners(0, 1, 2), 'commitments'), 'accept')
  for (const signers of [
    [0, 1, 3],
    [1, 2, 3],
    [0, 1, 2, 3],
  ])
    assert.equal(admit(ofSigners(...signers), 'commitments'), 'ignore')
  assert.equal(counters.of('ignored_repeated'), 3)
  await Promise.resolve()
  assert.equal(frames.length, 1)
})

test('some versions of a proposal are forwarded, and any number is accepted from its leader’s own stream', () => {
  const leader = chain.genesis.validators[0]?.peerId ?? assert.fail()
  const { admission } = anAdmission()
  const block = chain.block({ view: 1 })
  const signers = [
    [0, 1, 2],
    [0, 1, 3],
    [0, 2, 3],
    [1, 2, 3],
    [0, 1, 2, 3],
  ]
  const versions = signers.map((those) => {
    const justification = [chain.certificate({ kind: 'nullify', height: 1, view: 0 }, those)]
    return encodeFrame({ kind: 'proposal', proposal: chain.proposal({ block, justification }) })
  })
  const admitAll = (channel: Channel, from: PeerId) =>
    versions.map((bytes) => admission.admit({ channel, bytes, from }))
  const four = ['accept', 'accept', 'accept', 'accept']
  assert.deepEqual(admitAll('proposals', peer), [...four, 'ignore'])
  assert.deepEqual(admitAll('direct', peer), [...four, 'ignore'], 'not from others')
  assert.deepEqual(admitAll('direct', leader), [...four, 'accept'])
})

test('votes and proposals of views that the core does not process yet are not delivered; certificates are', () => {
  const { admit, counters } = anAdmission({ viewMax: 8 })
  const voteAt = (height: number, view: number): Frame => ({
    kind: 'vote',
    vote: chain.vote({ kind: 'nullify', height, view }),
  })
  assert.deepEqual([admit(voteAt(1, 8)), admit(voteAt(1, 9))], ['accept', 'ignore'])
  assert.deepEqual([admit(voteAt(2, 1)), admit(voteAt(2, 2))], ['accept', 'ignore'], 'of the next height')
  const certificate = chain.certificate({ kind: 'nullify', height: 1, view: 900 })
  assert.equal(admit({ kind: 'certificate', certificate }), 'accept')
  assert.equal(counters.of('ignored_far-view'), 2)
})

test('a proposal by another than the leader is not handed on, where it is known who leads', () => {
  const { admit, counters, peerScores } = anAdmission({ viewMax: 8, leaderOf: (view) => (view + 1) % 4 })
  const proposalBy = (leader: number, height = 1): Frame => ({
    kind: 'proposal',
    proposal: chain.proposal({ block: chain.block({ height, leader }) }),
  })
  assert.deepEqual(
    [0, 1, 2].map((leader) => admit(proposalBy(leader))),
    ['ignore', 'accept', 'ignore'],
  )
  assert.equal(admit(proposalBy(0, 2)), 'accept', 'of the next height nobody knows')
  assert.equal(counters.of('ignored_not-leader'), 2)
  assert.equal(peerScores.invalidCountOf(peer), 0)
})

test('statements about past heights are forgotten', () => {
  let final = 0
  const statements = new Statements()
  const vote = (height: number) => voteOf(height)
  const isTaken = (frame: Frame) => {
    const isUseful = statements.uselessnessOf(frame, { final }) === undefined
    if (isUseful) statements.note(frame, { final })
    return isUseful
  }
  assert.deepEqual(
    [1, 1, 1].map((height) => isTaken(vote(height))),
    [true, true, false],
  )
  for (let height = 1; height < 500; height++) {
    final = height
    isTaken(vote(height + 1))
  }
  assert.ok(statements.heightCount <= 2)
})

test('where delays are known, certificates of a chain far ahead are forgotten as it grows', () => {
  const statements = new Statements()
  const window = { final: 0, synchronous: { heightsAhead: 64, viewMaxOf: () => 8, isStrong: () => false } }
  for (let height = 1; height <= 1_000; height += 1) {
    const certificate = { kind: 'finalization', height, view: 0, blockId: aBlockId, signatures: [] } as const
    statements.note({ kind: 'certificate', certificate }, window)
    assert.equal(statements.uselessnessOf({ kind: 'certificate', certificate }, window), 'repeated')
  }
  assert.ok(statements.heightCount <= 130, `${statements.heightCount} heights`)
  assert.equal(statements.uselessnessOf(voteOf(1), window), undefined)
})

test('batches, however many come, take none of the room for votes, nor do replies that were asked for', () => {
  const { admit, admission, counters } = anAdmission({ framesPerSecond: 10 })
  const batchOf = (text: string) => encodeFrame({ kind: 'batch', batch: chain.batch({ text }) })
  const flood = Array.from({ length: 60 }, (_, at) => batchOf(`flood ${at}`))
  const verdicts = flood.map((bytes) => admission.admit({ channel: 'messages', bytes, from: peer }))
  assert.equal(verdicts.filter((verdict) => verdict === 'accept').length, 40)
  assert.equal(counters.of('ignored_rate'), 20)
  assert.equal(admit(voteOf(1)), 'accept')
  const asked = { frames: [batchOf('asked for')], kinds: ['batch'] as const, from: peer }
  assert.equal(admission.verifyEach({ ...asked, isAskedFor: true }).length, 1)
  assert.equal(admission.verifyEach({ ...asked, isAskedFor: false }).length, 0)
})

test('where delays are known, frames of later heights, strong certificates and a second block pass as well', () => {
  const synchronous = {
    heightsAhead: 64,
    viewMaxOf: () => 8,
    isStrong: ({ signatures }) => signatures.length > 3,
  }
  const { admit } = anAdmission({ synchronous })
  assert.deepEqual([admit(voteOf(64)), admit(voteOf(65))], ['accept', 'ignore'])
  const notarize = { kind: 'notarize', height: 20, view: 0, blockId: aBlockId } as const
  const certificates = [
    [0, 1, 2],
    [0, 1, 3],
    [0, 1, 2, 3],
  ].map((signers) => admit({ kind: 'certificate', certificate: chain.certificate(notarize, signers) }))
  assert.deepEqual(certificates, ['accept', 'ignore', 'accept'])
  const proposals = [5, 5, 6, 7].map((time) => {
    const commitments = [0, 1, 2].map((validator) => chain.commitment({ validator, time }))
    const block = chain.block({ commitments })
    return admit({ kind: 'proposal', proposal: chain.proposal({ block }) })
  })
  assert.deepEqual(proposals, ['accept', 'accept', 'accept', 'ignore'], 'two blocks of one leader')
})
