// One height of voting cores of the synchronous model, with a clock. Frames between honest validators take up to 0.95 D, as
// the seed likes, and synchronous-plotters.ts plays the Byzantine validators. The promises are checked on what the honest
// votes allow, whether or not anybody puts it together.
import assert from 'node:assert/strict'
import {
  type CoreState,
  createState,
  type Input,
  leaderOf,
  type Output,
  step,
  type Voters,
} from '../../../src/core/consensus/index.ts'
import { isSynchronous } from '../../../src/core/consensus/state.ts'
import { isQuorum, isStrong, powerOf, thresholdsOf } from '../../../src/core/quorum/index.ts'
import { RuleCheck } from '../../../src/simulation/checks/rules.ts'
import type {
  Block,
  BlockId,
  Certificate,
  PoolCommitment,
  Verified,
  Vote,
} from '../../../src/core/types/index.ts'
import { aBlock, aPoolCommitment, nameOf, verified } from '../consensus.ts'
import { EventHeap } from './event-heap.ts'
import type { Random } from '../random.ts'
import { deltaMs, SynchronousPlotters } from './synchronous-plotters.ts'

export interface SynchronousHeightOptions {
  readonly random: Random
  readonly powers: readonly number[]
  readonly byzantineNodes: readonly number[]
  /** Longest time by which a timer ends late, as a part of D. */
  readonly lateness?: number
  /** Longest time by which a validator begins the height late, as a multiple of D. Up to 1 nothing is lost by it. */
  readonly slowness?: number
  /** Validators that pause, notice it and come back. */
  readonly pauses?: number
  /** Looks for this broken promise alone: agreement, progress, content, or the name of a rule of spec/. */
  readonly promise?: string
  readonly trace?: ((line: string) => void) | undefined
}

/** An honest validator. */
export interface SynchronousNode {
  readonly self: number
  readonly voters: Voters
  readonly core: CoreState
  /** Inputs that arrived during a pause. */
  readonly waiting: Input[]
  /** Blocks that it has requested. */
  readonly asked: Set<BlockId>
  wakes: number
  view: number
  isLate: boolean
  isPaused: boolean
  isAsking?: boolean
}

/** A vote, with all validators that can have signed it. */
export interface Tally {
  readonly vote: Vote
  readonly voters: Set<number>
}

/** Longest way of a frame between honest validators (T1). */
const longestMs = 0.95 * deltaMs
const none = new Uint8Array()
const height = 1

export class SynchronousHeight {
  readonly nodes: SynchronousNode[] = []
  readonly blocks = new Map<BlockId, Block>()
  /** Votes by kind, view and block, with those who can have signed them: all Byzantine validators too. */
  readonly votes = new Map<string, Tally>()
  /** Those that honest validators have signed. */
  readonly commitments: Verified<PoolCommitment>[] = []
  readonly leaders: readonly number[]
  readonly thresholds
  readonly options
  /** The first broken promise. */
  broken: string | undefined
  nowMs = 2 * deltaMs + 1
  finalId: string | undefined
  readonly #rules = new RuleCheck((text, rule) => this.break(rule, text))
  readonly #events = new EventHeap()
  /** Whether frames of a kind reach a validator at once. */
  readonly #quick = new Map()
  readonly #quickShare: number
  readonly #byzantineNodes: SynchronousPlotters

  constructor(options: SynchronousHeightOptions) {
    const { random, powers, byzantineNodes } = options
    this.options = { lateness: 0, slowness: 0, pauses: 0, ...options }
    this.thresholds = thresholdsOf(powers, 'synchronous')
    const drawn = random.shuffled([...powers.keys()])
    // Byzantine validators lead the first views of half the runs.
    const sorted = [...drawn].sort(
      (a, b) => Number(byzantineNodes.includes(b)) - Number(byzantineNodes.includes(a)),
    )
    this.leaders = random.chance(0.5) ? drawn : sorted
    this.#quickShare = random.pick([0, 0, 0, 0.5]) ?? 0.5
    for (const self of powers.keys()) {
      if (byzantineNodes.includes(self)) continue
      const voters = { powers, thresholds: this.thresholds, self }
      const node = {
        self,
        voters,
        core: createState(voters, deltaMs),
        waiting: [],
        wakes: 0,
        asked: new Set<BlockId>(),
      }
      // All are present before the height begins.
      step(node.core, { kind: 'back' }, 0)
      step(node.core, { kind: 'woken' }, 2 * deltaMs)
      this.nodes.push({ ...node, isLate: false, isPaused: false, view: -1 })
    }
    // The disturbance is that of one, two or all of them.
    const lateOnes = random.pick([1, 1, 2, this.nodes.length])
    for (const node of random.shuffled(this.nodes).slice(0, lateOnes)) node.isLate = true
    this.#byzantineNodes = new SynchronousPlotters(this)
    this.#begin()
  }

