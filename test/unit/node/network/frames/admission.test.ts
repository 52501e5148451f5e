import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, type Frame, heightOf, highestLimits } from '../../../../../src/core/codec/index.ts'
import { encodeBundle } from '../../../../../src/node/network/frames/bundles.ts'
import { channelOf } from '../../../../../src/node/network/frames/topics.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { aBlockId, flipped } from '../signed-frames.ts'
import { anAdmission, chain, peer, voteOf } from './admission-fixture.ts'

test('hands on each frame once, whatever roads it comes by, and verifies it once', async () => {
  const { admit, frames, verifier } = anAdmission()
  const batch: Frame = { kind: 'batch', batch: chain.batch() }
  assert.equal(admit(batch, 'direct'), 'accept')
  assert.equal(admit(batch, 'messages'), 'accept', 'gossip forwards it all the same')
  await Promise.resolve()
  assert.equal(frames.length, 1)
  assert.equal(verifier.verifications, 1)
})

test('takes each kind on its own topic and on direct streams, and blames it on any other', () => {
  for (const frame of chain.everyFrame()) {
    for (const channel of ['messages', 'proposals', 'commitments', 'direct'] as const) {
      const { admit, peerScores } = anAdmission()
      const isRight = frame.kind !== 'block' && (channel === 'direct' || channelOf[frame.kind] === channel)
      assert.equal(admit(frame, channel), isRight ? 'accept' : 'reject', `${frame.kind} on ${channel}`)
      assert.equal(peerScores.invalidCountOf(peer), isRight ? 0 : 1)
    }
  }
})

test('takes the two heights above the final one; ignores without blame what is below or above', () => {
  const { admit, peerScores, counters } = anAdmission({ final: 10 })
  const verdicts = [9, 10, 11, 12, 13].map((height) => admit(voteOf(height)))
  assert.deepEqual(verdicts, ['ignore', 'ignore', 'accept', 'accept', 'ignore'])
  assert.equal(peerScores.invalidCountOf(peer), 0)
  assert.equal(counters.of('ignored_old'), 2)
  assert.equal(counters.of('ignored_ahead'), 1)
})

test("buffers a validator's early frames until the chain reaches them, but none from untrusted peers", async () => {
  const validator = chain.genesis.validators[1]?.peerId
  const { admit, frames, chainTip, clock } = anAdmission({ final: 10 })
  for (const height of [13, 14, 19]) admit(voteOf(height), 'direct', validator)
  admit({ kind: 'vote', vote: chain.vote({ kind: 'nullify', height: 13, view: 0 }) })
  const heights = async () => {
    admit({ kind: 'batch', batch: chain.batch() })
    await Promise.resolve()
    return frames.splice(0).flatMap((frame) => heightOf(frame) ?? [])
  }
  assert.deepEqual(await heights(), [])
  chainTip.final = 11
  assert.deepEqual(await heights(), [13])
  chainTip.final = 17
  assert.deepEqual(await heights(), [], '14 is over, and 19 was too far ahead')
  admit(voteOf(20), 'direct', validator)
  chainTip.final = 18
  clock.ms = 10_000
  assert.deepEqual(await heights(), [], 'old frames of a lost record may not turn up')
})

test('takes evidence of past heights, for as long as it may be of use', () => {
  const { admit } = anAdmission({ final: 10 })
  assert.equal(admit({ kind: 'evidence', evidence: chain.evidence() }), 'accept')
})

test('reports a height far ahead once, and only on a good signature', async () => {
  const { admission, admit, ahead, peerScores, clock } = anAdmission()
  const forged = encodeFrame(voteOf(900))
  const bytes = flipped(forged, forged.length - 1)
  assert.equal(admission.admit({ channel: 'commitments', bytes, from: peer }), 'reject')
  assert.equal(peerScores.invalidCountOf(peer), 1)
  for (const _ of [1, 2, 3]) admit(voteOf(40))
  await Promise.resolve()
  assert.deepEqual(ahead, [40])
  clock.ms = 1_000
  admit(voteOf(40))
  admit(voteOf(41))
  await Promise.resolve()
  assert.deepEqual(ahead, [40, 40, 41])
})

test('reports no height on a signature by a validator that it does not know yet', async () => {
  const sets = { ...fixedSets(chain.genesis), at: () => undefined }
  const { admit, ahead } = anAdmission({}, { sets, verifier: chain.verifier({ sets }) })
  const vote = { ...voteOf(900).vote, validator: chain.genesis.validators.length }
  assert.equal(admit({ kind: 'vote', vote }), 'ignore')
  admit(voteOf(40))
  await Promise.resolve()
  assert.deepEqual(ahead, [40])
})

