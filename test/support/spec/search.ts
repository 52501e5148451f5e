// Searches all executions of a small network for one that violates a claim.
import assert from 'node:assert/strict'
import {
  closed,
  type Execution,
  evaluate,
  type Spec,
  type Term,
} from '../../../src/simulation/checks/specification.ts'
import { type Network, searchOf } from './smt.ts'
import { solve } from './solver.ts'

const stepsMax = 200_000_000

export interface Counterexample extends Execution {
  /** What happened, in the order of time. */
  readonly story: string
}

/** Undefined if every execution that follows the assumptions and rules satisfies the claim. */
export async function search(spec: Spec, network: Network, claim: Term): Promise<Counterexample | undefined> {
  const { verdict, model } = await solve(searchOf(spec, network, claim), stepsMax)
  assert.notEqual(verdict, 'unknown')
  if (verdict === 'unsat') return undefined
  const fractionOf = (text = '0') => (text.match(/[\d.]+/g) ?? []).map(Number)
  // Times are fractions. In this unit they are integers, so sums of them are exact.
  const unit = [...new Set([...model.values()].map((text) => fractionOf(text)[1] ?? 1))].reduce(
    (a, b) => a * b,
    1,
  )
  const numberOf = (name: string, scale: number) => {
    const [above = 0, below = 1] = fractionOf(model.get(name))
    return (above * scale) / below
  }
  const lookUp: Execution['lookUp'] = (symbol, args) => {
    const [{ to } = assert.fail(), name] = [spec.symbols.get(symbol), `${symbol}(${args})`]
    const [fixed, scale] = [network.lookUp(symbol, args), to === 'time' ? unit : 1]
    if (to === 'truth') return (fixed ?? model.get(name) === 'true') === true
    return fixed === undefined ? numberOf(name, scale) : Number(fixed) * scale
  }
  // A fact without a time has a step as its last argument.
  const timeOf = (name: string) =>
    model.has(`@${name}`) ? numberOf(`@${name}`, 1) : Number(/(\d+)\)/.exec(name)?.[1])
  const story = [...model]
    .filter(([name, value]) => /^\w+\(/.test(name) && value !== 'false')
    .sort(([a], [b]) => timeOf(a) - timeOf(b) || a.localeCompare(b))
    .map(
      ([name, value]) =>
        `${timeOf(name).toFixed(2).padStart(8)}  ${name}${value === 'true' ? '' : ` = ${value}`}`,
    )
    .join('\n')
  return { sizes: network.sizes, lookUp, story }
}

/** The names of the claims that an execution violates, according to the evaluator that also checks test runs. */
export function violatedBy(spec: Spec, execution: Execution): string[] {
  return spec.claims
    .filter(({ body }) => !evaluate(spec, execution, closed(spec, body)))
    .map(({ name }) => name)
}
