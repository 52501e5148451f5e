// The guards of admission hold on every channel by which a frame can arrive.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, highestLimits, peerIdOf } from '../../../../../src/core/codec/index.ts'
import { createSigner, sha256 } from '../../../../../src/core/crypto/native/index.ts'
import type { Batch, PeerId } from '../../../../../src/core/types/index.ts'
import { anAdmission, chain, listedPeer, peer, voteOf } from './admission-fixture.ts'

type Receiver = ReturnType<typeof anAdmission>
const validator = chain.genesis.validators[1]?.peerId ?? assert.fail()
const outsider = createSigner(sha256(Buffer.from('outsider')))
const batchOf = (text: string, messageCount = 1) => chain.batch({ text, messageCount, author: outsider })

function send(
  receiver: Receiver,
  channel: 'messages' | 'direct' | 'push' | 'reply',
  batch: Batch,
  from = peer,
): void {
  const bytes = encodeFrame({ kind: 'batch', batch })
  if (channel === 'messages') receiver.admission.admitMessage({ channel, bytes, from })
  else if (channel === 'direct') receiver.admission.admit({ channel, bytes, from })
  else {
    const isAskedFor = channel === 'reply'
    receiver.frames.push(
      ...receiver.admission.verifyEach({ frames: [bytes], kinds: ['batch'], from, isAskedFor }),
    )
  }
}

async function received({ frames }: Receiver): Promise<string[]> {
  await Promise.resolve()
  return frames.splice(0).flatMap((frame) => (frame.kind === 'batch' ? [frame.batch.id] : []))
}

for (const channel of ['messages', 'direct', 'push'] as const) {
  test(`a batch with a small-order nonce is not verified (${channel})`, () => {
    const receiver = anAdmission()
    const batch = batchOf('odd')
    const signature = Uint8Array.of(1, ...new Uint8Array(31), ...batch.signature.subarray(32))
    send(receiver, channel, { ...batch, signature })
    assert.equal(receiver.verifier.verifications, 0)
  })

  test(`batches of untrusted peers share one budget, and wait for it in order (${channel})`, async () => {
    const receiver = anAdmission({ untrustedMessagesPerSecond: 100 })
    const batches = Array.from({ length: 6 }, (_, at) => batchOf(`large ${at}`, 6_000))
    for (const [at, batch] of batches.entries()) send(receiver, channel, batch, `peer ${at % 3}` as PeerId)
    assert.equal((await received(receiver)).length, 1)
    assert.equal(receiver.verifier.verifications, 1)

    receiver.clock.advance(500)
    const small = batchOf('small')
    send(receiver, channel, small, 'follower' as PeerId)
    receiver.clock.advance(250)
    assert.deepEqual(await received(receiver), [small.id], 'a light user is not held up')

    receiver.clock.advance(30_000)
    const ids = await received(receiver)
    assert.equal(ids.length, 5)
    const positions = batches.map(({ id }) => ids.indexOf(id))
    assert.ok(positions.slice(0, 3).every((position, at) => position < (positions[at + 3] ?? 0)))
    assert.equal(receiver.peerScores.invalidCountOf('peer 1' as PeerId), 0)
  })
}

for (const channel of ['messages', 'direct', 'push', 'reply'] as const) {
  test(`a batch over the limits is not decoded (${channel})`, () => {
    const receiver = anAdmission()
    const batch = chain.batch({ messageCount: 10_001, limits: highestLimits })
    send(receiver, channel, { ...batch, bytes: batch.bytes.subarray(0, -1) })
    assert.equal(receiver.counters.of('ignored_unknown-set'), 1)
  })

  test(`a listed peer's batches do not wait behind those of untrusted peers (${channel})`, async () => {
    const receiver = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (let at = 0; at < 4; at++)
      send(receiver, 'push', batchOf(`flood ${at}`, 6_000), `peer ${at}` as PeerId)
    await received(receiver)
    const batch = batchOf('listed', 6_000)
    send(receiver, channel, batch, listedPeer)
    assert.deepEqual(await received(receiver), [batch.id])
  })

  test(`a batch that a validator brings never waits, but uses up the budget (${channel})`, async () => {
    const receiver = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (const text of ['a', 'b', 'c']) send(receiver, channel, batchOf(text, 4_000), validator)
    assert.equal((await received(receiver)).length, 3)
    send(receiver, 'push', batchOf('d', 400))
    assert.deepEqual(await received(receiver), [])
  })
}

