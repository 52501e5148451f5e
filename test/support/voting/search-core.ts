// One honest validator of the exhaustive search: its core, its signatures and its possible next events. Two states are
// the same if no later event can distinguish them. `keyOf` explains the omitted parts.
import assert from 'node:assert/strict'
import {
  type CoreState,
  createState,
  type Input,
  type RestoredHeight,
  type Timer,
  type ViewState,
  type Voters,
} from '../../../src/core/consensus/index.ts'
import type { BlockId, Certificate, ValidatorIndex, View } from '../../../src/core/types/index.ts'
import { aPoolCommitment, aProposal, aVote, nameOf, verified } from '../consensus.ts'
import type { Universe } from './search-universe.ts'
import type { CoreStep } from './voting-node.ts'

export interface CoreNode {
  readonly core: CoreState
  /** Signed votes and proposals, as bits of the universe. */
  readonly votes: number
  readonly proposals: number
  readonly timers: readonly Timer[]
  /** View for which a block is being made. */
  readonly building: View | undefined
  readonly finalBlock: BlockId | undefined
}

interface Draft {
  core: CoreState
  votes: number
  proposals: number
  timers: Timer[]
  building: View | undefined
  finalBlock: BlockId | undefined
}

/** All validators have committed and the grace is over, because the search is about voting. */
export function startNode(voters: Voters, universe: Universe, coreStep: CoreStep): CoreNode {
  const draft: Draft = {
    core: createState(voters),
    votes: 0,
    proposals: 0,
    timers: [],
    building: undefined,
    finalBlock: undefined,
  }
  const order = { leaders: universe.leaders, demoted: new Set<ValidatorIndex>() }
  const context = { height: 1, ...order, voters, nextVoters: voters }
  give(draft, { kind: 'start-height', context }, universe, coreStep)
  commit(draft, universe, coreStep)
  return draft
}

function commit(draft: Draft, universe: Universe, coreStep: CoreStep): void {
  give(draft, { kind: 'timer', timer: { kind: 'grace', height: 1 } }, universe, coreStep)
  for (const validator of universe.leaders) {
    const commitment = aPoolCommitment({ validator })
    give(draft, { kind: 'pool-commitment', commitment }, universe, coreStep)
  }
}

/** State after an input and the driver's immediate answers: own votes return, blocks are checked and fetched. This
 *  loses no schedule, because until such an answer the core treats a vote, proposal or notarization as if it had come
 *  later. A leader's block is different: another block may be notarized while it is made. So that answer is a move of
 *  its own. */
export function stepNode(
  node: CoreNode,
  inputs: readonly Input[],
  universe: Universe,
  coreStep: CoreStep,
): CoreNode {
  const draft: Draft = { ...node, core: cloneCore(node.core), timers: [...node.timers] }
  for (const input of inputs) {
    if (input.kind === 'timer') draft.timers = draft.timers.filter(({ kind }) => kind !== input.timer.kind)
    if (input.kind === 'block-built' || input.kind === 'block-unbuildable') draft.building = undefined
    give(draft, input, universe, coreStep)
  }
  if (universe.isReduced) forgetTallies(draft)
  return draft
}

/** Removes data that `keyOf` ignores, so that the state with which the search continues has no more than the others. */
function forgetTallies({ core }: Draft): void {
  for (const { notarizes, nullifies, finalizes } of core.views.values())
    for (const tally of [notarizes, nullifies, finalizes]) tally.clear()
}

export function isDecided({ own }: ViewState): boolean {
  return own.nullify === true || own.finalize !== undefined
}

/** State after a crash and a restart, which keep only signatures and the data saved for them. */
export function restartNode(node: CoreNode, universe: Universe, coreStep: CoreStep): CoreNode {
  const { context } = node.core
  const { voters } = context
  const draft: Draft = { ...node, core: createState(voters), timers: [], building: undefined }
  const restored = {
    ...savedOf(node, universe),
    commitments: [aPoolCommitment({ validator: voters.self ?? 0 })],
  }
  give(draft, { kind: 'start-height', context, restored }, universe, coreStep)
  commit(draft, universe, coreStep)
  if (universe.isReduced) forgetTallies(draft)
  return draft
}

export function savedOf(node: CoreNode, universe: Universe): Omit<RestoredHeight, 'commitments'> {
  const { core } = node
  const validator = core.context.voters.self ?? 0
  const certificates: Certificate[] = [...core.views.values()].flatMap(({ notarization, nullification }) =>
    [notarization, nullification].filter((certificate) => certificate !== undefined),
  )
  const proposals = universe.proposals.filter((_, at) => (node.proposals & (1 << at)) !== 0)
  const votes = universe.votes.filter((_, at) => (node.votes & (1 << at)) !== 0)
  const signed = new Set([
    ...proposals.map(({ block }) => block.id),
    ...votes.map((vote) => (vote.kind === 'notarize' ? vote.block?.id : undefined)),
  ])
  return {
    certificates: certificates.map((certificate) => verified(certificate)),
    blocks: universe.blocks.filter(({ id }) => signed.has(id)),
    votes: votes.map(({ kind, view, block }) =>
      aVote({ kind, view, validator, ...(block === undefined ? {} : { block: nameOf(block.id) }) }),
    ),
    proposals: proposals.map(({ view, block }) => aProposal({ view, block, leader: validator })),
  }
}

