// With which validators a closed node exchanges messages (protocol C7).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Accounts } from '../../../../../src/state/accounts/index.ts'
import { encodeFrame, makeSet, setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { createSigner, sha256 } from '../../../../../src/core/crypto/native/index.ts'
import { BatchLimits } from '../../../../../src/node/network/frames/batch-limits.ts'
import { Heartbeats } from '../../../../../src/node/network/gossip/heartbeats.ts'
import { withholdTopics } from '../../../../../src/node/network/patches/withheld-topics.ts'
import { PeerAccess } from '../../../../../src/node/network/peers/access.ts'
import { Confirmation } from '../../../../../src/node/network/peers/confirmation.ts'
import { SetQueries } from '../../../../../src/node/network/peers/set-queries.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import { aChain } from '../signed-frames.ts'

const chain = aChain({ count: 4 })
const roll = setOfGenesis(aChain({ count: 5 }).genesis)
const peers = roll.validators.map(({ peerId }) => peerId)
const [anna, ben, cleo, dan, dora] = peers
const setOf = (powers: readonly number[]) =>
  makeSet(
    { ...roll, number: 1, validators: powers.map((power, at) => ({ ...roll.validators[at], power })) },
    sha256,
  )
const withoutDan = setOf([1, 1, 1, 0, 1])
const tenMinutes = 600_000

function aNode({ self = ben, isRestored = false, policy = {} } = {}) {
  const sets = new ValidatorSets(chain.genesis)
  const state = { nowMs: 1_000 * tenMinutes, final: 0, blockTime: 0 }
  const wallClock = () => state.nowMs
  const handler = {
    heightWindow: () => state,
    lastBlockTime: () => state.blockTime,
    status: () => ({ holding: { height: isRestored ? 0 : state.final + 1 } }),
  }
  const confirmation = new Confirmation({ self, sets, handler, wallClock })
  const access = new PeerAccess({ isPermissioned: true, ...policy }, sets, wallClock, confirmation)
  const served = () => peers.filter((peer) => peer !== self && !access.withholdsFrom(peer))
  const hear = (height: number, ...from: string[]) => {
    for (const peer of from) confirmation.noteHeight(peer, height)
    return served()
  }
  return { sets, state, handler, confirmation, access, served, hear }
}

test('a quorum without later blocks confirms the validators for ten minutes', () => {
  const { state, served, hear } = aNode()
  assert.deepEqual(hear(0, dan, dora), [])
  assert.deepEqual(hear(1, anna, cleo), [])
  assert.deepEqual(hear(0, anna), [anna, cleo, dan])
  state.nowMs += tenMinutes - 1
  assert.deepEqual(served(), [anna, cleo, dan])
  state.nowMs += 1
  assert.deepEqual(hear(0, dan), [])
})

test('a recent block confirms the validators without any report', () => {
  const { state, served } = aNode()
  const counts = [tenMinutes - 1, tenMinutes, -tenMinutes].map((ageMs) => {
    state.blockTime = state.nowMs - ageMs
    return served().length
  })
  assert.deepEqual(counts, [3, 0, 0])
})

test('two restored validators and a removed one confirm nothing', () => {
  const { hear } = aNode({ isRestored: true })
  assert.deepEqual(hear(0, cleo, dan), [])
  assert.deepEqual(hear(0, anna), [anna, cleo, dan])
})

test('a restored validator that every quorum needs is content with all the others', () => {
  const { sets, hear } = aNode({ isRestored: true })
  sets.prove(50, setOf([1, 100, 1, 0]), 0)
  assert.deepEqual([hear(0, anna), hear(0, cleo)], [[], [anna, cleo]])
})

test('a standby counts as its validator, once', () => {
  const { confirmation, hear } = aNode({ self: 'standby' })
  confirmation.actsFor = 1
  assert.deepEqual([hear(0, ben, dan).length, hear(0, cleo).length], [0, 4])
})

test('a node that replays the term of a removed validator never confirms it', () => {
  const { sets, state, confirmation, served } = aNode()
  sets.trust(90, { from: 50, set: withoutDan })
  for (const peer of [anna, cleo]) confirmation.noteNoLaterSet(peer)
  for (state.final = 1; state.final <= 51; state.final++) {
    sets.advance(state.final, state.final < 48 ? setOfGenesis(chain.genesis) : withoutDan, 0)
    assert.deepEqual(served(), [anna, cleo, dora], `at block ${state.final}`)
  }
})

test('an outgoing validator is confirmed for a last block that comes late, and ten minutes more', () => {
  const { sets, state, hear } = aNode()
  sets.advance(++state.final, withoutDan, 0)
  assert.ok(hear(1, anna, cleo).includes(dan))
  sets.advance(++state.final, withoutDan, state.nowMs)
  state.nowMs += tenMinutes - 1
  assert.ok(hear(2, anna, cleo).includes(dan))
  state.nowMs += 1
  assert.deepEqual(hear(2, anna, cleo), [anna, cleo, dora])
})

test('the outgoing set confirms itself before its last block, unless the new set can do without it', () => {
  for (const [powers, count] of [
    [[1, 1, 1, 1, 1], 4],
    [[1, 1, 1, 0, 100], 0],
  ]) {
    const { sets, state, hear } = aNode()
    sets.advance(++state.final, setOf(powers), 0)
    assert.deepEqual([hear(0, anna).length, hear(2, cleo).length, hear(0, dan).length], [0, 0, count])
  }
})

test('a node admits an unknown peer that it has found only while it is in doubt, and never a former validator', () => {
  const { sets, state, access, hear } = aNode()
  sets.prove(50, withoutDan, 0)
  for (state.final = 1; state.final < 50; state.final++) sets.advance(state.final, withoutDan, 0)
  access.found.set('one', 'unknown').set('two', dan)
  const allowed = () => ['unknown', 'outsider', dan].filter((peer) => access.allows(peer))
  state.blockTime = state.nowMs - 1
  assert.deepEqual(allowed(), [])
  state.nowMs += 10_000
  assert.deepEqual([allowed(), access.withholdsFrom('unknown')], [['unknown'], true])
  hear(0, anna, cleo)
  assert.deepEqual(allowed(), [])
})

test('listed peers and those with an account need no confirmation', () => {
  const policy = { allowlist: [anna], accounts: { peers: new Map([[dan, {}]]), held: new Set() } }
  assert.deepEqual(aNode({ policy }).served(), [anna, dan])
})

test('validators that are ahead confirm the set if they have no later link', async () => {
  const node = aNode()
  const asked: string[] = []
  const links = [{}]
  const ask = async (peer: string) => asked.push(peer) && { links }
  const queries = new SetQueries({ ...node, ask, now: () => node.state.nowMs })
  const round = async () => {
    node.state.nowMs += 2_000
    for (const peer of [anna, anna, cleo, dora]) queries.onStatus(peer)
    await setImmediate()
    return [asked.splice(0), node.served().length]
  }
  for (const peer of [anna, cleo]) await queries.observe(peer, 2, Promise.resolve({ links: [] }))
  assert.deepEqual(await round(), [[anna, cleo], 0])
  links.pop()
  assert.deepEqual(await round(), [[anna, cleo], 3])
  assert.deepEqual(await round(), [[], 3])
})

test('heartbeats confirm validators despite clock skew, unless they are forged or ten minutes old', () => {
  for (const [ageMs, isForged, count] of [
    [0, false, 3],
    [120_000, false, 3],
    [120_000, true, 0],
    [tenMinutes, false, 0],
  ]) {
    const node = aNode()
    const common = {
      ...node,
      genesis: chain.genesis,
      peerScores: { allowFrame: () => true },
      counters: { add() {} },
    }
    const own = new Heartbeats({ ...common, nowMs: () => node.state.nowMs })
    for (const index of [0, 2]) {
      const signer = createSigner(chain.identitySeeds[index])
      const bytes = new Heartbeats({ ...common, signer, nowMs: () => node.state.nowMs - ageMs }).make()
      own.admit(isForged ? bytes.with(60, bytes[60] ^ 1) : bytes, dan)
    }
    assert.equal(node.served().length, count)
  }
})

test("an unconfirmed validator's batch is refused on every channel, also through a read-only account", () => {
  const readOnly = { terms: { bytesPerDay: 0 }, usage: { refusals: {} } }
  const batch = chain.batch({ author: createSigner(chain.identitySeeds[3]) })
  const bytes = encodeFrame({ kind: 'batch', batch })
  for (const [from, holder, refusal] of [
    [dan, dora, 'unconfirmed'],
    [dan, dan, 'quota'],
    [dora, dora, 'quota'],
  ]) {
    const accounts = {
      file: {},
      peers: new Map([[holder, readOnly]]),
      held: new Set(),
      ofPeer: (peer: string) => (peer === holder ? readOnly : undefined),
      anonymousPeers: readOnly,
      onChange() {},
    }
    const node = aNode({ policy: { accounts } })
    const peerScores = { allowMessages: () => true }
    const limits = new BatchLimits({
      ...node,
      accounts,
      peerScores,
      untrustedMessagesPerSecond: 400,
      now: () => 0,
    })
    const verdicts = () =>
      new Set(
        ['messages', 'direct', 'push', 'reply'].map((channel) =>
          limits.check({ channel, bytes, from }, batch.id),
        ),
      )
    assert.deepEqual(verdicts(), new Set([refusal]))
    node.hear(0, anna, cleo)
    assert.deepEqual(verdicts(), new Set([undefined]))
    // Long after its removal, its node key still exempts nothing.
    for (let height = 1; height < 100; height++) node.sets.advance(height, setOf([1, 1, 1, 0]), 0)
    assert.deepEqual(verdicts(), new Set([refusal]))
  }
})

test("a former validator's batch is exempt from accounts only during its grace period, also on an open node", () => {
  const accounts = new Accounts()
  accounts.replace({ anonymousPeers: { bytesPerDay: 0 } })
  const sets = new ValidatorSets(chain.genesis)
  let nowMs = 0
  const access = new PeerAccess({ accounts }, sets, () => nowMs)
  const peerScores = { allowMessages: () => true }
  const options = { sets, access, accounts, peerScores, untrustedMessagesPerSecond: 400, now: () => 0 }
  const limits = new BatchLimits(options)
  const verdictsOn = (author: number) => {
    const batch = chain.batch({ author: createSigner(chain.identitySeeds[author]) })
    const bytes = encodeFrame({ kind: 'batch', batch })
    return [dan, dora].map((from) => limits.check({ channel: 'messages', bytes, from }, batch.id))
  }
  for (let height = 1; height < 100; height++) sets.advance(height, setOf([1, 1, 1, 0]), 0)
  assert.deepEqual(verdictsOn(3), [undefined, undefined])
  nowMs = tenMinutes
  assert.deepEqual(verdictsOn(3), ['quota', 'quota'])
  assert.deepEqual(verdictsOn(0), [undefined, undefined])
  access.update([dan])
  assert.deepEqual(verdictsOn(3), [undefined, undefined])
})

test('a withheld topic is neither published, forwarded nor announced to that peer', () => {
  for (const [topic, expected] of [
    ['messages', [anna]],
    ['heartbeats', [anna, dan]],
  ]) {
    const reached: string[] = []
    const pubsub = {
      sendRpc: (peer, { messages }) => messages.length > 0 && reached.push(peer),
      sendRpcInBatch: (to) => reached.push(...to),
      doEmitGossip: (_, to) => reached.push(...to),
    }
    withholdTopics(pubsub, ['messages'], (peer) => peer === dan)
    for (const peer of [anna, dan]) pubsub.sendRpc(peer, { messages: [{ topic }] })
    pubsub.sendRpcInBatch(new Set([anna, dan]), { messages: [{ topic }] })
    pubsub.doEmitGossip(topic, new Set([anna, dan]))
    assert.deepEqual(reached, [...expected, ...expected, ...expected])
  }
})
