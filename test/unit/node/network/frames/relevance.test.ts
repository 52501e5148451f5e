// Frames that admission skips, buffers or limits. A limit on one statement must never hold back another.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { encodeFrame, type Frame, protocolNumber } from '../../../../../src/core/codec/index.ts'
import { detached } from '../../../../../src/node/network/frames/arrival.ts'
import { encodeBundle } from '../../../../../src/node/network/frames/bundles.ts'
import { EarlyFrames } from '../../../../../src/node/network/frames/early-frames.ts'
import { Statements } from '../../../../../src/node/network/frames/forwarding-limits.ts'
import { SparedVotes } from '../../../../../src/node/network/frames/spared-votes.ts'
import type { HeightWindow } from '../../../../../src/node/network/ports.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'
import {
  aBlock,
  aCertificate,
  aPoolCommitment,
  aProposal,
  aVote,
  blockIdOf,
} from '../../../../support/consensus.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { flipped } from '../signed-frames.ts'
import { anAdmission, chain, peer, voteOf } from './admission-fixture.ts'

const nodeOf = (validator: number) => chain.genesis.validators[validator]?.peerId ?? assert.fail()
const synchronous = {
  heightsAhead: 4,
  viewMaxOf: () => 5,
  isStrong: ({ signatures }) => signatures.length > 3,
}
const windows: Record<string, HeightWindow> = {
  byzantine: { final: 0 },
  synchronous: { final: 0, synchronous },
}

const vote = (options = {}): Frame => ({ kind: 'vote', vote: aVote(options) })
const certificate = (options = {}): Frame => ({ kind: 'certificate', certificate: aCertificate(options) })
const commitment = (options = {}): Frame => ({
  kind: 'pool-commitment',
  commitment: aPoolCommitment({ validator: 0, ...options }),
})
const proposal = ({ name = 'A', ...options } = {}): Frame => ({
  kind: 'proposal',
  proposal: aProposal({ block: aBlock({ name }), view: 0, leader: 0, ...options }),
})
const evidence = (validator: number, height = 1): Frame => ({
  kind: 'evidence',
  evidence: chain.evidence(validator, height),
})
const forged = ({ vote: genuine }): Frame => ({
  kind: 'vote',
  vote: { ...genuine, signature: flipped(genuine.signature) },
})

describe('versions of a statement', () => {
  const places = [1, 2].flatMap((height) => [0, 1, 65].map((view) => ({ height, view })))
  /** Different statements, each with the number of its versions that pass. */
  const statements: (readonly [Frame, number])[] = [0, 1].flatMap((validator) => [
    [evidence(validator), 2] as const,
    ...[1, 2].map((height) => [commitment({ validator, height }), 2] as const),
    ...places.flatMap((place) => [
      [proposal({ ...place, leader: validator }), 4] as const,
      ...['notarize', 'nullify', 'finalize'].map((kind) => [vote({ ...place, validator, kind }), 2] as const),
      ...['notarization', 'finalization', ...(validator === 0 ? ['nullification'] : [])].map(
        (kind) => [certificate({ ...place, kind, block: 'AB'[validator] }), 1] as const,
      ),
    ]),
  ])

  for (const [model, window] of Object.entries(windows))
    test(`are counted apart from those of every other statement (${model})`, () => {
      const counted = new Statements()
      for (const [frame, versions] of statements) {
        for (let version = 0; version < versions; version++) {
          assert.equal(counted.uselessnessOf(frame, window), undefined, JSON.stringify(frame))
          counted.note(frame, window)
        }
        assert.equal(counted.uselessnessOf(frame, window), 'repeated', JSON.stringify(frame))
      }
      for (const [frame] of statements) assert.equal(counted.uselessnessOf(frame, window), 'repeated')
      assert.equal(counted.uselessnessOf(evidence(0, 2), window), 'repeated', 'one conviction is enough')
    })

  test("include a leader's first two blocks of each view in the synchronous model, and no third", () => {
    const [counted, window] = [new Statements(), { final: 0, synchronous }]
    for (const place of [{}, { view: 1 }, { leader: 1 }, { height: 2 }]) {
      const verdicts = [...'AAABBAC'].map((name) => {
        const verdict = counted.uselessnessOf(proposal({ ...place, name }), window)
        if (verdict === undefined) counted.note(proposal({ ...place, name }), window)
        return verdict
      })
      assert.deepEqual(verdicts, [...Array(6).fill(undefined), 'repeated'])
    }
  })

  test('are pruned at final heights, and between the window and a chain that is far ahead', () => {
    const counted = new Statements()
    const window = { final: 1, synchronous }
    const heights = [1, 2, 5, 6, 15, 16, 20]
    for (const height of heights.slice(0, -1).toReversed())
      counted.note(certificate({ height }), { final: 0, synchronous })
    counted.note(certificate({ height: 20 }), window)
    assert.deepEqual(
      heights.filter((height) => counted.has(certificate({ height }), window)),
      [2, 5, 16, 20],
    )
  })

  test("pass beyond the limit only as a proposal on its own leader's stream, in a view that it leads", () => {
    const { admit } = anAdmission({ viewMax: 8, leaderOf: (view) => view % 4 })
    const signed = (time: number, view = 0): Frame => {
      const block = chain.block({ view, commitments: [chain.commitment({ time })] })
      return { kind: 'proposal', proposal: chain.proposal({ block }) }
    }
    for (const time of [5, 6, 7, 8]) assert.equal(admit(signed(time), 'proposals'), 'accept')
    assert.equal(admit(signed(9), 'proposals', nodeOf(0)), 'ignore', 'gossip would forward it')
    assert.equal(admit(signed(9), 'direct', nodeOf(1)), 'ignore')
    for (const view of [1, 12]) assert.equal(admit(signed(9, view), 'direct', nodeOf(0)), 'ignore')
    assert.equal(admit(signed(9), 'direct', nodeOf(0)), 'accept')
  })
})