function give(draft: Draft, input: Input, universe: Universe, coreStep: CoreStep): void {
  for (const output of coreStep(draft.core, input)) {
    switch (output.kind) {
      case 'sign-vote': {
        const { body } = output
        if (body.view >= universe.viewsMax) break
        addVote(
          draft,
          universe.voteBit(body.kind, body.view, body.kind === 'nullify' ? undefined : body.blockId),
        )
        const validator = draft.core.context.voters.self ?? 0
        const vote = verified({ ...body, validator, signature: new Uint8Array() })
        give(draft, { kind: 'vote', vote }, universe, coreStep)
        break
      }
      case 'sign-proposal': {
        const { view, blockId } = output.proposal
        if (view >= universe.viewsMax) break
        const bit = universe.proposalBit(view, blockId)
        assert.equal(draft.proposals & universe.proposalsOfView(view), 0, `two proposals in view ${view}`)
        draft.proposals |= 1 << bit
        break
      }
      case 'arm-timer': {
        const { timer } = output
        if ('view' in timer && timer.view < universe.viewsMax) draft.timers.push(timer)
        break
      }
      case 'build-block':
        if (output.view < universe.viewsMax) draft.building = output.view
        break
      case 'check-block':
        give(draft, { kind: 'block-checked', blockId: output.block.id, valid: true }, universe, coreStep)
        break
      case 'fetch-block': {
        const block = universe.blocks.find(({ id }) => id === output.blockId)
        if (block !== undefined) give(draft, { kind: 'block', block }, universe, coreStep)
        break
      }
      case 'append-block':
        draft.finalBlock = output.finalization.blockId
        break
      default:
    }
  }
  // Timers and blocks of past views have no effect.
  draft.timers = draft.timers.filter((timer) => 'view' in timer && timer.view === draft.core.view)
  if (draft.building !== draft.core.view) draft.building = undefined

  function addVote(to: Draft, bit: number): void {
    const { kind, view } = universe.votes[bit] ?? {}
    const contradicting = universe.votes.reduce((mask, other, at) => {
      const isOther = other.view === view && at !== bit
      const isSame = other.kind === kind
      const isBoth = other.kind !== 'notarize' && kind !== 'notarize'
      return isOther && (isSame || isBoth) ? mask | (1 << at) : mask
    }, 0)
    assert.equal(to.votes & contradicting, 0, `contradicting votes in view ${view}`)
    assert.equal(to.votes & (1 << bit), 0, `one vote twice in view ${view}`)
    to.votes |= 1 << bit
  }
}

/** Everything that distinguishes two states. Omitted: all after a finalization, which ends the height; signatures; the
 *  validators heard of, because all have committed; timers with nothing left to end. A reduced search also omits data
 *  without effect there: blocks, which are fetched at once, and proposals of views that are over or voted on. */
export function keyOf(node: CoreNode, { isReduced }: Universe): string {
  const signed = `${node.votes}/${node.proposals}`
  if (node.finalBlock !== undefined) return `${signed}/final ${node.finalBlock}`
  const { core } = node
  const views = [...core.views].sort(([a], [b]) => a - b)
  const parts = views.map(([number, view]) => {
    const { own, notarization, nullification } = view
    const isOver = number < core.view || own.notarize !== undefined
    const proposal = isReduced && isOver ? '' : view.proposal?.blockId
    const tallies = isReduced
      ? ''
      : [view.notarizes, view.finalizes]
          .map((tally) => [...tally.values()].map((vote) => `${vote.validator}${vote.blockId}`).sort())
          .concat([[...view.nullifies.keys()].sort().map(String)])
          .join(':')
    const isTimedOut = view.timedOut && !isDecided(view) && number >= core.view
    const flags = `${nullification === undefined ? '' : 'U'}${isTimedOut ? 'T' : ''}`
    return `${number}${flags},${proposal ?? ''},${notarization?.blockId ?? ''},${tallies}`
  })
  const current = core.views.get(core.view)
  const timers = node.timers
    .map(({ kind }) => kind)
    .filter((kind) => kind !== 'view' || current === undefined || !isDecided(current))
    .sort()
  const blocks = isReduced ? '' : [...core.blocks.keys()].sort()
  return `${signed}/${core.view}/${node.building ?? ''}/${timers}/${parts.join(';')}/${blocks}`
}

/** `structuredClone` for the parts that a step changes, and much faster. */
export function cloneCore(core: CoreState): CoreState {
  const views = [...core.views].map(([number, view]) => {
    const { own, notarizes, nullifies, finalizes, notarized } = view
    const copy = {
      ...view,
      own: { ...own },
      notarizes: new Map(notarizes),
      nullifies: new Map(nullifies),
      finalizes: new Map(finalizes),
      notarized: new Set(notarized),
    }
    return [number, copy] as const
  })
  return {
    ...core,
    views: new Map(views),
    commitments: new Map(core.commitments),
    blocks: new Map([...core.blocks].map(([id, known]) => [id, { ...known }])),
    heardFrom: new Set(core.heardFrom),
    votersSeen: new Set(core.votersSeen),
    next: new Map(core.next),
  }
}
