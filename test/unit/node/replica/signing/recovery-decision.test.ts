import assert from 'node:assert/strict'
import { test } from 'node:test'
import { thresholdsOf } from '../../../../../src/core/quorum/index.ts'
import {
  type RecoverySituation,
  decideRecovery,
  hasAsked,
  needsDecision,
  quietMs,
  type PeerReport,
} from '../../../../../src/node/replica/signing/recovery-decision.ts'
import type { FaultModel } from '../../../../../src/core/types/index.ts'

const witness: PeerReport = { askedMs: quietMs, final: 9, isComplete: true, isWitness: true }
const lost: PeerReport = { ...witness, isWitness: false }

const rulesOf = (...sets: number[][]) =>
  sets.map((powers) => ({ powers, thresholds: thresholdsOf(powers, 'byzantine') }))

/** Validator 0 works on height 10, and its record has a gap. */
function aSituation(
  powers: number[],
  reports: Record<number, PeerReport>,
  {
    faultModel = 'byzantine' as FaultModel,
    ...others
  }: Partial<RecoverySituation> & { faultModel?: FaultModel } = {},
): RecoverySituation {
  return {
    rules: [{ powers, thresholds: thresholdsOf(powers, faultModel) }],
    self: 0,
    reports: new Map(Object.entries(reports).map(([validator, answer]) => [Number(validator), answer])),
    reached: new Set(Object.keys(reports).map(Number)),
    next: 10,
    sinceMs: 0,
    nowMs: quietMs + 1,
    isDecided: false,
    above: 3,
    ...others,
  }
}

test('a validator has asked when it makes a quorum with those who answered, or after a minute when all that it reaches did', () => {
  const early = { nowMs: 1 }
  assert.equal(hasAsked(aSituation([1], {}, early)), true)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost }, early)), false)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost, 2: lost }, early)), true)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost })), true)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], {})), false)
})

test('a connected validator that never answers holds another back only until a minute after it has caught up', () => {
  const hasAskedWith = (reports, others) =>
    hasAsked(aSituation([1, 1, 1, 1], reports, { reached: new Set([1, 3]), firstReplyMs: 0, ...others }))
  assert.equal(hasAskedWith({ 1: lost }), true)
  assert.equal(hasAskedWith({}, { hasRelay: true }), true)
  assert.equal(hasAskedWith({}), false)
  for (const others of [{ nowMs: quietMs }, { oldBlockMs: 1 }, { firstReplyMs: 1 }, { isBehind: true }])
    assert.equal(hasAskedWith({ 1: lost }, others), false, Object.keys(others)[0])
})

test('heartbeats shorten the wait of a validator behind NAT, but replace no answer of a validator that it reaches', () => {
  const soon = { nowMs: 5_001, claimed: new Map([[2, 9]]) }
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost }, soon)), true)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost }, { ...soon, nowMs: 5_000 })), false)
  assert.equal(hasAsked(aSituation([1, 1, 1, 1], { 1: lost }, { ...soon, reached: new Set([1, 2]) })), false)
  assert.equal(
    hasAsked(
      aSituation(
        [1, 1, 1, 1],
        {},
        {
          ...soon,
          claimed: new Map([
            [1, 9],
            [2, 9],
          ]),
        },
      ),
    ),
    false,
  )
})

test('others that are a quorum end a gap at once, three heights above', () => {
  const early = { nowMs: 1, askedMs: 0 }
  const reports = { 1: { ...witness, ...early }, 2: { ...witness, ...early } }
  assert.equal(decideRecovery(aSituation([1, 1, 1, 1], reports, early)), undefined)
  const all = { ...reports, 3: { ...witness, ...early } }
  assert.deepEqual(decideRecovery(aSituation([1, 1, 1, 1], all, early)), { from: 13, isSure: true })
  assert.equal(
    decideRecovery(aSituation([1, 1, 1, 1], { ...all, 3: lost }, early)),
    undefined,
    'one lost its own',
  )
  const ahead = { ...all, 3: { ...witness, final: 10 } }
  assert.equal(decideRecovery(aSituation([1, 1, 1, 1], ahead, early)), undefined, 'this node lacks a block')
})

