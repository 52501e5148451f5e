// Searches every schedule of the voting core within small bounds, state by state: three honest validators with real
// cores, one Byzantine validator, a few views. A state consists of the three validators' states. Messages on their way are
// not part of it, because they follow from the signatures. Every signed message can reach anyone at any time, any number of
// times or never, which covers loss, delay, reordering and duplication, and so can everything that the Byzantine validator
// could sign.
//
// Every state is checked for contradicting certificates that all signatures so far allow, with the Byzantine validator's
// added, whether or not anyone assembled them. Every move is checked for honest validators that contradict themselves and
// for failed assertions.
//
// A certificate reaches a validator as soon as its signatures exist. Proposals carry no certificates, because that
// equals receiving the certificates first and then the proposal. A reduced search omits:
// - finalizations. A finalization only ends a validator's part, and the validator could do all earlier moves without
// it. The search still checks that two blocks can never both be final.
// - notarize and finalize as single votes. Their only effect is to complete a certificate, which arrives by itself.
// - nullify votes without effect: the leader's counts alone, another honest one together with the Byzantine validator's.
// - proposals of a view other than the receiver's. They would wait until the view is entered, and can come then.
// - states of a validator that no later event can distinguish (Automaton.minimise).
import { type Thresholds, thresholdsOf } from '../../../src/core/quorum/index.ts'
import type { ValidatorIndex } from '../../../src/core/types/index.ts'
import type { Random } from '../random.ts'
import { Automaton } from './search-automaton.ts'
import type { CoreNode } from './search-core.ts'
import type { Move } from './search-moves.ts'
import { Universe } from './search-universe.ts'
import type { CoreStep } from './voting-node.ts'

export interface SearchOptions {
  readonly byzantine: ValidatorIndex
  readonly viewsMax: number
  readonly statesMax: number
  /** Includes crashes and restarts as moves. */
  readonly withRestarts?: boolean
  /** Omits moves without loss. */
  readonly isReduced?: boolean
  /** Merges states that nothing within the bounds can distinguish. Their successors cannot be examined afterwards. */
  readonly isMinimised?: boolean
  /** Chooses the next state at random if there are too many to see all. By default the last found is next. */
  readonly random?: Random
  /** Replaces the thresholds of the fault model, to show that the search finds a fault. */
  readonly thresholds?: Thresholds
  readonly step?: CoreStep
}

export interface SearchResult {
  readonly statesCount: number
  /** Whether every state within the bounds was searched. */
  readonly isComplete: boolean
  /** Number of states of single validators. */
  readonly nodesCount: number
  /** The first broken rule; undefined if there is none. */
  readonly violation: string | undefined
  /** Views for which some state allows a finalization. */
  readonly finalViews: ReadonlySet<number>
  /** State of the network by its number, in the order of discovery. */
  readonly stateAt: (at: number) => readonly CoreNode[]
}

/** Multiplier that packs the validators' state numbers into one number. */
const nodesMax = 2 ** 17

export function search(options: SearchOptions): SearchResult {
  return new Search(options).run()
}

class Search {
  readonly #statesMax: number
  readonly #universe: Universe
  readonly #thresholds: Thresholds
  readonly #automaton: Automaton
  readonly #random: Random | undefined
  readonly #seen = new Set<number>()
  /** States in the order of discovery, and those still to be continued. */
  readonly #found: number[] = []
  readonly #waiting: number[] = []
  readonly #verdicts = new Map<number, string | undefined>()
  readonly #finalViews = new Set<number>()
  #violation: string | undefined

  constructor(options: SearchOptions) {
    this.#statesMax = options.statesMax
    this.#universe = new Universe(options)
    this.#thresholds = options.thresholds ?? thresholdsOf([1, 1, 1, 1], 'byzantine')
    this.#automaton = new Automaton({ ...options, universe: this.#universe, thresholds: this.#thresholds })
    this.#random = options.random
    if (options.isMinimised) this.#automaton.minimise()
  }

