// Proves every lemma of spec/, for any number of validators, blocks, views and heights.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { describe, test } from 'node:test'
import { parseSpec, readSpec } from '../../src/simulation/checks/specification.ts'
import { obligationOf } from '../support/spec/smt.ts'
import { solve } from '../support/spec/solver.ts'

/** If a proof needs more, split the lemma or shorten its list of premises. */
const stepsMax = 1_000_000
const verdictOn = async (text: string, lemma: string) =>
  (await solve(obligationOf(parseSpec(text), lemma), stepsMax)).verdict

for (const file of readdirSync(new URL('../../spec', import.meta.url)).filter((name) =>
  name.endsWith('.spec'),
))
  describe(`${file} proves`, () => {
    const text = readSpec(file.replace('.spec', ''))
    for (const { kind, name } of parseSpec(text).claims)
      if (kind === 'lemma') test(name, async () => assert.equal(await verdictOn(text, name), 'unsat'))
  })

describe('the prover', () => {
  const header = 'natural number: n m\nfact P(number)\nassume next: P(n) and m = n + 1 -> P(m)\n'

  test('uses only the listed premises, and only earlier ones', async () => {
    const lemma = 'P(1) -> P(2)'
    assert.equal(await verdictOn(`${header}lemma it from next: ${lemma}`, 'it'), 'unsat')
    assert.equal(await verdictOn(`${header}lemma it: ${lemma}`, 'it'), 'sat')
    await assert.rejects(verdictOn(`${header}lemma it from it: ${lemma}`, 'it'), /it is not stated above it/)
  })

  test('needs a base for an induction', async () => {
    const lemma = 'lemma it induction n from base back: P(n)'
    const text = (base: string) =>
      `${header}assume back: P(n - 1) and 0 < n -> P(n)\nassume base: ${base}\n${lemma}`
    assert.equal(await verdictOn(text('P(0)'), 'it'), 'unsat')
    assert.notEqual(await verdictOn(text('P(1)'), 'it'), 'unsat')
  })

  test('keeps the variables of a definition apart from its arguments', async () => {
    const text = `${header}define least(n) = forall m. n <= m\nlemma it from least: least(m)`
    assert.equal(await verdictOn(text, 'it'), 'sat')
  })

  test('refuses text that it cannot read', async () => {
    for (const lemma of [
      'it: P(n',
      'it: P(n) and',
      'it: P(n) P(m)',
      'it: forall n P(n)',
      'it: Q(n)',
      'it: P(n, m)',
      'it form next: P(n)',
    ])
      await assert.rejects(verdictOn(`${header}lemma ${lemma}`, 'it'), lemma)
  })
})
