import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame } from '../../../../../src/core/codec/index.ts'
import { windowOf } from '../../../../../src/node/replica/peers/height-view.ts'
import { aCoreWithContext, blockIdOf, only } from '../../../../support/consensus.ts'
import { flipped } from '../signed-frames.ts'
import { anAdmission, chain, peer } from './admission-fixture.ts'

const late = 3
const lateNode = chain.genesis.validators[late].peerId

function notarize(block: string, height = 1) {
  const vote = chain.vote({ kind: 'notarize', height, view: 0, blockId: blockIdOf(block) }, late)
  return { kind: 'vote', vote }
}

function forged({ vote }) {
  return { kind: 'vote', vote: { ...vote, signature: flipped(vote.signature) } }
}

/** A validator that holds N(0,A). `evidence` gives the admitted frames to its core, and counts what that has found. */
function afterNotarization() {
  const core = aCoreWithContext({ self: 0 })
  core.getsVotesOf([0, 1, 2], { block: 'A' })
  const receiver = anAdmission(windowOf(core.state, 0))
  let count = 0
  const evidence = async () => {
    await Promise.resolve()
    count += only(core.gets(...receiver.frames.splice(0)), 'evidence').length
    return count
  }
  return { ...receiver, evidence, send: (frame) => receiver.admit(frame, 'direct', lateNode) }
}

test('does not verify a surplus vote, unless gossip would forward it', async () => {
  const { admit, send, verifier, frames } = afterNotarization()
  assert.equal(send(notarize('A')), 'ignore')
  await Promise.resolve()
  assert.deepEqual([verifier.verifications, frames.length], [0, 0])
  assert.equal(admit(notarize('A'), 'commitments', lateNode), 'accept')
})

test('a surplus vote of the next height is spared too', () => {
  const { admit, chainTip, verifier } = anAdmission({ isSurplus: () => true })
  admit(notarize('A'), 'direct', lateNode)
  chainTip.final = 1
  admit(notarize('B', 2), 'direct', lateNode)
  assert.equal(verifier.verifications, 0)
})

for (const blocks of ['AB', 'BA', 'AAB']) {
  for (const isOnePacket of [true, false]) {
    const how = isOnePacket ? 'in one packet' : 'one by one'
    test(`votes for ${[...blocks].join(', ')} that come ${how} after the notarization of A are evidence`, async () => {
      const { send, evidence } = afterNotarization()
      for (const block of blocks) {
        send(notarize(block))
        if (!isOnePacket) await evidence()
      }
      assert.equal(await evidence(), 1)
    })
  }
}

test('a spared vote makes evidence with one that gossip brings', async () => {
  const { admit, send, evidence } = afterNotarization()
  send(notarize('A'))
  admit(notarize('B'), 'commitments')
  assert.equal(await evidence(), 1)
})

test('a spared vote makes evidence with one that a reply brings', async () => {
  const { admission, send, frames, evidence } = afterNotarization()
  send(notarize('A'))
  const reply = { frames: [encodeFrame(notarize('B'))], kinds: ['vote'], from: peer, isAskedFor: true }
  frames.push(...admission.verifyEach(reply))
  assert.equal(await evidence(), 1)
})

test('a forged surplus vote is no evidence, and does not keep out the true one', async () => {
  const { send, evidence, peerScores } = afterNotarization()
  send(forged(notarize('A')))
  send(notarize('B'))
  assert.equal(await evidence(), 0)
  assert.equal(peerScores.invalidCountOf(lateNode), 1)
  send(notarize('A'))
  assert.equal(await evidence(), 1)
})

test('blames a peer that forges a surplus vote of another', () => {
  const { admit } = afterNotarization()
  assert.equal(admit(forged(notarize('A')), 'direct', peer), 'reject')
})

test("a validator's vote for a final height is reported as late, without being verified", () => {
  const senders: number[] = []
  const handler = { heightWindow: () => ({ final: 1 }), onLateFrame: (_, sender) => senders.push(sender) }
  const { admit, verifier } = anAdmission({}, { handler })
  for (const from of [lateNode, peer]) admit(notarize('A'), 'commitments', from)
  assert.deepEqual([senders, verifier.verifications], [[late], 0])
})
