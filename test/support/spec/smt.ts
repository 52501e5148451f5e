// Translates the formulas of spec/ into SMT-LIB: the obligation of a lemma, or the search for an execution of a small
// network.
import assert from 'node:assert/strict'
import {
  arithmetic,
  type Claim,
  closed,
  type Spec,
  type Term,
  type Value,
  valuesOf,
} from '../../../src/simulation/checks/specification.ts'

/** A known value, or else a term in SMT-LIB. */
export type Symbolic = Value | string
type Bindings = Readonly<Record<string, Symbolic>>

/** The fixed part of an execution. */
export interface Network {
  readonly sizes: Readonly<Record<string, number>>
  /** Undefined leaves the value to the solver. */
  lookUp(symbol: string, args: readonly Symbolic[]): Symbolic | undefined
}

export const smt = (op: string, ...args: Symbolic[]): string =>
  args.length === 0 ? op : `(${op} ${args.join(' ')})`

/** The premises of a lemma and a counterexample to it; with induction, the least one. Unsatisfiable if it follows. */
export function obligationOf(whole: Spec, name: string): string {
  const at = whole.claims.findIndex((claim) => claim.name === name)
  const { hints, body } = whole.claims[at] ?? assert.fail(`no lemma is called ${name}`)
  const [, induction = '', from = ''] =
    /^(?: induction (.*?))?(?: from (.*))?$/.exec(hints) ?? assert.fail(`${name} has unknown hints: ${hints}`)
  const [premises, generalized] = [from.match(/\S+/g) ?? [], induction.match(/\S+/g) ?? []]
  const spec = folded(whole, premises)
  const lines = declarationsOf(spec)
  const state = (term: Term, bindings: Bindings = {}) =>
    lines.push(smt('assert', translate(spec, undefined, term, bindings)))
  for (const premise of premises.filter((each) => !whole.definitions.has(each))) {
    const earlier = spec.claims.slice(0, at).find((claim) => claim.name === premise)
    state(closed(spec, earlier?.body ?? assert.fail(`${premise} is not stated above ${name}`)))
  }
  const free = closed(spec, body).bound ?? []
  const bindings = valuesOf(
    free,
    free.map((variable) => `the-${variable}`),
  )
  for (const variable of free) {
    lines.push(smt('declare-const', `the-${variable}`, sortOf(spec, spec.variables.get(variable))))
    if (isNatural(spec, variable)) lines.push(smt('assert', smt('<=', 0, `the-${variable}`)))
  }
  const [measure] = generalized
  if (measure !== undefined) {
    assert.ok(isNatural(spec, measure), `induction on ${measure}, which is not a natural number`)
    const below = { op: '<', args: [measure, '#least'].map((op) => ({ op, args: [] })) }
    const hypothesis = { op: 'forall', bound: generalized, args: [{ op: '->', args: [below, body] }] }
    state(hypothesis, { ...bindings, '#least': `the-${measure}` })
  }
  state({ op: 'not', args: [body] }, bindings)
  return lines.join('\n')
}

/** An execution of the network that follows the assumptions and rules, and violates `claim`. */
export function searchOf(spec: Spec, network: Network, claim: Claim['body']): string {
  const lines: string[] = []
  for (const [symbol, { of, to }] of spec.symbols)
    for (const args of tuples(of.map((sort) => network.sizes[sort] ?? 0))) {
      if (network.lookUp(symbol, args) !== undefined) continue
      lines.push(smt('declare-const', `|${symbol}(${args})|`, sortOf(spec, to)))
      if (to !== 'truth') lines.push(smt('assert', smt('<=', 0, `|${symbol}(${args})|`)))
    }
  const followed = spec.claims.filter(({ kind }) => kind !== 'lemma').map(({ body }) => closed(spec, body))
  for (const term of [...followed, { op: 'not', args: [closed(spec, claim)] }])
    lines.push(smt('assert', translate(spec, network, term, {})))
  return lines.join('\n')
}

export function tuples(sizes: readonly number[]): number[][] {
  return sizes.reduce<number[][]>(
    (all, size) => all.flatMap((head) => Array.from({ length: size }, (_, at) => [...head, at])),
    [[]],
  )
}

/** Treats the quantified definitions that a lemma does not name as unknown facts, which keeps each query small. */
function folded(spec: Spec, premises: readonly string[]): Spec {
  const isQuantified = ({ bound, args }: Term): boolean => bound !== undefined || args.some(isQuantified)
  const [symbols, definitions] = [new Map(spec.symbols), new Map(spec.definitions)]
  for (const [name, { of, body }] of spec.definitions) {
    if (premises.includes(name) || !isQuantified(body)) continue
    definitions.delete(name)
    symbols.set(name, { of: of.map((variable) => spec.variables.get(variable) ?? ''), to: 'truth' })
  }
  return { ...spec, symbols, definitions }
}

