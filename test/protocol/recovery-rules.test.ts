// Checks the code of a signing recovery against the formulas of spec/recovery.spec, for all small inputs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodePoolCommitmentBody, encodeVoteBody, setOfGenesis } from '../../src/core/codec/index.ts'
import { decideRecovery, nextRulesOf, quietMs } from '../../src/node/replica/signing/recovery-decision.ts'
import { isWitnessBy, SigningGate } from '../../src/node/replica/signing/signing-gate.ts'
import { signsAbove } from '../../src/node/replica/signing/signing-recovery.ts'
import {
  closed,
  evaluate,
  parseFormula,
  parseSpec,
  readSpec,
  type Value,
} from '../../src/simulation/checks/specification.ts'
import { SignedState } from '../../src/state/storage/signing/double-sign-protection.ts'
import type { FaultModel } from '../../src/core/types/index.ts'
import { genesisOf } from '../support/set-changes.ts'
import { networkOf } from '../support/spec/networks.ts'
import { type Network, tuples } from '../support/spec/smt.ts'

const spec = parseSpec(readSpec('recovery'))
const ruleOf = (name: string) =>
  closed(spec, spec.claims.find((claim) => claim.name === name)?.body ?? assert.fail(name))
const tip = 5

/** An execution in which the given functions decide what the network does not. */
function executionOf(network: Network, functions: Record<string, (...args: number[]) => Value>) {
  const lookUp = (symbol: string, args: readonly number[]) =>
    (functions[symbol]?.(...args) ?? network.lookUp(symbol, args) ?? assert.fail(symbol)) as Value
  return { sizes: network.sizes, lookUp }
}

/** Every pair of the sets, as those of the two heights above `tip`, in both models. */
function* changesOf(sets: readonly (readonly number[])[]) {
  const validatorSets = sets.map((powers) => {
    const set = setOfGenesis(genesisOf(powers.map(() => 1)))
    return { ...set, validators: set.validators.map((each, at) => ({ ...each, power: powers[at] })) }
  })
  for (const model of ['byzantine', 'crash'] as FaultModel[])
    for (const [now, next] of tuples([sets.length, sets.length]))
      yield {
        genesis: { faultModel: model },
        state: { height: tip, set: validatorSets[now], nextSet: validatorSets[next] },
        network: networkOf(
          { honest: sets[now], model },
          { step: 2 },
          { from: tip + 2, to: { honest: sets[next], model } },
        ),
        title: `${model}, ${sets[now]} then ${sets[next]}`,
      }
}

test('a node counts as a witness exactly if it is one in the specification', () => {
  const witness = parseFormula('witness(0, 0)')
  const answers = new Set()
  for (const { genesis, state, network, title } of changesOf([
    [1, 1, 0, 0],
    [1, 1, 1, 0],
    [1, 1, 1, 1],
  ]))
    for (const [isRecovering, isRemote, first, voted] of tuples([2, 2, tip + 5, tip + 6])) {
      const entries = [
        { subject: { kind: 'pool-commitment', height: voted + 1 } },
        ...(isRemote ? [] : [{ subject: { kind: 'notarize', height: voted } }]),
      ]
      const signing = {
        gap: isRecovering ? { name: 'a', isDecided: false } : undefined,
        firstHeight: first,
        entries: () => entries,
        ...(isRemote ? { votedHeight: voted } : {}),
      }
      const gate = Object.assign(new SigningGate({ genesis, signing }), { hasAsked: true })
      const height = gate.reportedHeight({ context: { height: tip + 1 } }, { state })
      const functions = {
        recovering: () => isRecovering === 1,
        tip: () => tip,
        first: () => first,
        voted: () => voted,
      }
      const expected = evaluate(spec, executionOf(network, functions), witness)
      assert.equal(
        isWitnessBy({ finalHeight: tip, holding: { height } }),
        expected,
        `${title}, ${JSON.stringify(signing)}, voted at ${voted}`,
      )
      answers.add(expected)
    }
  assert.equal(answers.size, 2)
})

