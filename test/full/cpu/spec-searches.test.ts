// Searches every execution of small networks under the rules of spec/. The rules allow progress, so the proofs are not
// vacuous, and each rule is needed: an error planted in it yields a counterexample.
// To print one: SHOW=1 node --test --test-name-pattern=V1s-lock test/full/cpu/spec-searches.test.ts
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseFormula, parseSpec, readSpec } from '../../../src/simulation/checks/specification.ts'
import { networkOf, type Validators } from '../../support/spec/networks.ts'
import { search, violatedBy } from '../../support/spec/search.ts'
import type { Network } from '../../support/spec/smt.ts'

/** Replaces text that occurs exactly once. */
type Edit = readonly [from: string, to: string]

interface PlantedError {
  /** The rule or assumption that the counterexample must violate. */
  readonly breaks: string
  /** By default the whole claim is dropped. */
  readonly edit?: Edit
  readonly network?: Network
}

interface Searches {
  readonly network: Network
  /** The theorem holds in these networks. */
  readonly safe: Readonly<Record<string, Network>>
  /** Formulas that some execution satisfies. */
  readonly possible: Readonly<Record<string, readonly [string, Network]>>
  readonly errors: readonly PlantedError[]
}

const four: Validators = { honest: [1, 1, 1], byzantine: 1 }
const five: Validators = { honest: [1, 1, 1], byzantine: 2, model: 'synchronous' }
const [three, one]: Validators[] = [{ honest: [1, 1, 1] }, { honest: [1, 0, 0] }]
const views = (validators: Validators, view: number) => networkOf(validators, { view, block: 2 })
const heights = (validators: Validators, from = 0, to = validators) =>
  networkOf(validators, { height: 6, step: 7 }, { from, to })
const repeated = 'F(2, b) and hasU(0, 1) and N(0, b) and not N(1, b)'
const recovered = 'ends(i, s, t) and signedBy(i, 2, t)'

const searches: Readonly<Record<string, Searches>> = {
  voting: {
    network: views(four, 3),
    safe: {
      '4 validators, 1 of them Byzantine, in 6 views': views(four, 6),
      '3 validators of the crash model, in 6 views': views({ ...three, model: 'crash' }, 6),
    },
    possible: { 'a repeated block becomes final': [repeated, views(four, 3)] },
    errors: [
      { breaks: 'overlap', network: views({ ...four, quorum: 2 }, 3) },
      { breaks: 'V1-once' },
      { breaks: 'V1-justified', edit: ['and hasN(i, u, b) by @notarize(i, w, b)', ''] },
      { breaks: 'V1-justified', edit: ['u < v and v < w -> hasU(i, v) by @notarize(i, w, b)', '0 = 0'] },
      { breaks: 'V2-notarized' },
      { breaks: 'V2-not-after-nullify' },
      { breaks: 'V3-not-after-finalize' },
    ],
  },
  synchronous: {
    network: views(five, 2),
    safe: { '5 validators, 2 of them Byzantine, in 3 views': views(five, 3) },
    possible: {
      'a repeated block becomes final': [repeated, views(five, 3)],
      'a block becomes final by V2s (a)': [
        'F(v, b) and finalize(i, v, b) and not slow(i, v, b)',
        views(five, 2),
      ],
      'a block becomes final by V2s (b)': [
        'F(v, b) and finalize(i, v, b) and not fast(i, v, b)',
        views(five, 2),
      ],
    },
    errors: [
      { breaks: 'strong-overlap', network: views({ ...five, strong: 3 }, 2) },
      { breaks: 'V8s-N' },
      { breaks: 'V8s-strong' },
      { breaks: 'V8s-U' },
      { breaks: 'V8s-proposal' },
      { breaks: 'V6s', edit: ['@hasN(i, w - 1, b) + 2 * D', '@hasN(i, w - 1, b) + D'] },
      { breaks: 'V1s-wait', edit: ['@enters(i, w) + 2 * D', '@enters(i, w) + D'] },
      { breaks: 'V1s-lock' },
      { breaks: 'V1s-strong-lock' },
      { breaks: 'V1s-no-rival' },
      { breaks: 'V2s', edit: ['@finalize(i, v, b) < @hasN(i, v, c) + 2 * D', '0 = 0'] },
      { breaks: 'V2s', edit: ['@hasN(i, v, b) + 2 * D <=', '@hasN(i, v, b) + D <='] },
      { breaks: 'V2s', edit: [' or hasProposal(i, v, c) before @finalize(i, v, b)', ''] },
      { breaks: 'V2s-current-view' },
    ],
  },
  recovery: {
    network: heights(four),
    safe: { '3 validators that grow to 4, in 6 heights and 7 steps': heights(three, 2, four) },
    possible: {
      'D7 ends a recovery': [`${recovered} and D7(i, s)`, heights(four)],
      'D8 ends a recovery': [`${recovered} and D8(i, s)`, heights(three)],
    },
    errors: [
      { breaks: 'no-second-loss', network: heights(three, 3, four) },
      { breaks: 'D3-gate', edit: ['and h <= tip(i, t) + 1 and', 'and h <= tip(i, t) + 2 and'] },
      { breaks: 'D1-recorded' },
      { breaks: 'D3-durable' },
      { breaks: 'D3-three-heights', network: heights(three, 3, four) },
      { breaks: 'D7-or-D8', edit: ['tip(i, s) + 4 <=', 'tip(i, s) + 3 <='] },
      { breaks: 'D7-or-D8', edit: [' and (forall t. u <= t and t <= s -> recovering(i, t))', ''] },
      { breaks: 'D7-or-D8', edit: [' and first(j, u) <= tip(j, u) + 1', ''] },
      { breaks: 'D7-or-D8', edit: ['voted(j, u) <= tip(j, u) + 1 or', '0 = 0 or'] },
      { breaks: 'D7-or-D8', edit: [' and unanimous(tip(j, u) + 2)', ''], network: heights(three, 2, four) },
      {
        breaks: 'D7-or-D8',
        edit: [' and quorumTold(i, tip(i, s) + 2, s)', ''],
        network: heights(four, 2, one),
      },
      {
        breaks: 'D7-or-D8',
        edit: [' and allTold(i, tip(i, s) + 2, s)', ''],
        network: heights(three, 2, four),
      },
      { breaks: 'D7-or-D8', edit: ['= unanimous(h) and validator(i, h)', '= validator(i, h)'] },
      {
        breaks: 'D7-or-D8',
        edit: [' and (exists j. validator(j, h) and not j = i)', ''],
        network: heights(one, 3, four),
      },
    ],
  },
}

