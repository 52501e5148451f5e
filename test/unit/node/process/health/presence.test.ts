import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Presence } from '../../../../../src/node/process/health/presence.ts'

function aPresence({ isValidator = true } = {}) {
  const state = { now: 1_000, height: 0, connected: new Set([1, 2]), claimed: new Map<number, number>() }
  const presence = new Presence({
    connected: () => state.connected,
    isValidator: () => isValidator,
    finalHeight: () => state.height,
    claimedHeights: () => state.claimed,
    memberCount: () => 4,
    elapsedMs: () => state.now,
  })
  const pass = (ms: number) => {
    for (const until = state.now + ms; state.now < until;) {
      presence.poll()
      state.now += 1_000
    }
  }
  return { state, presence, pass }
}

test('a validator is away since its connection was lost, and no more when it is back', () => {
  const { state, presence, pass } = aPresence()
  pass(5_000)
  assert.equal(presence.offlineMs(1), undefined)
  state.connected = new Set([2])
  pass(40_000)
  assert.equal(presence.offlineMs(1), 40_000)
  assert.equal(presence.offlineMs(2), undefined)
  state.connected = new Set([1, 2])
  pass(1_000)
  assert.equal(presence.offlineMs(1), undefined)
})

test('a validator that was never seen is away since the start of a validator, and unknown to a follower', () => {
  const { presence, pass } = aPresence()
  pass(20_000)
  assert.equal(presence.offlineMs(3), 20_000)
  const follower = aPresence({ isValidator: false })
  follower.pass(20_000)
  assert.equal(follower.presence.offlineMs(3), undefined)
})

test('votes that others bring show that a validator is here; those of its last moments do not', () => {
  const { state, presence, pass } = aPresence()
  pass(1_000)
  state.connected = new Set([2])
  pass(2_000)
  presence.noteVoters([1])
  assert.equal(presence.offlineMs(1), 3_000)
  pass(10_000)
  presence.noteVoters([1])
  assert.equal(presence.offlineMs(1), undefined)
})

test('reports at which height a connection began, and which validators a follower has not seen', () => {
  const { state, presence, pass } = aPresence({ isValidator: false })
  pass(1_000)
  Object.assign(state, { height: 7, connected: new Set([0, 1]) })
  pass(1_000)
  assert.deepEqual(
    [0, 1, 3].map((validator) => presence.contactOf(validator)),
    [{ kind: 'connected', since: 7 }, { kind: 'connected', since: 0 }, { kind: 'unseen' }],
  )
  presence.noteVoters([3])
  assert.deepEqual(presence.contactOf(3), { kind: 'through-others' })
})

test('a validator behind relays is online while its heartbeats arrive, and offline since the last one', () => {
  const { state, presence, pass } = aPresence({ isValidator: false })
  state.height = 7
  presence.noteHeartbeat(3)
  presence.noteVoters([3])
  pass(9_000)
  assert.deepEqual([presence.offlineMs(3), presence.relayed()], [undefined, [3]])
  assert.deepEqual(presence.contactOf(3), { kind: 'through-others', since: 7 })
  pass(1_000)
  assert.deepEqual([presence.offlineMs(3), presence.relayed()], [10_000, []])
})

test('the last heartbeat of a validator that has just disconnected does not keep it online', () => {
  const { state, presence, pass } = aPresence()
  pass(1_000)
  state.connected = new Set([2])
  pass(1_000)
  presence.noteHeartbeat(1)
  assert.equal(presence.offlineMs(1), 2_000)
  pass(1_000)
  presence.noteHeartbeat(1)
  assert.equal(presence.offlineMs(1), undefined)
})

test('without heartbeats, a relayed vote shows for 30 s that a validator is running', () => {
  const { presence, pass } = aPresence({ isValidator: false })
  presence.noteVoters([3])
  pass(30_000)
  assert.deepEqual(presence.relayed(), [3])
  pass(1_000)
  assert.deepEqual(presence.relayed(), [])
})

test('a validator is stuck once it has been behind at one height for ten seconds while it was heard from', () => {
  const { state, presence, pass } = aPresence()
  const stuck = () => [1, 2, 3].map((validator) => presence.stuckAt(validator))
  state.height = 50
  state.claimed.set(1, 7).set(2, 49).set(3, 7)
  pass(10_000)
  assert.deepEqual(stuck(), [undefined, undefined, undefined])
  state.connected.add(3)
  pass(1_000)
  assert.deepEqual(stuck(), [7, undefined, undefined])
  state.claimed.set(1, 8)
  pass(10_000)
  assert.deepEqual(stuck(), [undefined, undefined, 7])
})

test('a validator that votes is not stuck, however rarely it reports its height', () => {
  const { state, presence, pass } = aPresence()
  state.claimed.set(1, 0).set(2, 0)
  for (; state.height < 30; state.height++) {
    presence.noteVoters([1])
    pass(1_000)
  }
  assert.deepEqual([presence.stuckAt(1), presence.stuckAt(2)], [undefined, 0])
})

test('a validator lags if it advances far below this node, but not if its claims are only late', () => {
  const { state, presence, pass } = aPresence()
  state.connected.add(1).add(2)
  for (state.height = 600; state.height < 1_200; state.height += 50) {
    state.claimed.set(1, state.height / 50).set(2, state.height - 100)
    pass(1_000)
  }
  assert.deepEqual(
    [presence.stuckAt(1), presence.laggingAt(1), presence.laggingAt(2)],
    [undefined, 23, undefined],
  )
})