test('rejects a frame over the size of its topic, before it is looked at', () => {
  const { admission, counters } = anAdmission()
  const sizes: Record<Channel, number> = {
    messages: highestLimits.maxBatchBytes + 200,
    commitments: 3 * 1024 * 1024,
    proposals: 5 * 1024 * 1024,
    direct: 5 * 1024 * 1024,
  }
  for (const [channel, size] of Object.entries(sizes)) {
    const bytes = new Uint8Array(size)
    assert.equal(admission.admit({ channel: channel as Channel, bytes, from: peer }), 'reject')
  }
  assert.equal(counters.of('rejected_too-large'), 4)
})

test('neither blames nor forwards for a batch over the limits that it knows: a later set may allow it', () => {
  const { admission, admit, counters, peerScores } = anAdmission()
  const { maxBatchBytes, maxBatchMessages } = chain.genesis.limits
  const batchOf = (shape: Parameters<typeof chain.batch>[0]): Frame => ({
    kind: 'batch',
    batch: chain.batch({ ...shape, limits: highestLimits }),
  })
  assert.equal(admit(batchOf({ messageCount: maxBatchMessages })), 'accept')
  assert.equal(admit(batchOf({ sizeBytes: maxBatchBytes }), 'messages'), 'ignore')
  const tooMany = batchOf({ messageCount: maxBatchMessages + 1 })
  const bundle = encodeBundle([encodeFrame(batchOf({ sizeBytes: 9 })), encodeFrame(tooMany)])
  assert.equal(admission.admitMessage({ channel: 'messages', bytes: bundle, from: peer }), 'ignore')
  assert.equal(counters.of('ignored_unknown-set'), 2)
  assert.equal(peerScores.invalidCountOf(peer), 0)
})

test('ignores what is over a peer’s rate, and everything of a peer that was cut off', () => {
  const { admit, admission, counters, peerScores } = anAdmission({ framesPerSecond: 1 })
  for (const height of [1, 1, 1, 1]) assert.equal(admit(voteOf(height)), 'accept')
  assert.equal(admit(voteOf(2)), 'ignore')
  assert.equal(counters.of('ignored_rate'), 1)
  peerScores.ban(peer, 500)
  const bytes = Uint8Array.of(1, 2, 3)
  assert.equal(admission.admit({ channel: 'direct', bytes, from: peer }), 'ignore')
  assert.equal(counters.of('ignored_banned'), 1)
})

test('a batch of tiny messages counts against its bringer’s rate as what it costs, once', () => {
  const frameOf = (text: string): Frame => ({
    kind: 'batch',
    batch: chain.batch({ text, messageCount: 1_000 }),
  })
  const { admit, admission, counters, clock } = anAdmission({ bytesPerSecond: 250_000 })
  const many = frameOf('a')
  assert.ok(encodeFrame(many).length < 40_000)
  assert.equal(admit(many), 'accept')
  for (let copy = 0; copy < 5; copy++) assert.equal(admit(many), 'accept', 'a known one costs its hash')
  assert.equal(admit(frameOf('b')), 'ignore', 'four seconds’ worth are used up')
  assert.equal(counters.of('ignored_rate'), 1)
  const bytes = encodeFrame(frameOf('c'))
  assert.deepEqual(
    admission.verifyEach({ frames: [bytes], kinds: ['batch'], from: peer, isAskedFor: false }),
    [],
  )
  clock.ms += 4_000
  assert.equal(
    admission.verifyEach({ frames: [bytes], kinds: ['batch'], from: peer, isAskedFor: false }).length,
    1,
  )
})

test('leaves out of a reply what is not valid or not of its kinds, and blames the sender', () => {
  const { admission, peerScores } = anAdmission()
  const vote = encodeFrame(voteOf(1))
  const batch = encodeFrame({ kind: 'batch', batch: chain.batch() })
  const frames = [vote, batch, flipped(vote, vote.length - 1), Uint8Array.of(0)]
  const verified = admission.verifyEach({ frames, kinds: ['vote'], from: peer, isAskedFor: true })
  assert.deepEqual(
    verified.map(({ kind }) => kind),
    ['vote'],
  )
  assert.equal(peerScores.invalidCountOf(peer), 3)
})