test('while the validators change, the others are a quorum of both sets', () => {
  const reports = { 1: witness, 2: witness, 3: witness }
  const end = (rules: RecoverySituation['rules']) => decideRecovery(aSituation([1], reports, { rules }))
  assert.deepEqual(end(rulesOf([1, 1, 1, 1], [1, 1, 1, 9])), { from: 13, isSure: true })
  assert.equal(end(rulesOf([1, 1, 1, 1], [9, 1, 1, 1])), undefined)
})

test('only an operator ends a gap if D7 fits one of the two sets and D8 the other', () => {
  const reports = { 1: witness, 2: witness, 3: witness }
  for (const rules of [rulesOf([1, 1, 1], [1, 1, 1, 1]), rulesOf([1, 1, 1, 1], [1, 1, 1, 0])]) {
    const situation = aSituation([1], reports, { rules })
    assert.deepEqual([decideRecovery(situation), needsDecision(situation)], [undefined, true])
  }
})

test('a validator that is a quorum of one of the two sets heeds no decision while it fetches blocks', () => {
  const after = (ms: number) =>
    aSituation(
      [1],
      { 1: { ...witness, isWitness: false } },
      { rules: rulesOf([1], [1, 1]), grewMs: quietMs, nowMs: quietMs + ms, isDecided: true },
    )
  assert.equal(decideRecovery(after(4_999)), undefined)
  assert.deepEqual(decideRecovery(after(5_000)), { from: 10, isSure: false })
})

test('a validator that is needed goes on at its height once all others answered after a quiet minute', () => {
  const both = { 1: witness, 2: witness }
  assert.deepEqual(decideRecovery(aSituation([1, 1, 1], both)), { from: 10, isSure: false })
  assert.equal(decideRecovery(aSituation([1, 1, 1], { 1: witness })), undefined)
  assert.equal(
    decideRecovery(aSituation([1, 1, 1], { ...both, 2: { ...witness, askedMs: quietMs - 1 } })),
    undefined,
  )
  assert.equal(
    decideRecovery(aSituation([1, 1, 1], { ...both, 2: { ...witness, isComplete: false } })),
    undefined,
  )
  assert.equal(decideRecovery(aSituation([1, 1, 1], { ...both, 2: lost })), undefined)
})

test('only an operator ends the gap of the only validator, of one that is needed although f > 0, and of too many', () => {
  const later = { nowMs: 3 * quietMs }
  const stuck = [
    aSituation([1], {}, later),
    aSituation([3, 1, 1], { 1: witness, 2: witness }, later),
    aSituation([2, 1, 1], { 1: witness, 2: witness }, { ...later, faultModel: 'crash' }),
    aSituation([1, 1, 1], { 1: lost, 2: witness }, later),
    aSituation([1, 1, 1, 1], { 1: lost, 2: witness, 3: witness }, later),
  ]
  for (const situation of stuck) {
    assert.equal(decideRecovery(situation), undefined)
    assert.equal(needsDecision(situation), true)
    const decided = { ...situation, isDecided: true }
    assert.deepEqual(decideRecovery(decided), { from: 10, isSure: false })
    assert.equal(needsDecision(decided), false)
  }
  assert.equal(needsDecision(aSituation([1, 1, 1], {})), false)
  assert.equal(
    needsDecision(aSituation([1, 1, 1, 1], { 1: witness, 2: witness }, later)),
    true,
    'one stays away',
  )
  assert.equal(needsDecision(aSituation([1, 1, 1, 1], { 1: lost }, later)), true)
  assert.equal(
    needsDecision(
      aSituation(
        [1, 1, 1, 1, 1],
        { 1: lost, 2: witness, 3: witness, 4: witness },
        { ...later, faultModel: 'crash' },
      ),
    ),
    false,
  )
})

