// The Byzantine validators of a timed height, which act as one, know every honest vote and every wait, and plan a run with
// random moments. They put together any certificate that can exist, with whichever signers they like, and may show its votes
// one by one before it or in its place. They propose two blocks in a view or an old one again. A frame is shown to a
// validator at once or at any moment, or kept for an ambush: right before a wait of that validator ends, or right after,
// while its timer is late. In most runs they have one of two aims.
//
// Fork: one validator, the victim, finalizes a block that the others leave. It gets one proposal, the bait, and the others a
// rival. Of the bait's notarizations only the victim hears, when it is too late for the rest.
//
// Delay: the view of an honest leader fails. The victim hears of an old notarization or a commitment right before it takes
// its lock or calls the roll, so the leader may hear of it only after it proposed.
import assert from 'node:assert/strict'
import { type Input, leaderOf } from '../../../src/core/consensus/index.ts'
import type { BlockId, Certificate, Proposal, Verified, Vote } from '../../../src/core/types/index.ts'
import { aPoolCommitment, nameOf, verified } from '../consensus.ts'
import type { Tally, SynchronousHeight, SynchronousNode } from './synchronous-height.ts'

export const deltaMs = 1_000
const height = 1
const none = new Uint8Array()
const certificateKinds = { notarize: 'notarization', finalize: 'finalization' } as const
const voteKinds = { notarization: 'notarize', nullification: 'nullify', finalization: 'finalize' } as const

/** How often each kind of frame is shown at once, and at any moment of the next 5D; otherwise it is kept. */
const manners = {
  proposal: [0.6, 0.3],
  commitment: [0.5, 0.15],
  leaves: [0.2, 0.1],
  notarize: [0.3, 0.3],
  strong: [0.1, 0.2],
  nullify: [0.5, 0.2],
  finalize: [0, 0.5],
} as const

/** Makes a frame at the moment when it is shown. */
type Make = () => Input | undefined
/** `isWhole`: with the signers of a strong certificate. */
type Wanted = Tally & { readonly isWhole: boolean }

export class SynchronousPlotters {
  readonly #world: SynchronousHeight
  readonly #random
  readonly #byzantineNodes: readonly number[]
  readonly #aim: 'fork' | 'delay' | 'none'
  readonly #victim
  /** The validators to which the bait is proposed. */
  readonly #baited: ReadonlySet<unknown>
  readonly #baits = new Set()
  /** How much later the victim hears that the bait is notarized; undefined: in an ambush. */
  readonly #baitedMs: number | undefined
  /** The same for a victim that has not begun the height. */
  readonly #baitedEarlyMs: number
  /** Whether ambushes are laid only for the end of the 2D after the first notarization of a view. */
  readonly #isPicky: boolean
  /** Whether ambushes come before the end of a wait, or after it. */
  readonly #isEarly: boolean
  /** Whether Byzantine validators give up no view that they lead. */
  readonly #isPatient: boolean
  readonly #manners = new Map()
  readonly #seen = new Set()
  /** Frames kept for an ambush, by validator. */
  readonly #kept = new Map<SynchronousNode, Make[]>()

  constructor(world: SynchronousHeight) {
    this.#world = world
    const { random, byzantineNodes } = world.options
    this.#random = random
    this.#byzantineNodes = byzantineNodes
    this.#isEarly = world.options.lateness === 0 || random.chance(0.5)
    const weak = world.nodes.filter(({ isLate }) => isLate)
    this.#victim = random.pick(weak.length > 0 && random.chance(0.7) ? weak : world.nodes) ?? assert.fail()
    this.#aim = random.pick(['fork', 'fork', 'delay', 'delay', 'none'] as const) ?? 'none'
    this.#isPatient = random.chance(this.#aim === 'fork' ? 0.8 : 0.3)
    this.#isPicky = this.#aim !== 'delay' && random.chance(0.5)
    this.#baitedMs = random.pick([undefined, undefined, 10, random.next() * 5 * deltaMs])
    this.#baitedEarlyMs = Math.sqrt(random.next()) * 5 * deltaMs
    this.#baited = this.#split()
    for (const validator of byzantineNodes) this.#showCommitment(validator)
  }