  run(untilMs: number): void {
    while (this.broken === undefined && this.nowMs < untilMs) {
      const event = this.#events.take()
      if (event === undefined || this.nodes.every(({ core }) => core.finalization !== undefined)) return
      this.nowMs = event.atMs
      event.action()
    }
  }

  /** Calls `action` after a time. */
  after(delayMs: number, action: () => void): void {
    this.#events.add(this.nowMs + Math.max(0, delayMs), action)
  }

  give(node: SynchronousNode, input: Input): void {
    if (node.isPaused) return void node.waiting.push(input)
    const outputs = step(node.core, input, this.nowMs)
    this.#rules.onStep(input, outputs, node.core)
    for (const output of outputs) this.#perform(node, output)
    const { view, context } = node.core
    if (context.height === 0 || node.view === view) return
    if (node.view >= 0) this.#checkLeft(node, node.view)
    node.view = view
    this.#byzantineNodes.onView(node, view)
  }

  makeBlock(details: { view: number; leader: number; commitments: Block['commitments'] }) {
    const { commitments, ...named } = details
    const name = `${details.view}#${this.blocks.size}`
    const block = { ...aBlock({ name, height, ...named }), commitments }
    this.blocks.set(block.id, block)
    return block
  }

  blockOf(id: BlockId): Block {
    return this.blocks.get(id) ?? assert.fail(`no block ${nameOf(id)}`)
  }

  trace(line: () => string): void {
    this.options.trace?.(`${((this.nowMs - 2 * deltaMs) / deltaMs).toFixed(3).padStart(7)} ${line()}`)
  }

  isQuorum(voters: Iterable<number>): boolean {
    return isQuorum(this.thresholds, powerOf(this.options.powers, voters))
  }

  isStrong(voters: Iterable<number>): boolean {
    return isStrong(this.thresholds, powerOf(this.options.powers, voters))
  }

  #begin(): void {
    const { random, slowness, pauses } = this.options
    const { leaders } = this
    // A message reaches the pools of some validators long after those of others.
    const isIdle = random.chance(0.3)
    const [first] = this.nodes
    for (const node of this.nodes) {
      const isBusy = node === first || !isIdle || random.chance(0.3)
      this.after(isBusy ? 0 : random.next() * 8 * deltaMs, () =>
        this.give(node, { kind: 'pool', hasWork: true }),
      )
      const isSlow = node.isLate && slowness > 0
      const beginsMs = isSlow
        ? Math.sqrt(random.next()) * slowness * deltaMs
        : random.chance(0.5)
          ? 0
          : random.next() * longestMs
      // K3: who finalized the last block may have made its commitment then.
      if (isBusy && random.chance(0.7)) this.#commit(node)
      this.after(beginsMs, () => {
        const { voters } = node
        this.trace(() => `${node.self} begins the height`)
        const context = { height, leaders, demoted: new Set<number>(), voters, nextVoters: voters }
        this.give(node, { kind: 'start-height', context })
      })
    }
    for (let pause = 0; pause < pauses; pause++) this.after(random.next() * 12 * deltaMs, () => this.#pause())
  }

