// Checks consensus cores against the `rule` lines of spec/, from which the proofs derive agreement. A fork takes many
// coincidences, but a broken rule takes only one. The check records what each core receives and emits at each height.
// Of the core's state it reads only the height's context, the view and the clock.
import { type CoreState, type Input, leaderOf, type Output, viewsAhead } from '../../core/consensus/index.ts'
import { heightsKept } from '../../core/consensus/synchronous/later-heights.ts'
import type { BlockId, Certificate, Height, Proposal, View } from '../../core/types/index.ts'
import { thresholdsOfModel } from './context.ts'
import {
  closed,
  type Execution,
  evaluate,
  parseSpec,
  readSpec,
  type Term,
  valuesOf,
} from './specification.ts'

/** The arguments of an event, after the node. */
interface Subject {
  readonly view: View
  readonly blockId?: BlockId
}

/** An event of the specification, when it first happens in a core. */
export interface CoreEvent extends Subject {
  readonly name: string
  readonly height: Height
  readonly time: number
}

/** What one core did at one height. The core is node 0, and blocks are numbered in order of appearance. */
class History implements Execution {
  readonly sizes = { node: 1, view: 1, block: 1 }
  /** Events that have not been checked. */
  readonly fresh: (Omit<CoreEvent, 'height'> & { readonly args: readonly number[] })[] = []
  /** Proposals that arrived before the height's leaders were known. */
  readonly early: { readonly proposal: Proposal; readonly time: number }[] = []
  isFinal = false
  readonly #times = new Map<string, number>()
  readonly #blocks = new Map<BlockId, number>()
  readonly #deltaMs: number

  constructor(deltaMs = 0) {
    this.#deltaMs = deltaMs
  }