test('an operator who decides still has those asked whom the node reaches', () => {
  const decided = { isDecided: true, nowMs: 3 * quietMs }
  const reached = new Set([1, 2])
  assert.equal(decideRecovery(aSituation([1, 1, 1], { 1: lost }, { ...decided, reached })), undefined)
  assert.deepEqual(decideRecovery(aSituation([1, 1, 1], { 1: lost, 2: lost }, { ...decided, reached })), {
    from: 10,
    isSure: false,
  })
})

test('a validator that reaches nobody asks for no decision, and heeds none yet', () => {
  const cutOff = aSituation([1, 1, 1, 1], {}, { nowMs: 3 * quietMs })
  assert.equal(needsDecision(cutOff), false)
  assert.equal(decideRecovery({ ...cutOff, isDecided: true }), undefined)
})

test('the only validator asks for no decision, and heeds none, while it fetches blocks', () => {
  const after = (ms: number, isDecided: boolean) =>
    aSituation([1], {}, { grewMs: quietMs, nowMs: quietMs + ms, isDecided })
  assert.deepEqual([needsDecision(after(4_999, false)), needsDecision(after(5_000, false))], [false, true])
  assert.equal(decideRecovery(after(4_999, true)), undefined)
  assert.deepEqual(decideRecovery(after(5_000, true)), { from: 10, isSure: false })
})

test('an answer counts only if its sender was not too far ahead to report the signatures of this height', () => {
  const answers = [{ final: 10 }, { final: 11 }, { reportedFrom: 10 }, { reportedFrom: 11 }]
  const verdicts = answers.map((answer) =>
    hasAsked(aSituation([1, 1, 1, 1], { 1: witness, 2: { ...witness, ...answer } }, { nowMs: quietMs })),
  )
  assert.deepEqual(verdicts, [true, false, true, false])
})

test("an operator's decision waits for the quiet period, and for no validator that is out of reach", () => {
  const endsAt = (nowMs: number) =>
    decideRecovery(aSituation([1], {}, { isDecided: true, nowMs })) !== undefined
  assert.deepEqual([14_999, 15_000].map(endsAt), [false, true])
  const behindRelay = aSituation([1, 1, 1, 1], {}, { isDecided: true, hasRelay: true })
  assert.deepEqual(decideRecovery(behindRelay), { from: 10, isSure: false })
  assert.equal(decideRecovery({ ...behindRelay, nowMs: quietMs - 1 }), undefined)
})

test('an unproven claim delays a decision, and the advice to decide, until a fixed deadline', () => {
  for (const [powers, deadlineMs] of [
    [[1], 45_000],
    [[7, 1], quietMs + 30_000],
  ] as const) {
    const at = (nowMs: number) => aSituation([...powers], {}, { hasOpenClaim: true, nowMs })
    const ends = (nowMs: number) => decideRecovery({ ...at(nowMs), isDecided: true }) !== undefined
    assert.deepEqual([deadlineMs - 1, deadlineMs].map(ends), [false, true])
    assert.equal(needsDecision(at(deadlineMs - 1)), false)
    assert.equal(needsDecision(at(3 * quietMs)), true)
  }
})

test('an unproven claim does not delay a recovery that a quorum of witnesses ends', () => {
  const situation = aSituation([1, 1, 1, 1], { 1: witness, 2: witness, 3: witness }, { hasOpenClaim: true })
  assert.deepEqual(decideRecovery(situation), { from: 13, isSure: true })
})

test('a sole validator advises no decision before its followers have had time to connect', () => {
  const asksAt = (nowMs: number) => needsDecision(aSituation([1], {}, { nowMs }))
  assert.deepEqual([14_999, 15_000].map(asksAt), [false, true])
})

test('no decision is asked for while the others may still answer, or if all of them have where f = 0', () => {
  const asksAt = (nowMs: number) => needsDecision(aSituation([1, 1, 1, 1], { 1: witness }, { nowMs }))
  assert.deepEqual([2 * quietMs, 2 * quietMs + 1].map(asksAt), [false, true])
  assert.equal(
    needsDecision(aSituation([1, 1, 1], { 1: witness, 2: witness }, { nowMs: 3 * quietMs })),
    false,
  )
})