  #perform(node: SynchronousNode, output: Output): void {
    const { self } = node
    const soonMs = this.options.random.below(20)
    const gets = (input: Input, delayMs = soonMs) => this.after(delayMs, () => this.give(node, input))
    switch (output.kind) {
      case 'sign-vote': {
        const vote = verified({ ...output.body, validator: self, signature: none })
        this.trace(
          () => `${self} ${vote.kind} ${vote.view} ${vote.kind === 'nullify' ? '' : nameOf(vote.blockId)}`,
        )
        this.#signed(node, vote)
        this.#says(node, { kind: 'vote', vote }, soonMs)
        break
      }
      case 'sign-proposal': {
        const proposal = verified({ ...output.proposal, leader: self, signature: none })
        this.trace(() => `${self} proposes ${proposal.view} ${nameOf(proposal.blockId)}`)
        this.#says(node, { kind: 'proposal', proposal }, 0)
        break
      }
      case 'make-commitment':
        if (output.height === height) this.#commit(node)
        break
      case 'forward-certificate':
        this.#toAll(self, { kind: 'certificate', certificate: verified(output.certificate) })
        break
      case 'forward-statement':
        this.#toAll(self, output.statement as Input)
        break
      case 'wake':
        this.#wakeAt(node, output.atMs)
        break
      case 'arm-timer':
        if (output.timer.kind === 'view') gets({ kind: 'timer', timer: output.timer }, 8 * deltaMs)
        break
      case 'build-block': {
        const { view, commitments } = output
        gets({
          kind: 'block-built',
          height,
          view,
          block: this.makeBlock({ view, leader: self, commitments }),
        })
        break
      }
      case 'check-block':
        gets({ kind: 'block-checked', blockId: output.block.id, valid: true })
        break
      case 'fetch-block':
        if (!node.asked.has(output.blockId)) gets({ kind: 'block', block: this.blockOf(output.blockId) })
        node.asked.add(output.blockId)
        break
      case 'fetch-view':
        if (!node.isAsking) this.after(deltaMs / 2, () => this.#tellAll(node))
        node.isAsking = true
        break
      case 'away':
        this.trace(() => `${self} is away: ${output.reason}`)
        this.after(deltaMs / 4, () => this.#back(node))
        break
      case 'append-block': {
        const { view, blockId } = output.finalization
        this.trace(() => `${self} has ${nameOf(blockId)} final, ${view}`)
        this.finalId ??= blockId
        if (this.finalId !== blockId) this.break('agreement', 'two blocks are final')
      }
    }
  }

  #wakeAt(node: SynchronousNode, atMs: number): void {
    const wake = ++node.wakes
    const lateMs = node.isLate ? this.options.lateness * deltaMs : 0
    this.#byzantineNodes.onDeadline(node, atMs)
    this.after(atMs - this.nowMs + lateMs, () => {
      if (wake === node.wakes) this.give(node, { kind: 'woken' })
    })
  }