  /** Call when an honest validator enters a view. */
  onView(node: SynchronousNode, view: number): void {
    const { leaders } = this.#world
    for (const led of [view, view + 1]) {
      const leader = leaderOf(leaders, led)
      if (
        this.#isPatient ||
        !this.#byzantineNodes.includes(leader) ||
        !this.#isNew(`leaves/${led}/${node.self}`)
      )
        continue
      const vote = verified<Vote>({ kind: 'nullify', height, view: led, validator: leader, signature: none })
      this.#show(node, 'leaves', () => ({ kind: 'vote', vote }))
    }
    const leader = leaderOf(leaders, view)
    if (this.#byzantineNodes.includes(leader) && this.#isNew(`proposal/${view}`))
      this.#proposeTwice(view, leader)
  }

  /** Call when an honest validator signed a vote. */
  onVote({ vote, voters }: Tally): void {
    const world = this.#world
    this.#reveal({ vote, voters, isWhole: false }, world.isQuorum(voters))
    this.#reveal({ vote, voters, isWhole: true }, vote.kind === 'notarize' && world.isStrong(voters))
  }

  /** Call when the end of a validator's next wait is known. */
  onDeadline(node: SynchronousNode, atMs: number): void {
    const random = this.#random
    const firstMs = node.core.views.get(node.core.view)?.synchronous?.firstMs ?? Number.NaN
    if (this.#isPicky ? atMs !== firstMs + 2 * deltaMs : random.chance(0.5)) return
    const lateMs = this.#world.options.lateness * deltaMs
    const asideMs = this.#isEarly ? -1 - random.below(50) : Math.sqrt(random.next()) * lateMs
    this.#world.after(atMs - this.#world.nowMs + asideMs, () => {
      const kept = this.#kept.get(node) ?? []
      this.#kept.set(node, [])
      const share = random.pick([0.3, 1]) ?? 1
      for (const make of kept)
        if (random.chance(share)) this.#give(node, make)
        else this.#keep(node, make)
    })
  }

