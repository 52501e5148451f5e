// python/tests/test_replica.py checks the same vectors.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nextStep, type SettlingFacts } from '../../../../src/client/sqlite/settling.ts'
import vectors from '../../../vectors/replica-settling.json' with { type: 'json' }

const combinations = Object.entries(vectors.facts).reduce<object[]>(
  (all, [name, values]) => all.flatMap((facts) => values.map((value) => ({ ...facts, [name]: value }))),
  [{}],
) as SettlingFacts[]

test('every combination of facts gives the step of the vectors', () => {
  assert.equal(combinations.length, 1_440)
  for (const facts of combinations) {
    const row = vectors.rows.find(({ when }) =>
      Object.entries(when).every(([name, values]) => values.includes(facts[name])),
    )
    assert.equal(nextStep(facts), row?.step, JSON.stringify(facts))
  }
})

test('no facts make a request expire or be resent while a block may have it', () => {
  for (const facts of combinations) {
    const { stored, wasApplied, isLongLived, isCaughtUp, searched, reread, sent } = facts
    const isAbsent = !wasApplied && searched !== 'none' && reread === 'absent' && sent !== 'missing'
    const step = nextStep(facts)
    if (step === 'expired') assert.ok(stored === 'over' && isAbsent && searched === 'all')
    if (step === 'send') assert.ok(stored === 'open' && (!isLongLived || (isAbsent && isCaughtUp)))
  }
})

test('a request whose last block is applied never waits', () => {
  for (const facts of combinations) if (facts.stored !== 'open') assert.notEqual(nextStep(facts), 'wait')
})