  /** Sends an own statement, and returns it to the core. */
  #says(node: SynchronousNode, input: Input, delayMs: number): void {
    this.after(delayMs, () => {
      this.#toAll(node.self, input)
      this.give(node, input)
    })
  }

  #commit(node: SynchronousNode): void {
    const commitment = aPoolCommitment({ validator: node.self, height })
    this.commitments.push(commitment)
    this.#says(node, { kind: 'pool-commitment', commitment }, this.options.random.below(20))
  }

  #pause(): void {
    const node = this.options.random.pick(this.nodes)
    if (node === undefined || this.nodes.some(({ isPaused }) => isPaused)) return
    this.trace(() => `${node.self} pauses`)
    node.isPaused = true
    this.after(this.options.random.next() * 6 * deltaMs, () => {
      node.isPaused = false
      this.trace(() => `${node.self} goes on`)
      this.give(node, { kind: 'away' })
      // Its sockets are read in whatever order, for up to D.
      for (const input of node.waiting.splice(0))
        this.after(this.#delayMs(node, input.kind), () => this.give(node, input))
      this.after(deltaMs / 4, () => this.#back(node))
    })
  }

  #back(node: SynchronousNode): void {
    this.#tellAll(node)
    this.give(node, { kind: 'back' })
  }

  /** Tells a validator all that the other honest ones hold. */
  #tellAll(node: SynchronousNode): void {
    node.isAsking = false
    for (const { core } of this.nodes) {
      if (core === node.core || core.context.height === 0 || !isSynchronous(core)) continue
      const certificates: (Certificate | undefined)[] = [core.finalization]
      for (const { synchronous, nullification } of core.views.values()) {
        certificates.push(
          nullification,
          ...[...synchronous.notarizations.values()].map((held) => held.certificate),
        )
        for (const { proposal } of synchronous.proposed.values())
          this.give(node, { kind: 'proposal', proposal: verified(proposal) })
      }
      for (const certificate of certificates)
        if (certificate !== undefined)
          this.give(node, { kind: 'certificate', certificate: verified(certificate) })
      for (const commitment of core.commitments.values())
        this.give(node, { kind: 'pool-commitment', commitment })
    }
  }

  #toAll(from: number, input: Input): void {
    const kind = input.kind === 'certificate' ? input.certificate.kind : input.kind
    for (const node of this.nodes)
      if (node.self !== from) this.after(this.#delayMs(node, kind), () => this.give(node, input))
  }

  #delayMs({ self }: SynchronousNode, kind: string): number {
    const { random } = this.options
    if (random.chance(0.05)) return random.next() * longestMs
    const key = `${kind}/${self}`
    const isQuick = this.#quick.get(key) ?? random.chance(this.#quickShare)
    this.#quick.set(key, isQuick)
    return isQuick ? random.below(10) : longestMs
  }

  // ---- promises ----
  /** Whether everything is timely. */
  get #isCalm(): boolean {
    const { pauses, slowness } = this.options
    return pauses === 0 && slowness === 0
  }

  #signed(node: SynchronousNode, vote: Vote): void {
    const { kind, view } = vote
    const blockId = vote.kind === 'nullify' ? '' : vote.blockId
    const { byzantineNodes } = this.options
    const key = `${kind}/${view}/${blockId}`
    const known = this.votes.get(key) ?? { vote, voters: new Set(byzantineNodes) }
    this.votes.set(key, known)
    known.voters.add(node.self)
    this.#byzantineNodes.onVote(known)
    if (kind !== 'nullify') this.#checkFinal()
    if (vote.kind === 'notarize') this.#checkAttached(vote.blockId)
    const leader = leaderOf(this.leaders, view)
    if (kind === 'nullify' && this.#isCalm && !byzantineNodes.includes(leader))
      this.break('progress', `${node.self} gives up view ${view} of honest ${leader}`)
  }

  /** A timely view of an honest leader ends with a finalize of every honest validator. */
  #checkLeft({ self, core }: SynchronousNode, left: number): void {
    const { own, nullification, notarization } = core.views.get(left) ?? {}
    if (!this.#isCalm || notarization === undefined || nullification !== undefined || own?.finalize) return
    if (
      core.finalization === undefined &&
      !this.options.byzantineNodes.includes(leaderOf(this.leaders, left))
    )
      this.break('progress', `${self} leaves view ${left} of an honest leader without finalize`)
  }

  /** Once an honest validator finalized a block, no other one is notarized later, nor strongly in the same view. */
  #checkFinal(): void {
    const all = [...this.votes.values()]
    for (const { vote } of all) {
      if (vote.kind !== 'finalize') continue
      for (const { vote: other, voters } of all) {
        if (other.kind !== 'notarize' || other.blockId === vote.blockId || other.view < vote.view) continue
        if (other.view === vote.view ? this.isStrong(voters) : this.isQuorum(voters))
          this.break(
            'agreement',
            `${nameOf(other.blockId)} notarized in view ${other.view} after finalize of ${nameOf(vote.blockId)} in ${vote.view}`,
          )
      }
    }
  }

  /** A notarized block attaches the commitment of every honest validator. */
  #checkAttached(blockId: BlockId): void {
    if (!this.#isCalm) return
    const attached = new Set(this.blockOf(blockId).commitments.map(({ validator }) => validator))
    for (const { self } of this.nodes)
      if (!attached.has(self)) this.break('content', `${nameOf(blockId)} leaves out ${self}`)
  }

  /** Notes a broken promise, and ends the run. */
  break(kind: string, text: string): void {
    if (kind !== (this.options.promise ?? kind)) return
    this.trace(() => `BROKEN ${kind}: ${text}`)
    this.broken ??= `${kind}: ${text}`
  }
}
