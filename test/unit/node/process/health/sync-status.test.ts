import assert from 'node:assert/strict'
import { test } from 'node:test'
import { syncStatusOf } from '../../../../../src/node/process/health/sync-status.ts'
import { writePorts } from '../../../../../src/node/process/api/write-ports.ts'

/** A node at height 1,000, with eras of 400 blocks. `claims` has the heights of the online validators from 0 on. */
function factsOf({ claims = [], best = 1_000, count = 4, eraBlocks = 400, fault, ...rest }) {
  return {
    height: 1_000,
    bestKnownHeight: best,
    eraBlocks,
    claims: new Map(claims.entries()),
    powers: Array(count).fill(1),
    thresholds: { powerTotal: count, quorum: Math.floor((2 * count) / 3) + 1 },
    stuckMs: 0,
    fault: fault && { isReady: false, code: fault, reason: fault },
    ...rest,
  }
}

function portsOf(node, { answer = { kind: 'accepted' }, elapsedMs = () => 0 } = {}) {
  const { eraBlocks } = factsOf(node)
  const set = { eraBlocks }
  const replica = {
    sets: { newest: { set } },
    head: { state: { set, height: 1_000 } },
    get bestKnownHeight() {
      return factsOf(node).bestKnownHeight
    },
    mempool: { pinnedHasMessage: (id) => id === 'own' },
    submit: async () => answer,
  }
  const { usesStateSync = true } = node
  const growth = () => ({ blocksPerDay: 86_400 })
  const stall = { unlessStalled: (submit) => submit() }
  const healthy = { stranding: {}, lost: {}, writeWatch: { refusalOf: () => undefined }, stall, accounts: {} }
  return writePorts({ ...healthy, replica, usesStateSync, elapsedMs, growth }, () =>
    syncStatusOf(factsOf(node)),
  )
}

const current = { claims: [1_000, 1_000] }
const behind = { claims: [1_050, 1_050], best: 1_050 }
const farBehind = { claims: [1_101, 1_101], best: 1_101 }
const sole = { count: 1, validator: 0 }
const local = { address: '127.0.0.1' }

test('a node that is not ready is at the tip only if every quorum has a validator that confirms it', () => {
  for (const [node, isAtTip] of [
    [{ validator: 3 }, false],
    [{ validator: 3, claims: [1_000] }, true],
    [{ validator: 3, claims: [1_001] }, false],
    [{ validator: 3, claims: [1_000], best: 1_001 }, false],
    [{ validator: 3, claims: [1_000], isRecovering: true }, false],
    [{ validator: 6, count: 7, claims: [1_000] }, false],
    [{ validator: 1, count: 2 }, true],
    [{ validator: 1, count: 2, best: 1_001 }, false],
    [{ validator: 1, count: 2, isRecovering: true }, false],
  ] as const)
    assert.equal(syncStatusOf(factsOf(node)).readiness.isAtTip, isAtTip, JSON.stringify(node))
})

test('the sync status follows from the facts', () => {
  for (const [node, wanted] of [
    [{}, 'no-validators'],
    [{ claims: [1_000] }, 'ready'],
    [{ claims: [1_002] }, 'catching-up, behind'],
    [{ claims: [1_000], validator: 3 }, 'no-quorum, near'],
    [{ claims: [1_000], validator: 3, isRecovering: true }, 'no-quorum'],
    [{ ...current, validator: 3, isRecovering: true }, 'ready, near'],
    [{ claims: [1_000, 1_100] }, 'catching-up, behind, near'],
    [{ claims: [1_000, 1_101] }, 'catching-up, behind'],
    [{ claims: [1_000, 1_000, 9e9] }, 'ready, near'],
    [{ ...current, best: 1_001 }, 'ready, near'],
    [{ ...current, best: 1_001, stuckMs: 30_001 }, 'catching-up, behind, near'],
    [{ ...current, best: 1_101 }, 'catching-up, behind'],
    [sole, 'ready, near'],
    [{ ...sole, isRecovering: true }, 'ready'],
    [{ count: 3, validator: 0 }, 'no-validators'],
    [{ ...current, fault: 'catching-up' }, 'catching-up, behind'],
    ...['outdated', 'disk-stalled', 'forked'].flatMap((fault) => [
      [{ ...current, fault }, `${fault}, near`],
      [{ ...farBehind, fault }, `${fault}, behind`],
    ]),
  ]) {
    const { readiness, isNearTip } = syncStatusOf(factsOf(node))
    const found = [readiness.code ?? 'ready', readiness.isBehind && 'behind', isNearTip && 'near']
    assert.equal(found.filter(Boolean).join(', '), wanted, JSON.stringify(node))
  }
})