for (const [file, { network: usual, safe, possible, errors }] of Object.entries(searches))
  describe(`${file}.spec`, () => {
    const text = readSpec(file)
    const spec = parseSpec(text)
    const theorem = spec.claims.at(-1) ?? assert.fail()

    for (const [title, network] of Object.entries(safe))
      test(`is safe for ${title}`, async () => {
        assert.equal((await search(spec, network, theorem.body))?.story, undefined)
      })

    for (const [title, [formula, network]] of Object.entries(possible))
      test(`allows that ${title}`, async () => {
        const found = await search(spec, network, parseFormula(`not (${formula})`))
        assert.deepEqual(violatedBy(spec, found ?? assert.fail('no execution does')), [])
      })

    for (const { breaks, edit, network = usual } of errors) {
      const head = `${spec.claims.find(({ name }) => name === breaks)?.kind} ${breaks}:`
      const [from, to] = edit ?? [head, `${head} 0 = 1 ->`]
      test(`is unsafe ${edit ? `if "${from}" becomes "${to}" in` : 'without'} ${breaks}`, async () => {
        assert.equal(text.split(from).length, 2, 'the text to replace must occur once')
        const found = await search(parseSpec(text.replace(from, to)), network, theorem.body)
        assert.ok(found, 'there is no counterexample')
        if (process.env.SHOW) console.log(found.story)
        const violated = violatedBy(spec, found)
        assert.ok(violated.includes(breaks) && violated.includes(theorem.name), `${violated}\n${found.story}`)
      })
    }
  })

test('every rule has a planted error', () => {
  const rules = Object.keys(searches).flatMap((file) =>
    parseSpec(readSpec(file)).claims.filter(({ kind }) => kind === 'rule'),
  )
  const planted = Object.values(searches).flatMap(({ errors }) => errors.map(({ breaks }) => breaks))
  assert.deepEqual(
    rules.map(({ name }) => name).filter((name) => !planted.includes(name)),
    [],
  )
})
