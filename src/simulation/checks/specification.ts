// Reads the files of spec/, and evaluates their formulas on a known execution. spec/README.md describes the notation.
import { readFileSync } from 'node:fs'

export interface Term {
  /** An operator, a number, or a declared name. */
  readonly op: string
  readonly args: readonly Term[]
  /** The variables of `forall` or `exists`. */
  readonly bound?: readonly string[]
}

export interface Claim {
  readonly kind: string
  readonly name: string
  /** The words between the name and the colon, such as a lemma's premises. */
  readonly hints: string
  readonly body: Term
}

export interface Spec {
  readonly sorts: Map<string, 'sort' | 'natural'>
  /** The sort of each variable. */
  readonly variables: Map<string, string>
  readonly symbols: Map<string, { readonly of: readonly string[]; readonly to: string }>
  readonly definitions: Map<string, { readonly of: readonly string[]; readonly body: Term }>
  /** Assumptions, rules and lemmas, in the order of the text. */
  readonly claims: Claim[]
}

export type Value = boolean | number
type Values = Readonly<Record<string, number>>

export interface Execution {
  /** The size of each sort, whose elements are 0, 1, 2 … */
  readonly sizes: Readonly<Record<string, number>>
  lookUp(symbol: string, args: readonly number[]): Value
}

/** The text of a file, with the files that it includes and without comments. */
export function readSpec(name: string): string {
  return readFileSync(new URL(`../../../spec/${name}.spec`, import.meta.url), 'utf8')
    .replace(/#.*/g, '')
    .replace(/^include (\w+)/gm, (_, other: string) => readSpec(other))
}

/** @throws SyntaxError */
export function parseSpec(text: string): Spec {
  const spec: Spec = {
    sorts: new Map(),
    variables: new Map(),
    symbols: new Map(),
    definitions: new Map(),
    claims: [],
  }
  for (const lines of text.trim().split(/\n(?=\S)/)) {
    const statement = lines.replace(/\s+/g, ' ').trim()
    const [, kind = '', name = '', list = '', hints = '', rest = ''] =
      /^(\w+) ([\w-]+)(?:\((.*?)\))?([^:=]*)(?:[:=] (.*))?$/.exec(statement) ?? []
    const of = list.match(/\w+/g) ?? []
    if (kind === 'sort' || kind === 'natural') {
      spec.sorts.set(name, kind)
      for (const variable of rest.split(' ')) spec.variables.set(variable, name)
    } else if (['fact', 'event', 'function'].includes(kind)) {
      spec.symbols.set(name, { of, to: rest || 'truth' })
      if (kind === 'event') spec.symbols.set(`@${name}`, { of, to: 'time' })
    } else if (kind === 'define') spec.definitions.set(name, { of, body: parseFormula(rest) })
    else if (['assume', 'rule', 'lemma'].includes(kind))
      spec.claims.push({ kind, name, hints, body: parseFormula(rest) })
    else throw new SyntaxError(`unknown statement: ${statement}`)
  }
  return spec
}

/** From the weakest to the strongest. */
const precedence = [['->'], ['or'], ['and'], ['not'], ['=', '<', '<=', 'by', 'before'], ['+', '-'], ['*']]

/** @throws SyntaxError */
export function parseFormula(text: string): Term {
  const tokens: string[] = text.match(/->|<=|@?\w+|\S/g) ?? []
  const skip = (token: string) => tokens[0] === token && tokens.shift() !== undefined
  const term = (level: number): Term => {
    const operators = precedence[level]
    if (operators === undefined) return atom()
    if (operators[0] === 'not') return skip('not') ? { op: 'not', args: [term(level)] } : term(level + 1)
    let left = term(level + 1)
    for (let op = tokens[0] ?? ''; operators.includes(op) && skip(op); op = tokens[0] ?? '') {
      const right = term(op === '->' ? level : level + 1)
      const inTime = { op: op === 'by' ? '<=' : '<', args: [{ ...left, op: `@${left.op}` }, right] }
      left =
        op === 'by' || op === 'before' ? { op: 'and', args: [left, inTime] } : { op, args: [left, right] }
    }
    return left
  }
  const closedBy = <T>(token: string, inside: T): T => {
    if (!skip(token)) throw new SyntaxError(`expected "${token}" in: ${text}`)
    return inside
  }
  const list = (): Term[] => [term(0), ...(skip(',') ? list() : [])]
  const atom = (): Term => {
    if (skip('(')) return closedBy(')', term(0))
    const op = tokens.shift() ?? ''
    if (!/\w/.test(op)) throw new SyntaxError(`expected a term in: ${text}`)
    if (op !== 'forall' && op !== 'exists') return { op, args: skip('(') ? closedBy(')', list()) : [] }
    return { op, bound: closedBy('.', tokens.splice(0, tokens.indexOf('.'))), args: [term(0)] }
  }
  const whole = term(0)
  if (tokens.length > 0) throw new SyntaxError(`unexpected "${tokens[0]}" in: ${text}`)
  return whole
}

/** A formula holds for all values of its free variables, except those that are `given`. */
export function closed(spec: Spec, body: Term, given: readonly string[] = []): Term {
  const freeIn = ({ op, args, bound = [] }: Term): string[] =>
    spec.variables.has(op) ? [op] : args.flatMap(freeIn).filter((name) => !bound.includes(name))
  return {
    op: 'forall',
    bound: [...new Set(freeIn(body))].filter((name) => !given.includes(name)),
    args: [body],
  }
}

export const arithmetic: Readonly<Record<string, (a: number, b: number) => Value>> = {
  '=': (a, b) => a === b,
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
}

export function evaluate(spec: Spec, execution: Execution, term: Term, values: Values = {}): Value {
  const { op, args, bound } = term
  const at = (index: number) => evaluate(spec, execution, args[index] as Term, values)
  if (op === 'not') return !at(0)
  if (op === 'and') return at(0) && at(1)
  if (op === 'or') return at(0) || at(1)
  if (op === '->') return !at(0) || at(1)
  if (bound !== undefined) {
    const [variable, ...others] = bound
    if (variable === undefined) return at(0)
    const size = execution.sizes[spec.variables.get(variable) ?? ''] ?? 0
    const [rest, decisive] = [{ op, args, bound: others }, op === 'exists']
    for (let value = 0; value < size; value++)
      if (evaluate(spec, execution, rest, { ...values, [variable]: value }) === decisive) return decisive
    return !decisive
  }
  const known = values[op] ?? Number(op)
  if (!Number.isNaN(known)) return known
  const given = args.map((_, index) => at(index) as number)
  const defined = spec.definitions.get(op)
  if (defined !== undefined) return evaluate(spec, execution, defined.body, valuesOf(defined.of, given))
  return arithmetic[op]?.(given[0] ?? 0, given[1] ?? 0) ?? execution.lookUp(op, given)
}

export function valuesOf<T>(variables: readonly string[], given: readonly T[]): Record<string, T> {
  return Object.fromEntries(variables.map((name, index) => [name, given[index] as T]))
}