  run(): SearchResult {
    const [a = 0, b = 0, c = 0] = this.#automaton.first
    this.#visit(a, b, c)
    const waiting = this.#waiting
    while (waiting.length > 0 && this.#seen.size < this.#statesMax && this.#violation === undefined) {
      const state = this.#random === undefined ? waiting.pop() : this.#random.take(waiting)
      if (state !== undefined) this.#expand(state)
    }
    const found = this.#found
    return {
      statesCount: this.#seen.size,
      isComplete: waiting.length === 0,
      nodesCount: this.#automaton.classCount,
      violation: this.#violation,
      finalViews: this.#finalViews,
      stateAt: (at) => createParts(found[at] ?? 0).map((number) => this.#automaton.nodeAt(number)),
    }
  }

  #expand(state: number): void {
    const numbers = createParts(state)
    const nodes = numbers.map((number) => this.#automaton.nodeAt(number))
    const certified = this.#certifiedBy(nodes)
    const proposed = nodes.reduce((mask, { proposals }) => mask | proposals, this.#universe.lyingProposals)
    const [a = 0, b = 0, c = 0] = numbers
    for (const [who, number] of numbers.entries()) {
      for (const edge of [...this.#automaton.edgesOf(number)]) {
        if (!this.#isAvailable(edge.move, { nodes, certified, proposed })) continue
        const target = this.#automaton.follow(number, edge)
        if (typeof target !== 'number') {
          this.#violation = target.broken
          return
        }
        if (who === 0) this.#visit(target, b, c)
        else if (who === 1) this.#visit(a, target, c)
        else this.#visit(a, b, target)
      }
    }
  }

  #isAvailable(
    { needs }: Move,
    state: { nodes: readonly CoreNode[]; certified: number; proposed: number },
  ): boolean {
    switch (needs.kind) {
      case 'nothing':
        return true
      case 'certificate':
        return (state.certified & (1 << needs.bit)) !== 0
      case 'proposal':
        return (state.proposed & (1 << needs.bit)) !== 0
      case 'vote': {
        const voter = state.nodes[this.#universe.honest.indexOf(needs.voter)]
        return voter === undefined || (voter.votes & (1 << needs.bit)) !== 0
      }
    }
  }

  #visit(a: number, b: number, c: number): void {
    const state = (a * nodesMax + b) * nodesMax + c
    if (this.#seen.has(state)) return
    this.#seen.add(state)
    this.#found.push(state)
    this.#waiting.push(state)
    const nodes = [a, b, c].map((number) => this.#automaton.nodeAt(number))
    const certified = this.#certifiedBy(nodes)
    if (!this.#verdicts.has(certified)) this.#judge(certified)
    const finals = new Set(nodes.map(({ finalBlock }) => finalBlock).filter((id) => id !== undefined))
    this.#violation ??=
      finals.size > 1 ? 'two validators have two blocks final' : this.#verdicts.get(certified)
  }

  #judge(certified: number): void {
    this.#verdicts.set(certified, this.#universe.contradictionIn(certified))
    for (const [at, { kind, view }] of this.#universe.votes.entries())
      if (kind === 'finalize' && (certified & (1 << at)) !== 0) this.#finalViews.add(view)
  }

  /** Votes that have a quorum with honest signatures and the Byzantine validator's, as bits. */
  #certifiedBy(nodes: readonly CoreNode[]): number {
    const [a = 0, b = 0, c = 0] = nodes.map(({ votes }) => votes)
    const honestNeeded = this.#thresholds.quorum - 1
    if (honestNeeded === 1) return a | b | c
    return honestNeeded === 2 ? (a & b) | (a & c) | (b & c) : a & b & c
  }
}

function createParts(state: number): number[] {
  const high = Math.floor(state / nodesMax ** 2)
  const rest = state - high * nodesMax ** 2
  const middle = Math.floor(rest / nodesMax)
  return [high, middle, rest - middle * nodesMax]
}