  /** Shows a Byzantine validator's commitments to all, or to the victim alone. */
  #showCommitment(validator: number): void {
    const random = this.#random
    const isForVictim = this.#aim === 'delay' && random.chance(0.6)
    for (const node of this.#world.nodes)
      for (const content of random.chance(0.2) ? [1, 2] : [1]) {
        const commitment = aPoolCommitment({ validator, height, content })
        const make: Make = () => ({ kind: 'pool-commitment', commitment })
        if (!isForVictim) this.#show(node, 'commitment', make)
        else if (node === this.#victim) this.#keep(node, make)
      }
  }

  /** The victim gets the bait, and so many others that it can become strong, if the rest can still notarize another
   *  block. In some runs chance decides. */
  #split(): ReadonlySet<unknown> {
    const random = this.#random
    const { nodes, options } = this.#world
    const baited = new Set([this.#victim])
    // One that begins the height late does not vote in the first view.
    const isAway = options.slowness > 0 && this.#victim.isLate
    const voters = (isBaited: boolean) => [
      ...this.#byzantineNodes,
      ...nodes
        .filter((node) => baited.has(node) === isBaited && !(isAway && node === this.#victim))
        .map(({ self }) => self),
    ]
    const isByChance = random.chance(0.3)
    for (const node of random.shuffled(nodes)) {
      if (isByChance ? random.chance(0.5) : this.#world.isStrong(voters(true)) || baited.has(node)) continue
      baited.add(node)
      if (!isByChance && !this.#world.isQuorum(voters(false))) baited.delete(node)
    }
    return baited
  }

  /** Plans to whom and when a new certificate is shown. */
  #reveal({ vote, voters, isWhole }: Wanted, isPossible: boolean): void {
    const { kind, view } = vote
    const blockId = blockIdIn(vote)
    // A finalization would end the height.
    if (kind === 'finalize' && this.#random.chance(0.95)) return
    if (!isPossible || !this.#isNew(`${kind}/${view}/${blockId}/${isWhole}`)) return
    for (const node of this.#world.nodes) {
      const make: Make = () => ({
        kind: 'certificate',
        certificate: this.#certificate({ vote, voters, isWhole }),
      })
      if (kind !== 'notarize' || this.#aim === 'none') this.#show(node, isWhole ? 'strong' : kind, make)
      else if (this.#aim === 'delay') this.#hold(node, view, make)
      else if (this.#baits.has(blockId)) this.#bait(node, make)
      else if (!this.#baited.has(node))
        this.#world.after(this.#random.below(20), () => this.#give(node, make))
    }
  }

  /** Keeps a notarization of a Byzantine validator's view for the victim. They do not vote for blocks of honest leaders. */
  #hold(node: SynchronousNode, view: number, make: Make): void {
    if (node === this.#victim && this.#byzantineNodes.includes(leaderOf(this.#world.leaders, view)))
      this.#keep(node, make)
  }

  /** Shows a notarization of the bait to the victim alone. */
  #bait(node: SynchronousNode, make: Make): void {
    if (node !== this.#victim) return
    const hasBegun = node.core.context.height > 0
    const delayMs = hasBegun ? this.#baitedMs : this.#baitedEarlyMs
    if (delayMs === undefined) this.#keep(node, make)
    else this.#world.after(delayMs, () => this.#give(node, make))
  }

  #isNew(key: string): boolean {
    if (this.#seen.has(key)) return false
    this.#seen.add(key)
    return true
  }

  #give(node: SynchronousNode, make: Make): void {
    const input = make()
    if (input === undefined) return
    const votes = input.kind === 'certificate' && this.#random.chance(0.5) ? votesOf(input.certificate) : []
    for (const each of votes.length > 0 && this.#random.chance(0.3) ? votes : [...votes, input]) {
      this.#world.trace(() => `Byzantine validators show ${node.self} ${nameOfInput(each)}`)
      this.#world.give(node, each)
    }
  }

  #keep(node: SynchronousNode, make: Make): void {
    const kept = this.#kept.get(node) ?? []
    this.#kept.set(node, kept)
    kept.push(make)
  }

  #show(node: SynchronousNode, kind: keyof typeof manners, make: Make): void {
    const random = this.#random
    const key = `${kind}/${node.self}`
    const [quick, planned] = manners[kind]
    const draw = random.next()
    const drawn = draw < quick ? 'quick' : draw < quick + planned ? 'planned' : 'kept'
    const manner = random.chance(0.2) ? drawn : (this.#manners.get(key) ?? drawn)
    this.#manners.set(key, manner)
    const plannedMs = random.next() * (random.chance(0.5) ? 1 : 5) * deltaMs
    if (manner === 'kept') this.#keep(node, make)
    else this.#world.after(manner === 'quick' ? random.below(20) : plannedMs, () => this.#give(node, make))
  }

  /** Proposes the bait and a rival. */
  #proposeTwice(view: number, leader: number): void {
    const { nodes, commitments } = this.#world
    const random = this.#random
    // Without a commitment of everyone honest, hardly anybody would vote for a fresh block.
    if (commitments.length < nodes.length && random.chance(0.95)) {
      this.#world.after(deltaMs / 10, () => this.#proposeTwice(view, leader))
      return
    }
    const versions: (Verified<Proposal> | undefined)[] = []
    // The rival may come as late as it can, before others have passed the bait on.
    const rivalMs = random.chance(0.5) ? 0 : random.next() * deltaMs
    const isSecond = this.#notarizedBelow(view).length > 0
    for (const node of nodes) {
      const wanted = (isSecond ? node === this.#victim : this.#baited.has(node)) ? 0 : 1
      for (const version of random.chance(0.2) ? [wanted, 1 - wanted] : [wanted])
        this.#world.after(version * rivalMs, () => {
          const make: Make = () => {
            versions[version] ??= this.#propose({ view, leader, isBait: version === 0 })
            const proposal = versions[version]
            return proposal && { kind: 'proposal', proposal }
          }
          if (this.#aim === 'fork' && version === wanted) this.#give(node, make)
          else this.#show(node, 'proposal', make)
        })
    }
  }

  /** A block again that was notarized, if there is one, else mostly a fresh one. */
  #propose({
    view,
    leader,
    isBait,
  }: {
    view: number
    leader: number
    isBait: boolean
  }): Verified<Proposal> | undefined {
    const random = this.#random
    const world = this.#world
    const notarized = this.#notarizedBelow(view)
    const wanted = notarized.filter(({ blockId }) => this.#baits.has(blockId) === isBait)
    const again = random.pick(wanted.length > 0 && random.chance(0.8) ? wanted : notarized)
    const base = { height, view, leader, signature: none, justification: [] }
    if (again !== undefined && random.chance(0.85))
      return verified({ ...base, blockId: again.blockId, block: world.blockOf(again.blockId) })
    const own = this.#byzantineNodes.map((validator) => aPoolCommitment({ validator, height, content: 1 }))
    const all = [...world.commitments, ...own]
    const some = random.chance(0.7) ? all : random.shuffled(all).slice(0, 1 + random.below(all.length))
    const attached = [some, all].find((each) => world.isQuorum(each.map(({ validator }) => validator)))
    if (attached === undefined) return undefined
    const block = world.makeBlock({ view, leader, commitments: attached })
    if (isBait) this.#baits.add(block.id)
    return verified({ ...base, blockId: block.id, block })
  }

  #notarizedBelow(view: number) {
    return [...this.#world.votes.values()].flatMap(({ vote, voters }) =>
      vote.kind === 'notarize' && vote.view < view && this.#world.isQuorum(voters) ? [vote] : [],
    )
  }

  /** With just enough signers, no matter which. */
  #certificate({ vote, voters, isWhole }: Wanted): Verified<Certificate> {
    const world = this.#world
    const signers = new Set<number>()
    for (const each of this.#random.shuffled([...voters]))
      if (!(isWhole ? world.isStrong(signers) : world.isQuorum(signers))) signers.add(each)
    const signatures = [...signers].sort((a, b) => a - b).map((validator) => ({ validator, signature: none }))
    const base = { height, view: vote.view, signatures }
    return verified<Certificate>(
      vote.kind === 'nullify'
        ? { ...base, kind: 'nullification' }
        : { ...base, kind: certificateKinds[vote.kind], blockId: vote.blockId },
    )
  }
}

function votesOf({ kind, signatures, ...subject }: Certificate): Input[] {
  const body = { ...subject, kind: voteKinds[kind] }
  return signatures.map((signed) => ({ kind: 'vote', vote: verified({ ...body, ...signed } as Vote) }))
}

function blockIdIn(statement: Vote | Certificate | Proposal): BlockId | '' {
  return 'blockId' in statement ? statement.blockId : ''
}

function nameOfInput(input: Input): string {
  const subject = (statement: Vote | Certificate | Proposal) => {
    const blockId = blockIdIn(statement)
    return `${statement.view} ${blockId && nameOf(blockId)}`
  }
  switch (input.kind) {
    case 'pool-commitment':
      return `${input.kind} ${input.commitment.validator}`
    case 'vote':
      return `${input.vote.kind} ${subject(input.vote)} of ${input.vote.validator}`
    case 'proposal':
      return `${input.kind} ${subject(input.proposal)}`
    case 'certificate': {
      const { kind, signatures } = input.certificate
      return `${kind} ${subject(input.certificate)} ${signatures.map(({ validator }) => validator).join('+')}`
    }
    default:
      return input.kind
  }
}