  /** Records the first occurrence of an event. */
  note(event: string, { view, blockId }: Subject, time: number): void {
    if (blockId !== undefined && !this.#blocks.has(blockId)) this.#blocks.set(blockId, this.#blocks.size)
    const args = blockId === undefined ? [0, view] : [0, view, this.#blocks.get(blockId) ?? 0]
    const key = `${event}(${args})`
    if (this.#times.has(key)) return
    this.#times.set(key, time)
    this.fresh.push({ name: event, view, ...(blockId && { blockId }), time, args })
    this.sizes.view = Math.max(this.sizes.view, view + 1)
    this.sizes.block = Math.max(1, this.#blocks.size)
  }

  lookUp(symbol: string, args: readonly number[]): boolean | number {
    if (symbol === 'D') return this.#deltaMs
    if (symbol.startsWith('@')) return this.#times.get(`${symbol.slice(1)}(${args})`) ?? Number.NaN
    return this.#times.has(`${symbol}(${args})`)
  }

  toString(): string {
    return [...this.#times]
      .slice(-30)
      .map(([key, time]) => `${key} at ${time}`)
      .join(', ')
  }
}

/** A rule starts with an event and refers to nothing later, so it is checked when that event happens. */
function rulesOf(file: string) {
  const spec = parseSpec(readSpec(file))
  const eventOf = (term: Term): Term => (spec.symbols.has(term.op) ? term : eventOf(term.args[0] as Term))
  const rules = spec.claims
    .filter(({ kind }) => kind === 'rule')
    .map(({ name, body }) => {
      const { op: event, args } = eventOf(body)
      const variables = args.map(({ op }) => op)
      return { name, event, variables, formula: closed(spec, body, variables) }
    })
  return { spec, byEvent: Map.groupBy(rules, ({ event }) => event) }
}
const models = { voting: rulesOf('voting'), synchronous: rulesOf('synchronous') }

export class RuleCheck {
  /** How often a rule was evaluated. */
  checkedCount = 0
  readonly #onBroken: (text: string, rule: string) => void
  readonly #cores = new WeakMap<CoreState, Map<Height, History>>()
  /** The time of the models without a clock. */
  #steps = 0

  constructor(onBroken: (text: string, rule: string) => void) {
    this.#onBroken = onBroken
  }

  /** Call after each step of any core. @returns the events that were new in it. */
  onStep(input: Input, outputs: readonly Output[], core: CoreState): CoreEvent[] {
    const { context, synchrony } = core
    const time = synchrony?.nowMs ?? ++this.#steps
    const histories = this.#cores.get(core) ?? new Map<Height, History>()
    this.#cores.set(core, histories)
    const at = (height: Height): History | undefined => {
      // V8t: a node that drops frames for a height is away there.
      if (height < context.height || height > context.height + heightsKept) return undefined
      const history = histories.get(height) ?? new History(synchrony?.deltaMs)
      histories.set(height, history)
      return history.isFinal ? undefined : history
    }
    if (input.kind === 'start-height')
      // If a height starts over, the votes that the signing record refused are void.
      for (const [height, history] of histories)
        if (height < context.height || history.lookUp('enters', [0, 0])) histories.delete(height)
    const step = { core, time, at }
    noteInput(step, input)
    for (const output of outputs) noteOutput(step, output)
    at(context.height)?.note('enters', { view: core.view }, time)
    const events: CoreEvent[] = []
    for (const [height, history] of histories) {
      for (const event of history.fresh) events.push({ ...event, height })
      if (history.fresh.length > 0) this.#check(core, height, history)
      if (height === context.height) history.isFinal ||= outputs.some(({ kind }) => kind === 'append-block')
    }
    return events
  }

  #check({ context, synchrony }: CoreState, height: Height, history: History): void {
    const { spec, byEvent } = models[synchrony === undefined ? 'voting' : 'synchronous']
    for (const { name: event, args } of history.fresh.splice(0))
      for (const { name, variables, formula } of byEvent.get(event) ?? []) {
        this.checkedCount += 1
        if (evaluate(spec, history, formula, valuesOf(variables, args))) continue
        const where = `${event}(${args}) of validator ${context.voters.self} at height ${height}`
        this.#onBroken(
          `${where} breaks rule ${name}; its last events, as (node, view, block): ${history}`,
          name,
        )
      }
  }
}

interface Step {
  readonly core: CoreState
  readonly time: number
  /** Undefined for a height that is over or out of reach. */
  readonly at: (height: Height) => History | undefined
}

function noteInput(step: Step, input: Input): void {
  const { core, time, at } = step
  const { height, leaders } = core.context
  const isByLeader = ({ leader, view }: Proposal) => leader === leaderOf(leaders, view)
  if (input.kind === 'certificate') noteCertificate(step, 'has', input.certificate)
  if (input.kind === 'proposal') {
    const { proposal } = input
    const isEarly = proposal.height !== height
    if (!isEarly && !isByLeader(proposal)) return
    for (const certificate of proposal.justification) noteCertificate(step, 'has', certificate)
    // V8s: a proposal that is dropped because its view is far ahead comes again with a vote for it.
    if (proposal.view > (isEarly ? 0 : core.view) + viewsAhead) return
    if (isEarly) at(proposal.height)?.early.push({ proposal, time })
    else at(height)?.note('hasProposal', proposal, time)
  }
  const history = input.kind === 'start-height' ? at(height) : undefined
  if (input.kind !== 'start-height' || history === undefined) return
  history.note('enters', { view: 0 }, time)
  for (const early of history.early.splice(0))
    if (isByLeader(early.proposal)) history.note('hasProposal', early.proposal, early.time)
  const { votes = [], proposals = [], certificates = [] } = input.restored ?? {}
  // Restored votes bind the core, but were checked when they were cast, as was entering their views.
  for (const vote of votes) history.note(vote.kind, vote, -1)
  for (const { view } of [...votes, ...proposals])
    if (view <= core.view) history.note('enters', { view }, time)
  history.fresh.length = 0
  for (const certificate of certificates) noteCertificate(step, 'has', certificate)
}

function noteOutput(step: Step, output: Output): void {
  const { time, at } = step
  if (output.kind === 'save-certificate' || output.kind === 'forward-certificate')
    noteCertificate(step, 'has', output.certificate)
  if (output.kind === 'forward-certificate') noteCertificate(step, 'sends', output.certificate)
  if (output.kind === 'forward-statement' && output.statement.kind === 'proposal') {
    const { proposal } = output.statement
    at(proposal.height)?.note('sendsProposal', proposal, time)
  }
  if (output.kind !== 'sign-vote') return
  const { body } = output
  at(body.height)?.note('enters', { view: body.view }, time)
  at(body.height)?.note(body.kind, body, time)
}

function noteCertificate({ core, time, at }: Step, verb: 'has' | 'sends', certificate: Certificate): void {
  const history = at(certificate.height)
  if (history === undefined || certificate.kind === 'finalization') return
  history.note(verb + (certificate.kind === 'notarization' ? 'N' : 'U'), certificate, time)
  if (core.synchrony === undefined || certificate.kind !== 'notarization') return
  const { powers } = core.context.voters
  const { quorum, faulty } = thresholdsOfModel(powers, 'synchronous')
  const power = certificate.signatures.reduce((sum, { validator }) => sum + (powers[validator] ?? 0), 0)
  // S is the least power above (W + f) / 2, and W = Q + f.
  if (2 * power > quorum + 2 * faulty) history.note(`${verb}Strong`, certificate, time)
}