test('a node that may skip blocks acknowledges only near the tip, and any other always', async () => {
  for (const [node, isNear] of [
    [current, true],
    [behind, true],
    [sole, true],
    [{}, false],
    [farBehind, false],
    [{ ...sole, isRecovering: true }, false],
  ]) {
    const { code, reasonCode } = await portsOf(node).submitMessages([], local)
    assert.deepEqual([code, reasonCode], isNear ? [undefined, undefined] : ['no-validator', 'catching-up'])
    assert.equal(
      (await portsOf({ ...node, usesStateSync: false }).submitMessages([], local)).kind,
      'accepted',
    )
  }
})

test('a node that may be behind reports no state that would cause an unsafe resend', () => {
  const states = { final: 'final', own: 'pending', heard: 'pending', unknown: 'unknown' }
  const withheldBy = (node) =>
    Object.keys(states).filter((id) => !portsOf(node).vouchesFor([id], [{ state: states[id] }]))
  assert.deepEqual(withheldBy(current), [])
  assert.deepEqual(withheldBy(behind), ['unknown'])
  assert.deepEqual(withheldBy({ ...behind, usesStateSync: false }), ['unknown'])
  assert.deepEqual(withheldBy({ ...behind, usesStateSync: false, fault: 'outdated' }), ['unknown'])
  assert.deepEqual(withheldBy({ ...behind, usesStateSync: false, eraBlocks: 0 }), [])
  assert.deepEqual(withheldBy({}), ['heard', 'unknown'])
  assert.deepEqual(withheldBy({ usesStateSync: false }), [])
})

test('a refusal that later blocks may overturn sends the client to another node', async () => {
  for (const [node, code, expiresAt, wanted] of [
    [{}, 'expired', 9_000, 'no-validator'],
    [{}, 'expired', 1_000, 'expired'],
    [current, 'expired', 1_401, 'expired'],
    [{ ...current, best: 1_001 }, 'expired', 1_401, 'no-validator'],
    [{ ...current, best: 1_001 }, 'expired', 1_402, 'expired'],
    [behind, 'expired', 9_000, 'no-validator'],
    // A validator that hears only one other may have missed a block without knowing it.
    [{ claims: [1_000], validator: 3 }, 'expired', 1_401, 'no-validator'],
    [behind, 'too-large', undefined, 'no-validator'],
    [behind, 'reserved-namespace-invalid', undefined, 'no-validator'],
    [behind, 'invalid-namespace', undefined, 'invalid-namespace'],
    [current, 'too-large', undefined, 'too-large'],
  ]) {
    const answer = { kind: 'refused', code, index: 1, reason: '' }
    const ports = portsOf({ ...node, usesStateSync: false }, { answer })
    assert.equal(
      (await ports.submitMessages([{}, { expiresAt }], local)).code,
      wanted,
      `${code} ${expiresAt}`,
    )
  }
})

test('for acknowledgements, a node stays near the tip for a second after it loses its peers', () => {
  const claims = [1_000, 1_000]
  const times = [0, 999, 1_000]
  const { isNearTip } = portsOf({ claims }, { elapsedMs: () => times.shift() })
  assert.equal(isNearTip(), true)
  claims.length = 0
  assert.deepEqual([isNearTip(), isNearTip()], [true, false])
})

test('a node stops acknowledging as soon as it knows that it is far behind', () => {
  const node = { ...current }
  const { isNearTip } = portsOf(node)
  assert.equal(isNearTip(), true)
  node.best = 1_101
  assert.equal(isNearTip(), false)
})

test('the refusal of an expiry that is too far ahead says how long the limit is', async () => {
  const reasonOf = async (fields) => {
    const answer = { kind: 'refused', code: 'expired', reason: 'under 40 blocks', ...fields }
    return (await portsOf(sole, { answer }).submitMessages([{ expiresAt: 9_000 }], local)).reason
  }
  assert.equal(await reasonOf({ lifetimeBlocks: 40 }), 'under 40 blocks (about 40 s at the current rate)')
  assert.equal(await reasonOf({}), 'under 40 blocks')
})

test('without eras, only a node at the tip refuses a signed message that expires too far ahead', async () => {
  const answer = { kind: 'refused', code: 'expired', reason: 'too far ahead', lifetimeBlocks: 8_192 }
  const codeAt = async (node, message) => {
    const ports = portsOf({ ...node, eraBlocks: 0, usesStateSync: false }, { answer })
    return (await ports.submitMessages([message], local)).code
  }
  assert.equal(await codeAt(sole, { expiresAt: 9_193 }), 'expired')
  assert.equal(await codeAt(current, { expiresAt: 9_193 }), 'expired')
  assert.equal(await codeAt({ claims: [1_001, 1_001], best: 1_001 }, { expiresAt: 9_193 }), 'no-validator')
  assert.equal(await codeAt(behind, { expiresAt: 100_000 }), 'no-validator')
  assert.equal(await codeAt(behind, {}), 'expired')
})