describe('a surplus vote', () => {
  test('is held apart from those of other kinds, views, validators and heights', () => {
    const spared = new SparedVotes()
    const others = [{}, { kind: 'finalize' }, { view: 1 }, { validator: 1 }] as const
    const held = others.map((other) => ({ vote: aVote(other), bytes: new Uint8Array(), from: peer }))
    assert.deepEqual(
      [...held, ...held].map((each) => spared.keep(each)),
      [...Array(4).fill(true), ...Array(4).fill(false)],
    )
    assert.equal(spared.takeContradictedBy(aVote({ height: 2, block: 'B' })), undefined)
    for (const [at, other] of others.entries()) {
      assert.equal(spared.takeContradictedBy(aVote(other)), undefined, 'the same vote')
      assert.equal(spared.takeContradictedBy(aVote({ ...other, block: 'B' })), held[at])
      assert.equal(spared.takeContradictedBy(aVote({ ...other, block: 'B' })), undefined, 'it was taken')
    }
  })

  test("is only what the core calls so, on its signer's own stream", () => {
    for (const window of [{}, { isSurplus: () => false }])
      assert.equal(anAdmission(window).admit(voteOf(1), 'direct', nodeOf(0)), 'accept')
    const { admit, admission } = anAdmission({ isSurplus: () => true })
    assert.equal(admit(forged(voteOf(1)), 'commitments', nodeOf(0)), 'reject')
    const pushed = {
      frames: [encodeFrame(voteOf(1))],
      kinds: ['vote'],
      from: nodeOf(0),
      isAskedFor: false,
    } as const
    assert.equal(admission.verifyEach(pushed).length, 1)
  })

  test('never reaches the node unverified', async () => {
    const { admit, frames } = anAdmission({ isSurplus: () => true })
    const signed = (block: string): Frame => ({
      kind: 'vote',
      vote: chain.vote({ kind: 'notarize', height: 1, view: 0, blockId: blockIdOf(block) }),
    })
    for (const frame of [forged(signed('A')), forged(signed('B')), signed('C')])
      admit(frame, 'direct', nodeOf(0))
    await Promise.resolve()
    assert.deepEqual(frames.map(encodeFrame), [encodeFrame(signed('C'))])
  })
})