test('a recovery ends exactly when and where the specification allows it', () => {
  const sets = [
    [1, 0, 0, 0],
    [0, 1, 0, 0],
    [1, 1, 0, 0],
    [1, 1, 1, 0],
    [0, 1, 1, 1],
    [1, 1, 1, 1],
    [2, 1, 1, 1],
    [1, 2, 1, 1],
    [4, 1, 1, 0],
  ]
  /** What each other node reports: nothing, that it is no witness, or a tip below, at or above that of node 0. */
  const replies = [
    undefined,
    { final: tip, isWitness: false },
    ...[tip - 1, tip, tip + 1].map((final) => ({ final, isWitness: true })),
  ]
  const rule = ruleOf('D7-or-D8')
  const ends = new Set()
  for (const { genesis, state, network, title } of changesOf(sets)) {
    const rules = nextRulesOf(genesis, state)
    for (const chosen of tuples([replies.length, replies.length, replies.length])) {
      const given = [undefined, ...chosen.map((at) => replies[at])]
      const reports = new Map(
        given.flatMap((reply, node) =>
          reply ? [[node, { ...reply, askedMs: quietMs, isComplete: reply.final <= tip }]] : [],
        ),
      )
      const times = { sinceMs: 0, nowMs: quietMs, isDecided: false }
      const end = decideRecovery({
        rules,
        self: 0,
        reports,
        reached: new Set(reports.keys()),
        next: tip + 1,
        above: signsAbove(genesis),
        ...times,
      })
      // Node 0 recovers at step 0, and may sign from a height on at step 1.
      const allows = (from: number) =>
        evaluate(
          spec,
          executionOf(network, {
            recovering: (node, step) => (node === 0 ? step === 0 : given[node]?.isWitness !== true),
            tip: (node) => given[node]?.final ?? tip,
            first: (node) => (node === 0 ? from : 0),
            voted: () => 0,
          }),
          rule,
        )
      const isRight =
        end === undefined ? !allows(Number.POSITIVE_INFINITY) : allows(end.from) && !allows(end.from - 1)
      if (!isRight) assert.fail(`${title}, ${JSON.stringify(given)}: ${JSON.stringify(end)}`)
      ends.add(JSON.stringify(end))
    }
  }
  assert.deepEqual(ends, new Set([undefined, '{"from":6,"isSure":false}', '{"from":9,"isSure":true}']))
})

test('the signing record follows the specification in every short sequence of requests', () => {
  const rules = ['D3-gate', 'D1-recorded', 'D3-durable', 'D3-three-heights'].map((name) => [
    name,
    ruleOf(name),
  ])
  const [heightCount, steps] = [5, 4]
  const network = networkOf({ honest: [1] }, { height: heightCount, step: steps })
  const requestsAt = (height: number) => [
    { kind: 'nullify', bytes: encodeVoteBody({ kind: 'nullify', height, view: 0 }) },
    { kind: 'pool-commitment', bytes: encodePoolCommitmentBody({ height, time: 1, entries: [] }) },
  ]
  const requests = Array.from({ length: heightCount }, (_, height) => requestsAt(height)).flat()
  for (const [from, ...chosen] of tuples([2, ...Array(steps - 1).fill(requests.length)])) {
    const record = new SignedState('byzantine')
    record.signFrom(2 * from, 0)
    const states = [...chosen, undefined].map((at, number) => {
      const { first, votedHeight } = record
      const verdict = at === undefined ? undefined : record.classify(requests[at])
      if (verdict?.kind !== 'new') return { first, votedHeight }
      record.add({ number, subject: verdict.subject, bytes: requests[at].bytes, signature: new Uint8Array() })
      return {
        first,
        votedHeight,
        vote: verdict.subject.kind === 'nullify' ? verdict.subject.height : undefined,
      }
    })
    const execution = executionOf(network, {
      recovering: () => false,
      tip: () => heightCount,
      votes: (_, height, step) => states[step].vote === height,
      first: (_, step) => states[step].first,
      // The record prunes votes below `first`, which a witness has reached.
      voted: (_, step) => Math.max(states[step].votedHeight, states[step].first),
    })
    for (const [name, rule] of rules)
      if (!evaluate(spec, execution, rule)) assert.fail(`${name}: ${JSON.stringify(states)}`)
  }
})
