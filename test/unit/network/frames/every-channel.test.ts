// The guards of admission hold on every channel by which a frame can arrive.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeFrame, highestLimits, peerIdOf } from '../../../../src/codec/index.ts'
import { createSigner, sha256 } from '../../../../src/crypto/native/index.ts'
import type { Batch, PeerId } from '../../../../src/types/index.ts'
import { anAdmission, chain, listedPeer, peer, voteOf } from './admission-fixture.ts'

type Door = ReturnType<typeof anAdmission>
const validator = chain.genesis.validators[1]?.peerId ?? assert.fail()
const outsider = createSigner(sha256(Buffer.from('outsider')))
const batchOf = (text: string, messageCount = 1) => chain.batch({ text, messageCount, author: outsider })

function send(
  door: Door,
  channel: 'messages' | 'direct' | 'push' | 'reply',
  batch: Batch,
  from = peer,
): void {
  const bytes = encodeFrame({ kind: 'batch', batch })
  if (channel === 'messages') door.admission.admitMessage({ channel, bytes, from })
  else if (channel === 'direct') door.admission.admit({ channel, bytes, from })
  else {
    const isAskedFor = channel === 'reply'
    door.frames.push(...door.admission.verifyEach({ frames: [bytes], kinds: ['batch'], from, isAskedFor }))
  }
}

async function received({ frames }: Door): Promise<string[]> {
  await Promise.resolve()
  return frames.splice(0).flatMap((frame) => (frame.kind === 'batch' ? [frame.batch.id] : []))
}

for (const channel of ['messages', 'direct', 'push'] as const) {
  test(`a batch with a small-order nonce is not verified (${channel})`, () => {
    const door = anAdmission()
    const batch = batchOf('odd')
    const signature = Uint8Array.of(1, ...new Uint8Array(31), ...batch.signature.subarray(32))
    send(door, channel, { ...batch, signature })
    assert.equal(door.verifier.verifications, 0)
  })

  test(`batches of untrusted peers share one budget, and wait for it in order (${channel})`, async () => {
    const door = anAdmission({ untrustedMessagesPerSecond: 100 })
    const batches = Array.from({ length: 6 }, (_, at) => batchOf(`large ${at}`, 6_000))
    for (const [at, batch] of batches.entries()) send(door, channel, batch, `peer ${at % 3}` as PeerId)
    assert.equal((await received(door)).length, 1)
    assert.equal(door.verifier.verifications, 1)

    door.clock.advance(500)
    const small = batchOf('small')
    send(door, channel, small, 'follower' as PeerId)
    door.clock.advance(250)
    assert.deepEqual(await received(door), [small.id], 'a light user is not held up')

    door.clock.advance(30_000)
    const ids = await received(door)
    assert.equal(ids.length, 5)
    const positions = batches.map(({ id }) => ids.indexOf(id))
    assert.ok(positions.slice(0, 3).every((position, at) => position < (positions[at + 3] ?? 0)))
    assert.equal(door.peerScores.invalidCountOf('peer 1' as PeerId), 0)
  })
}

for (const channel of ['messages', 'direct', 'push', 'reply'] as const) {
  test(`a batch over the limits is not decoded (${channel})`, () => {
    const door = anAdmission()
    const batch = chain.batch({ messageCount: 10_001, limits: highestLimits })
    send(door, channel, { ...batch, bytes: batch.bytes.subarray(0, -1) })
    assert.equal(door.counters.of('ignored_unknown-set'), 1)
  })

  test(`a listed peer's batches do not wait behind those of untrusted peers (${channel})`, async () => {
    const door = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (let at = 0; at < 4; at++) send(door, 'push', batchOf(`flood ${at}`, 6_000), `peer ${at}` as PeerId)
    await received(door)
    const batch = batchOf('listed', 6_000)
    send(door, channel, batch, listedPeer)
    assert.deepEqual(await received(door), [batch.id])
  })

  test(`a batch that a validator brings never waits, but uses up the budget (${channel})`, async () => {
    const door = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (const text of ['a', 'b', 'c']) send(door, channel, batchOf(text, 4_000), validator)
    assert.equal((await received(door)).length, 3)
    send(door, 'push', batchOf('d', 400))
    assert.deepEqual(await received(door), [])
  })
}

test('batches that validators made are free once, whoever brings them', async () => {
  const door = anAdmission({ untrustedMessagesPerSecond: 10 })
  send(door, 'direct', batchOf('uses the burst', 10_000))
  send(door, 'direct', batchOf('waits', 10_000))
  await received(door)
  const batch = chain.batch()
  send(door, 'messages', batch)
  assert.deepEqual(await received(door), [batch.id])
  send(door, 'push', batch)
  assert.deepEqual(await received(door), [], 'copies are not')
})

test('untrusted peers add a fixed rate and as much as validators do, or ten times that rate to an idle chain', async () => {
  const flood = Array.from({ length: 90 }, (_, at) => batchOf(`${at}`, 485))
  /** Messages of the flood that get through in ten seconds, after the burst. */
  const admittedBeside = async (ownPerSecond: number) => {
    const door = anAdmission({ untrustedMessagesPerSecond: 100 })
    for (const batch of flood) send(door, 'direct', batch)
    await received(door)
    for (let second = 0; second < 10; second++) {
      const own = { text: `${second}`, messageCount: ownPerSecond, author: 1 }
      if (ownPerSecond > 0) send(door, 'direct', chain.batch(own), validator)
      door.clock.advance(1_000)
    }
    return 500 * (await received(door)).filter((id) => flood.some((batch) => batch.id === id)).length
  }
  assert.deepEqual(
    [await admittedBeside(1), await admittedBeside(400), await admittedBeside(0)],
    [1_000, 5_000, 10_000],
  )
})

test('a batch that is pushed again reaches the node again, because its pool may have refused it', async () => {
  const door = anAdmission()
  for (const channel of ['messages', 'push', 'push'] as const) send(door, channel, batchOf('again'))
  assert.equal((await received(door)).length, 3)
})

test('batches that wait are bounded for each peer, and are dropped when it leaves', async () => {
  const door = anAdmission({ untrustedMessagesPerSecond: 10 })
  const large = (at: number) => chain.batch({ text: 'x'.repeat(at), sizeBytes: 250 * 1024, author: outsider })
  send(door, 'push', batchOf('uses the burst', 10_000))
  send(door, 'push', batchOf('and the rest', 850))
  for (let at = 0; at < 12; at++) send(door, 'push', large(at))
  assert.deepEqual([door.counters.of('ignored_deferred'), door.counters.of('ignored_rate')], [9, 3])
  door.admission.forget(peer)
  door.clock.advance(60_000)
  assert.equal((await received(door)).length, 2)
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
  const door = anAdmission({ untrustedMessagesPerSecond: 100 })
  const follower = createSigner(sha256(Buffer.from('follower')))
  const from = peerIdOf(follower.publicKey)
  for (let at = 0; at < 4; at++) send(door, 'messages', batchOf(`flood ${at}`, 6_000), from)
  await received(door)
  const own = chain.batch({ text: 'own', author: follower })
  send(door, 'messages', own, from)
  door.clock.advance(500)
  assert.deepEqual(await received(door), [own.id])
})
