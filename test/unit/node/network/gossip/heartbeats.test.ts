import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerIdOf } from '../../../../../src/core/codec/index.ts'
import { createSigner } from '../../../../../src/core/crypto/native/index.ts'
import { Heartbeats, heartbeatIntervalMs } from '../../../../../src/node/network/gossip/heartbeats.ts'
import type { PeerId } from '../../../../../src/core/types/index.ts'

const signerOf = (seed: number) => createSigner(new Uint8Array(32).fill(seed))
const validator = peerIdOf(signerOf(1).publicKey)
const nowMs = 1_800_000_000_000

function aNode({
  seed = 1,
  aheadMs = 0,
  hash = 'aa',
  members = [validator],
  indexOf = (at: number) => at,
} = {}) {
  const clock = { aheadMs }
  const seen = { heard: [] as object[], blamed: 0 }
  const heartbeats = new Heartbeats({
    genesis: { hash: hash.repeat(32), chainId: 'test' },
    sets: { members: new Map(members.map((peer, at) => [peer, indexOf(at)])) },
    signer: signerOf(seed),
    peerScores: { allowFrame: () => true, penalize: () => seen.blamed++ },
    counters: { add: () => {} },
    handler: { heightWindow: () => ({ final: 7 }), onHeartbeat: (each: object) => seen.heard.push(each) },
    nowMs: () => nowMs + clock.aheadMs,
  })
  return {
    seen,
    clock,
    make: () => heartbeats.make(),
    admit: (bytes: Uint8Array) => heartbeats.admit(bytes, 'relay' as PeerId),
  }
}

const heartbeat = (options = {}) => aNode(options).make() ?? assert.fail()

test("a heartbeat carries a validator's height through any relay, and a follower sends none", async () => {
  const follower = aNode({ seed: 2 })
  assert.equal(follower.admit(heartbeat()), 'accept')
  await Promise.resolve()
  assert.deepEqual(follower.seen.heard, [{ peer: validator, validator: 0, time: nowMs, finalHeight: 7 }])
  assert.equal(follower.make(), undefined)
})

test('heartbeats that are replayed, too frequent or of an unknown node are dropped without blame', () => {
  const { admit, seen } = aNode({ seed: 2 })
  const verdicts = [-60_001, -60_000, 0, 0, 999, -2_000, 1_000, 60_001].map((aheadMs) =>
    admit(heartbeat({ aheadMs })),
  )
  assert.deepEqual(verdicts, ['ignore', 'accept', 'accept', 'ignore', 'ignore', 'ignore', 'accept', 'ignore'])
  assert.equal(admit(heartbeat({ seed: 3, members: [peerIdOf(signerOf(3).publicKey)] })), 'ignore')
  assert.equal(seen.blamed, 0)
})

test('a relay is blamed for an altered heartbeat, which does not keep out the real one', () => {
  const { admit, seen } = aNode({ seed: 2 })
  for (const bytes of [heartbeat().with(47, 99), heartbeat().subarray(1), heartbeat({ hash: 'bb' })])
    assert.equal(admit(bytes), 'reject')
  assert.deepEqual([seen.blamed, admit(heartbeat())], [3, 'accept'])
})

test("a validator's budget is shared by all its nodes, however many it delegates to", () => {
  const seeds = Array.from({ length: 20 }, (_, at) => 10 + at)
  const members = [validator, ...seeds.map((seed) => peerIdOf(signerOf(seed).publicKey))]
  const { admit, clock } = aNode({ seed: 2, members, indexOf: (at) => Math.min(at, 1) })
  const acceptedOf = (times: readonly number[]) =>
    seeds
      .flatMap((seed) => times.map((aheadMs) => admit(heartbeat({ seed, members, aheadMs }))))
      .filter((verdict) => verdict === 'accept').length
  assert.equal(acceptedOf([-60_000, -30_000, 0]), 10)
  assert.equal(admit(heartbeat()), 'accept')
  clock.aheadMs += heartbeatIntervalMs(members.length)
  assert.equal(acceptedOf([30_000]), 10)
})

test('heartbeats resume within two intervals after clocks step back, and replays still do not count', () => {
  for (const [senderStepMs, ownStepMs] of [
    [3_600_000, 3_600_000],
    [30_001, 30_001],
    [50_001, 0],
  ]) {
    const { admit, clock } = aNode({ seed: 2, aheadMs: ownStepMs })
    assert.equal(admit(heartbeat({ aheadMs: senderStepMs })), 'accept')
    for (const aheadMs of [4_000, 6_000]) {
      clock.aheadMs = aheadMs
      assert.equal(admit(heartbeat({ aheadMs })), 'accept')
    }
    clock.aheadMs = 20_000
    for (const aheadMs of [senderStepMs, 4_000, 6_000]) assert.equal(admit(heartbeat({ aheadMs })), 'ignore')
  }
})