test('batches that validators made are free once, whoever brings them', async () => {
  const receiver = anAdmission({ untrustedMessagesPerSecond: 10 })
  send(receiver, 'direct', batchOf('uses the burst', 10_000))
  send(receiver, 'direct', batchOf('waits', 10_000))
  await received(receiver)
  const batch = chain.batch()
  send(receiver, 'messages', batch)
  assert.deepEqual(await received(receiver), [batch.id])
  send(receiver, 'push', batch)
  assert.deepEqual(await received(receiver), [], 'copies are not')
})

test('untrusted peers add a fixed rate and as much as validators do, or ten times that rate to an idle chain', async () => {
  const flood = Array.from({ length: 90 }, (_, at) => batchOf(`${at}`, 485))
  /** Messages of the flood that get through in ten seconds, after the burst. */
  const admittedBeside = async (ownPerSecond: number) => {
    const receiver = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (const batch of flood) send(receiver, 'direct', batch)
    await received(receiver)
    for (let second = 0; second < 10; second++) {
      const own = { text: `${second}`, messageCount: ownPerSecond, author: 1 }
      if (ownPerSecond > 0) send(receiver, 'direct', chain.batch(own), validator)
      receiver.clock.advance(1_000)
    }
    return 500 * (await received(receiver)).filter((id) => flood.some((batch) => batch.id === id)).length
  }
  assert.deepEqual(
    [await admittedBeside(1), await admittedBeside(400), await admittedBeside(0)],
    [1_000, 5_000, 10_000],
  )
})

test('a batch that is pushed again reaches the node again, because its pool may have refused it', async () => {
  const receiver = anAdmission()
  for (const channel of ['messages', 'push', 'push'] as const) send(receiver, channel, batchOf('again'))
  assert.equal((await received(receiver)).length, 3)
})

test('batches that wait are bounded for each peer, and are dropped when it leaves', async () => {
  const receiver = anAdmission({ untrustedMessagesPerSecond: 10 })
  const large = (at: number) => chain.batch({ text: 'x'.repeat(at), sizeBytes: 250 * 1024, author: outsider })
  send(receiver, 'push', batchOf('uses the burst', 10_000))
  send(receiver, 'push', batchOf('and the rest', 850))
  for (let at = 0; at < 12; at++) send(receiver, 'push', large(at))
  assert.deepEqual([receiver.counters.of('ignored_deferred'), receiver.counters.of('ignored_rate')], [9, 3])
  receiver.admission.forget(peer)
  receiver.clock.advance(60_000)
  assert.equal((await received(receiver)).length, 2)
})

test('known statements are skipped when an untrusted peer pushes them, but not when a validator does', () => {
  const { admit, admission } = anAdmission()
  admit(voteOf(1))
  const push = (from: PeerId) =>
    admission.verifyEach({ frames: [encodeFrame(voteOf(1))], kinds: ['vote'], from, isAskedFor: false })
      .length
  assert.deepEqual([push(peer), push(validator)], [0, 1])
})

test('frames of other heights in a request or reply cost no signature check', () => {
  const { admission, verifier } = anAdmission({ final: 10 })
  const frames = [3, 4].map((height) => encodeFrame(voteOf(height)))
  for (const isAskedFor of [true, false])
    admission.verifyEach({ frames, kinds: ['vote'], from: peer, isAskedFor })
  assert.equal(verifier.verifications, 0)
})

test('a follower’s own batch does not wait behind the flood that it relays', async () => {
  const receiver = anAdmission({ untrustedMessagesPerSecond: 100 })
  const follower = createSigner(sha256(Buffer.from('follower')))
  const from = peerIdOf(follower.publicKey)
  for (let at = 0; at < 4; at++) send(receiver, 'messages', batchOf(`flood ${at}`, 6_000), from)
  await received(receiver)
  const own = chain.batch({ text: 'own', author: follower })
  send(receiver, 'messages', own, from)
  receiver.clock.advance(500)
  assert.deepEqual(await received(receiver), [own.id])
})