function declarationsOf(spec: Spec): string[] {
  const lines = [...spec.sorts].flatMap(([name, kind]) =>
    kind === 'sort' ? smt('declare-sort', name, 0) : [],
  )
  for (const [name, { of, to }] of spec.symbols) {
    const sorts = of.map((sort) => sortOf(spec, sort))
    lines.push(smt('declare-fun', `|${name}.|`, `(${sorts.join(' ')})`, sortOf(spec, to)))
    if (spec.sorts.get(to) !== 'natural') continue
    const binders = sorts.map((sort, at) => smt(`x${at}`, sort)).join(' ')
    const value = smt(`|${name}.|`, ...of.map((_, at) => `x${at}`))
    lines.push(smt('assert', smt('forall', `(${binders})`, smt('<=', 0, value))))
  }
  return lines
}

function sortOf(spec: Spec, sort = ''): string {
  return spec.sorts.get(sort) === 'natural' ? 'Int' : ({ truth: 'Bool', time: 'Real' }[sort] ?? sort)
}

function isNatural(spec: Spec, variable: string): boolean {
  return spec.sorts.get(spec.variables.get(variable) ?? '') === 'natural'
}

/** Makes the name of each bound variable unique, so that an expanded definition captures none. */
let binderCount = 0

/** In a network, quantifiers are expanded and each unknown is a constant. Without one, all sorts are unbounded. */
function translate(spec: Spec, network: Network | undefined, term: Term, bindings: Bindings): Symbolic {
  const { op, args, bound } = term
  const at = (index: number) => translate(spec, network, args[index] as Term, bindings)
  const not = (value: Symbolic) => (typeof value === 'string' ? smt('not', value) : !value)
  if (op === 'not') return not(at(0))
  if (op === 'and' || op === 'or') return fold(op, 2, at)
  if (op === '->') return fold('or', 2, (index) => (index === 0 ? not(at(0)) : at(1)))
  if (bound !== undefined) {
    const bodyWith = (given: readonly Symbolic[]) =>
      translate(spec, network, args[0] as Term, { ...bindings, ...valuesOf(bound, given) })
    const sorts = bound.map(
      (variable) => spec.variables.get(variable) ?? assert.fail(`${variable} has no sort`),
    )
    if (network !== undefined || bound.length === 0) {
      const all = tuples(sorts.map((sort) => network?.sizes[sort] ?? assert.fail(`${sort} has no size`)))
      return fold(op === 'forall' ? 'and' : 'or', all.length, (index) => bodyWith(all[index] ?? []))
    }
    // One binder for all variables: the solver finds no patterns for nested ones.
    const names = bound.map((variable) => `${variable}_${binderCount++}`)
    const binders = names.map((name, index) => smt(name, sortOf(spec, sorts[index])))
    const ranges = names.flatMap((name, index) =>
      isNatural(spec, bound[index] ?? '') ? smt('<=', 0, name) : [],
    )
    const body =
      ranges.length === 0 ? bodyWith(names) : smt(op === 'forall' ? '=>' : 'and', ...ranges, bodyWith(names))
    return smt(op, `(${binders.join(' ')})`, body)
  }
  const known = bindings[op] ?? (/^\d+$/.test(op) ? Number(op) : undefined)
  if (known !== undefined) return known
  const given = args.map((_, index) => at(index))
  const [[a, b], compute] = [given, arithmetic[op]]
  if (compute !== undefined)
    return typeof a === 'number' && typeof b === 'number' ? compute(a, b) : smt(op, ...given)
  const declared = spec.definitions.get(op) ?? spec.symbols.get(op)
  assert.ok(declared?.of.length === given.length, `${op} with ${given.length} arguments is not declared`)
  if ('body' in declared) return translate(spec, network, declared.body, valuesOf(declared.of, given))
  return network === undefined
    ? smt(`|${op}.|`, ...given)
    : (network.lookUp(op, given) ?? `|${op}(${given})|`)
}

function fold(op: 'and' | 'or', count: number, at: (index: number) => Symbolic): Symbolic {
  const open: string[] = []
  for (let index = 0; index < count; index++) {
    const value = at(index)
    if (typeof value === 'string') open.push(value)
    else if (value === (op === 'or')) return value
  }
  return open.length > 1 ? smt(op, ...open) : (open[0] ?? op === 'and')
}
