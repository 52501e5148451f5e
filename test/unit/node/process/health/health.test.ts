import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type HealthFacts, healthOf } from '../../../../../src/node/process/health/health.ts'

const here = (names: string, changes: Record<string, object> = {}): HealthFacts['validators'] =>
  [...names].map((name) => ({ name, power: 1, ...changes[name] }))
const facts = (change: Partial<HealthFacts> = {}): HealthFacts => ({
  readiness: { isReady: true },
  finalHeight: 9,
  warnings: [],
  validators: here('abcd'),
  quorum: 3,
  timesToFinal: [20, 24, 300],
  lastBlockAgeMs: 500,
  waitingMs: 0,
  awaited: 'votes from b and c in view 0',
  ...change,
})
const away = { offlineMs: 240_000 }

test('says that all is well, and how fast blocks are', () => {
  assert.deepEqual(healthOf(facts()), {
    state: 'well',
    sentence: 'Finality 24 ms. All validators online.',
  })
})

test('says if none may fail though all are here, and nothing of that to the only validator', () => {
  assert.match(
    healthOf(facts({ quorum: 4 })).sentence,
    / All validators online; one failure halts the chain\.$/,
  )
  assert.match(healthOf(facts({ quorum: 1, validators: here('a') })).sentence, / All validators online\.$/)
})

test('names who is away, since when, and how many more may fail', () => {
  const health = healthOf(facts({ validators: here('abcd', { d: away }) }))
  assert.deepEqual(
    [health.state, health.sentence],
    ['weak', 'Finality 24 ms. d has been offline for 4 minutes. One more failure halts the chain.'],
  )
  const seven = here('abcdefg', { d: away })
  assert.match(
    healthOf(facts({ validators: seven, quorum: 5 })).sentence,
    /The chain tolerates 1 more failure\.$/,
  )
})

test('names who is connected and does not sign, and does not count on it', () => {
  const isSilent = { isSilent: true }
  assert.deepEqual(healthOf(facts({ validators: here('abcd', { b: isSilent }) })), {
    state: 'weak',
    sentence:
      'Finality 24 ms. b is connected, but its signatures are missing. One more failure halts the chain.',
  })
  const both = here('abcd', { b: isSilent, c: isSilent, d: { ...away, ...isSilent } })
  assert.match(
    healthOf(facts({ validators: both })).sentence,
    /^d has been offline for 4 minutes\. b and c are connected, but their signatures are missing\. Too few validators are signing to reach a quorum\.$/,
  )
})

test('says that nothing becomes final without a quorum, though the node is not ready for the same reason', () => {
  const readiness = { isReady: false, code: 'no-quorum', reason: 'connected to power 2 of 4' } as const
  const health = healthOf(facts({ validators: here('abcd', { c: away, d: away }), readiness }))
  assert.equal(health.state, 'halted')
  assert.equal(health.sentence, 'Halted: c and d are offline; a quorum needs 3 of 4 voting power.')
})

test('does not call the chain halted if the validators that refuse this node may be running it', () => {
  const readiness = { isReady: false, code: 'no-quorum', reason: 'connected to power 1 of 4' } as const
  const refusing = { ...away, refusesThisNode: true }
  const withPeers = (peers: Record<string, object>) =>
    healthOf(facts({ validators: here('abcd', peers), readiness }))
  assert.match(
    withPeers({ b: refusing, c: refusing, d: away }).sentence,
    /^This node cannot tell .*refused by b and c/,
  )
  assert.equal(withPeers({ b: refusing, c: away, d: away }).state, 'halted')
})

test('says that the chain stands still when messages wait, though all validators are connected', () => {
  assert.deepEqual(healthOf(facts({ waitingMs: 10_000 })).state, 'well')
  assert.deepEqual(
    healthOf(facts({ waitingMs: 40_000, validators: here('abcd', { b: { isSilent: true } }) })),
    {
      state: 'halted',
      sentence:
        'Stalled: messages are pending, but no block has been finalized for 40 s. Waiting for votes from b and c in view 0. b is connected, but its signatures are missing.',
    },
  )
})

test('a node that met a fork says so before all else', () => {
  const readiness = { isReady: false, code: 'forked', reason: 'two blocks of height 9 are final' } as const
  assert.deepEqual(healthOf(facts({ readiness, validators: here('abcd', { c: away, d: away }) })), {
    state: 'halted',
    sentence: 'Halted: two blocks of height 9 are final.',
  })
})

test('warns of blocks that are not safe because messages come too late', () => {
  const health = healthOf(facts({ warnings: [{ code: 'delays-above-bound' }] }))
  assert.equal(health.state, 'weak')
  assert.match(health.sentence, /do not rely on new blocks/)
  assert.equal(healthOf(facts({ warnings: [{ code: 'clock-behind' }] })).state, 'well')
})

test('counts power where validators differ in it', () => {
  const validators = [
    { name: 'big', power: 5 },
    { name: 'small', power: 1, ...away },
    { name: 'other', power: 4 },
  ]
  assert.match(healthOf(facts({ validators, quorum: 7 })).sentence, /tolerates losing 2 more voting power/)
})

test('distinguishes an idle network, a young one and one that is behind', () => {
  assert.match(
    healthOf(facts({ lastBlockAgeMs: 180_000 })).sentence,
    /^Idle\. Last block 3 minutes ago\. All validators online\./,
  )
  assert.match(healthOf(facts({ finalHeight: 0 })).sentence, /No blocks yet/)
  const readiness = { isReady: false, code: 'catching-up', reason: 'catching up: 7 blocks behind' } as const
  assert.deepEqual(healthOf(facts({ readiness })), {
    state: 'behind',
    sentence: 'This node is not ready: catching up: 7 blocks behind.',
  })
})

test('calls nobody here or connected of whom this node has not heard', () => {
  const sentenceOf = (d: object) => healthOf(facts({ validators: here('abcd', { d }) })).sentence
  assert.match(sentenceOf({ contact: 'unseen' }), /ms\. This node has not heard from d\.$/)
  for (const contact of ['unseen', 'through-others'])
    assert.match(
      sentenceOf({ contact, isSilent: true }),
      /ms\. Signatures from d are missing\. One more failure halts the chain\.$/,
    )
})

test('a stuck validator does not count as online', () => {
  const d = { stuckAt: 0, isSilent: true }
  assert.deepEqual(healthOf(facts({ validators: here('abcd', { d }) })), {
    state: 'weak',
    sentence: 'Finality 24 ms. d is stuck at block 0. One more failure halts the chain.',
  })
  assert.match(
    healthOf(facts({ validators: here('abcd', { c: away, d }) })).sentence,
    /^Halted: c has been offline for 4 minutes, and d is stuck at block 0;/,
  )
})

test('names a validator that is on another chain', () => {
  const { state, sentence } = healthOf(
    facts({ quorum: 1, validators: here('a', { a: { isForked: true, isSilent: true } }) }),
  )
  assert.equal(state, 'weak')
  assert.match(sentence, /^Fork: this node's final blocks differ from those of a\. /)
})