test('leaves out of a reply, without blame, what is of a height that is over or beyond the next', () => {
  const { admission, peerScores, counters } = anAdmission({ final: 10 })
  const frames = [9, 10, 11, 12, 13, 2 ** 52].map((height) => encodeFrame(voteOf(height)))
  const evidence = encodeFrame({ kind: 'evidence', evidence: chain.evidence() })
  const taken = admission.verifyEach({
    frames: [...frames, evidence],
    kinds: ['vote', 'evidence'],
    from: peer,
    isAskedFor: true,
  })
  assert.deepEqual(
    taken.map((frame) => (frame.kind === 'vote' ? frame.vote.height : frame.kind)),
    [11, 12, 'evidence'],
  )
  assert.deepEqual([counters.of('ignored_old'), counters.of('ignored_ahead')], [2, 2])
  assert.equal(peerScores.invalidCountOf(peer), 0)
})

test('does not take its own frames from others', async () => {
  const { admission, admit, frames } = anAdmission()
  const frame = voteOf(1)
  admission.remember(frame, encodeFrame(frame))
  assert.equal(admit(frame), 'accept')
  await Promise.resolve()
  assert.equal(frames.length, 0)
})

test('does not verify its own commitment when a proposal brings it back, but another signature in its place', () => {
  const { admission, admit, verifier } = anAdmission()
  const proposal = chain.proposal()
  const [own, ...others] = proposal.block.commitments
  const frame = { kind: 'pool-commitment', commitment: own }
  admission.remember(frame, encodeFrame(frame))
  assert.equal(admit({ kind: 'proposal', proposal }), 'accept')
  assert.equal(verifier.verifications, 1 + others.length)
  assert.equal(admit({ ...frame, commitment: { ...own, signature: flipped(own.signature) } }), 'reject')
})

test('a message of several frames is forwarded only where every one of them is good for those who have use for it', () => {
  const good = encodeFrame({ kind: 'batch', batch: chain.batch() })
  const bundleOf = (...frames: Uint8Array[]) => encodeBundle(frames)
  const bad = (height: number) => {
    const bytes = encodeFrame(voteOf(height))
    return flipped(bytes, bytes.length - 1)
  }
  const admitMessage = (final: number, bytes: Uint8Array, framesPerSecond = 1_000) => {
    const { admission, peerScores } = anAdmission({ final, framesPerSecond })
    // The peer just reported a height far ahead, so another such frame is useless here.
    admission.admit({ channel: 'direct', bytes: encodeFrame(voteOf(1_000)), from: peer })
    const verdict = admission.admitMessage({ channel: 'commitments', bytes, from: peer })
    return { verdict, blamed: peerScores.invalidCountOf(peer) }
  }
  const fresh = encodeFrame(voteOf(11))
  assert.deepEqual(admitMessage(10, bundleOf(fresh, encodeFrame(voteOf(9)))), {
    verdict: 'accept',
    blamed: 0,
  })
  for (const height of [9, 900]) {
    assert.deepEqual(
      admitMessage(10, bundleOf(fresh, bad(height))),
      { verdict: 'reject', blamed: 1 },
      `at height ${height} it is of no use here, but elsewhere it may be, and would be blamed on this node`,
    )
  }
  assert.equal(admitMessage(10, bundleOf(good, fresh)).verdict, 'reject')
  // Four seconds' worth at once: the vote before, and three frames of the bundle.
  const four = [11, 12].flatMap((height) => [encodeFrame(voteOf(height)), encodeFrame(otherVoteOf(height))])
  assert.equal(admitMessage(10, bundleOf(...four), 1).verdict, 'ignore', 'the last was not looked at')
})

function otherVoteOf(height: number): Frame {
  return { kind: 'vote', vote: chain.vote({ kind: 'notarize', height, view: 0, blockId: aBlockId }) }
}

test('a frame that is known is blamed all the same on a topic where it does not belong', () => {
  const { admit, peerScores } = anAdmission({ final: 10 })
  assert.equal(admit(voteOf(11)), 'accept')
  assert.equal(admit(voteOf(11), 'messages'), 'reject', 'those it would be forwarded to blame this node')
  assert.equal(peerScores.invalidCountOf(peer), 1)
})

test('does not verify a batch with a signature that no program makes, and blames nobody', () => {
  const { admit, peerScores, counters, verifier } = anAdmission()
  const batch = chain.batch()
  const signature = Uint8Array.from(batch.signature)
  signature.set([1, ...new Uint8Array(31)])
  assert.equal(admit({ kind: 'batch', batch: { ...batch, signature } }), 'ignore')
  assert.equal(counters.of('ignored_rate'), 1)
  assert.equal(verifier.verifications, 0)
  assert.equal(peerScores.invalidCountOf(peer), 0)
})