describe('frames beyond the window', () => {
  const early = (height: number, { from = 'a', sizeBytes = 1, cameMs = 0 } = {}) => ({
    height,
    bytes: new Uint8Array(sizeBytes),
    from: from as PeerId,
    cameMs,
  })
  const kept = (
    frames: readonly ReturnType<typeof early>[],
    when = { final: 0, windowEnd: 100, nowMs: 0 },
  ) => {
    const buffer = new EarlyFrames()
    for (const frame of frames) buffer.keep(frame, 2)
    return { buffer, taken: buffer.take(when) }
  }

  test('are buffered for six heights, and up to a count and a size for each sender', () => {
    assert.deepEqual(kept([early(8), early(9)]).taken, [early(8)])
    assert.equal(kept([...Array(129).fill(early(3)), early(3, { from: 'b' })]).taken.length, 129)
    const half = early(3, { sizeBytes: 256 * 1024 })
    assert.equal(kept([half, half, early(3), { ...half, from: 'b' as PeerId }]).taken.length, 3)
  })

  test('come out once, when the window has them, and not after ten seconds', () => {
    const frames = [...[3, 4, 5, 6].map((height) => early(height, { cameMs: 1 })), early(4)]
    const { buffer, taken } = kept(frames, { final: 3, windowEnd: 5, nowMs: 10_000 })
    assert.deepEqual(taken, frames.slice(1, 3))
    assert.deepEqual(buffer.take({ final: 4, windowEnd: 6, nowMs: 10_000 }), [frames[3]])
    assert.ok(buffer.isEmpty)
  })

  test('are verified when they come out, whichever channel brings the next frame', async () => {
    for (const isGossip of [true, false]) {
      const { admit, admission, chainTip, frames, peerScores } = anAdmission()
      for (const frame of [voteOf(4), forged(voteOf(3))]) admit(frame, 'direct', nodeOf(1))
      assert.equal(peerScores.invalidCountOf(nodeOf(1)), 0)
      chainTip.final = 2
      const old = { channel: 'commitments', bytes: encodeFrame(voteOf(1)), from: peer } as const
      assert.equal(isGossip ? admission.admitMessage(old) : admission.admit(old), 'ignore')
      await Promise.resolve()
      assert.deepEqual(frames.map(encodeFrame), [encodeFrame(voteOf(4))])
      assert.equal(peerScores.invalidCountOf(nodeOf(1)), 1)
    }
  })

  test('show no lag from a reply, and pass in the synchronous model only as certificates', async () => {
    const { admission, admit, ahead } = anAdmission({ synchronous })
    const far = { kind: 'nullify', height: 50, view: 0 } as const
    admission.verifyEach({ frames: [encodeFrame(voteOf(50))], kinds: ['vote'], from: peer, isAskedFor: true })
    await Promise.resolve()
    assert.deepEqual(ahead, [])
    assert.equal(admit({ kind: 'certificate', certificate: chain.certificate(far) }), 'accept')
    assert.deepEqual(
      [4, 5].map((height) => admit(voteOf(height))),
      ['accept', 'ignore'],
    )
  })
})

describe('admission', () => {
  test('passes a known frame again in a reply, and marks no retransmission as seen', () => {
    const { admit, admission } = anAdmission()
    const reply = { frames: [encodeFrame(voteOf(1))], kinds: ['vote'], from: peer, isAskedFor: true } as const
    assert.equal(admission.verifyEach(reply).length, 1)
    assert.equal(admit(voteOf(1)), 'accept')
    assert.equal(admission.verifyEach(reply).length, 1)
  })

  test('verifies a frame that it does not need only in a bundle, which a forged one spoils', () => {
    const { admission, verifier } = anAdmission({ final: 1 })
    const gossip = (...frames: Frame[]) =>
      admission.admitMessage({
        channel: 'commitments',
        bytes: encodeBundle(frames.map(encodeFrame)),
        from: peer,
      })
    assert.deepEqual([gossip(forged(voteOf(1))), verifier.verifications], ['ignore', 0])
    assert.equal(gossip(voteOf(2), forged(voteOf(1))), 'reject')
    assert.equal(gossip(forged(voteOf(1)), voteOf(3)), 'reject')
  })

  test('reports each new frame once, after it has verified it', () => {
    const accepted: Frame[] = []
    const { admit } = anAdmission({}, { onAccepted: (frame) => accepted.push(frame) })
    for (const frame of [forged(voteOf(1)), voteOf(1), voteOf(1), voteOf(9)]) admit(frame)
    assert.deepEqual(accepted.map(encodeFrame), [encodeFrame(voteOf(1))])
  })

  test('drops the frames of a peer that has used up its time, without verifying them', () => {
    const { admit, verifier } = anAdmission({}, { isOverrunning: (from) => from === peer })
    assert.deepEqual([admit(voteOf(1)), verifier.verifications], ['ignore', 0])
    assert.equal(admit(voteOf(1), 'direct', nodeOf(0)), 'accept')
  })

  test('penalizes nobody once the chain has a newer protocol than this release, and still admits no forgery', () => {
    const known = fixedSets(chain.genesis)
    const verdicts = [protocolNumber, protocolNumber + 1].map((protocol) => {
      const sets = { ...known, newest: { ...known.newest, set: { ...known.newest.set, protocol } } }
      return anAdmission({}, { sets }).admit(forged(voteOf(1)))
    })
    assert.deepEqual(verdicts, ['reject', 'ignore'])
  })

  test('copies a frame out of a large receive buffer', () => {
    const buffer = new Uint8Array(100)
    assert.equal(detached(buffer.subarray(0, 49)).buffer.byteLength, 49)
    assert.equal(detached(buffer.subarray(0, 50)).buffer, buffer.buffer)
  })
})
