// Consensus state for the current height, plus buffered inputs for the next. Plain data, so that tests (the exhaustive
// search and the simulator) can copy, compare and print it.
import type {
  Block,
  BlockId,
  BlockVote,
  Finalization,
  Height,
  Notarization,
  Nullification,
  NullifyVote,
  PoolCommitment,
  Proposal,
  ValidatorIndex,
  Verified,
  View,
} from '../types/index.ts'
import type { HeightContext, Input, Voters } from './input.ts'
import type { Output } from './output.ts'
import { createSynchrony, type Synchrony, type SynchronousView } from './synchronous/state.ts'

/** Votes and proposals more than this many views ahead of the current one are dropped. Certificates need no such
 *  bound. */
export const viewsAhead = 8
/** Votes more than this many views behind the current one are dropped. Certificates are kept. */
export const viewsBehind = 64
/** Maximum next-height inputs buffered per validator: a commitment, a proposal, and three votes in each of two
 *  views. */
export const nextHeightInputsPerValidator = 8
/** Key of `CoreState.next` for certificates, which have no single sender. */
export const certificateSender: ValidatorIndex = -1

/** What this validator has signed in a view. Restored from disk after a restart, to prevent double-signing. */
export interface OwnVotes {
  notarize?: BlockId
  nullify?: true
  finalize?: BlockId
  proposed?: BlockId
}

export interface ViewState {
  /** The first proposal from the view's leader. A second one is evidence of equivocation. */
  proposal?: Verified<Proposal>
  readonly notarizes: Map<ValidatorIndex, Verified<BlockVote>>
  readonly nullifies: Map<ValidatorIndex, Verified<NullifyVote>>
  readonly finalizes: Map<ValidatorIndex, Verified<BlockVote>>
  notarization?: Notarization
  /** Blocks that have a notarization in this view. Only the synchronous model allows several. */
  readonly notarized: Set<BlockId>
  nullification?: Nullification
  readonly own: OwnVotes
  /** The view timer expired while this was the current view. */
  timedOut: boolean
  /** Only in the synchronous model. */
  readonly synchronous?: SynchronousView
}

export type BlockVerdict = 'unchecked' | 'checking' | 'valid' | 'invalid'
export interface KnownBlock {
  readonly block: Block
  verdict: BlockVerdict
}

export interface CoreState {
  context: HeightContext
  view: View
  /** V9: whether each timer of the current view has been started. */
  viewTimerArmed: boolean
  finalizeTimerArmed: boolean
  /** The block that this validator is building as leader of the current view; absent if none was requested. */
  ownBlock?: 'building' | 'unbuildable' | Block
  /** The grace period for commitments beyond a quorum has expired (P1). */
  graceOver: boolean
  graceArmed: boolean
  readonly views: Map<View, ViewState>
  readonly commitments: Map<ValidatorIndex, Verified<PoolCommitment>>
  readonly blocks: Map<BlockId, KnownBlock>
  /** Validators that sent anything for this height (K3). `votersSeen` has those that sent a vote (V9). */
  readonly heardFrom: Set<ValidatorIndex>
  readonly votersSeen: Set<ValidatorIndex>
  hasWork: boolean
  emptyBlockDue: boolean
  /** Height of the last pool commitment that this validator was asked to sign (`make-commitment`). */
  commitmentAskedFor: Height
  /** Only pending batches triggered that request, so it yields no commitment if the pool has since emptied (K3). */
  commitmentIsTentative: boolean
  finalization?: Finalization
  /** Buffered inputs for the next height, by validator. */
  readonly next: Map<ValidatorIndex, Input[]>
  /** Only in the synchronous model. */
  readonly synchrony?: Synchrony
}

/** State in the synchronous fault model, which assumes a bound D on network delay. */
export interface SynchronousCore extends CoreState {
  readonly views: Map<View, SynchronousViewState>
  readonly synchrony: Synchrony
}
export interface SynchronousViewState extends ViewState {
  readonly synchronous: SynchronousView
}

export function isSynchronous(state: CoreState): state is SynchronousCore {
  return state.synchrony !== undefined
}

/** Creates the initial state, before any height has started.
 *  @param voters the validators of the first height.
 *  @param deltaMs the delay bound D; synchronous model only. */
export function createState(voters: Voters, deltaMs?: number): CoreState {
  return {
    ...(deltaMs === undefined ? {} : { synchrony: createSynchrony(deltaMs) }),
    context: { height: 0, leaders: [], demoted: new Set(), voters, nextVoters: voters },
    view: 0,
    viewTimerArmed: false,
    finalizeTimerArmed: false,
    graceOver: false,
    graceArmed: false,
    views: new Map(),
    commitments: new Map(),
    blocks: new Map(),
    heardFrom: new Set(),
    votersSeen: new Set(),
    hasWork: false,
    emptyBlockDue: false,
    commitmentAskedFor: 0,
    commitmentIsTentative: false,
    next: new Map(),
  }
}

/** Resets the state for a new height. Inputs buffered for that height are kept. */
export function beginHeight(state: CoreState, context: HeightContext, outputs: Output[]): void {
  // A restarted height requests its commitment again, unless a signed one is restored from disk.
  if (state.context.height === context.height) state.commitmentAskedFor = context.height - 1
  state.context = context
  beginView(state, 0)
  state.graceOver = false
  state.graceArmed = false
  state.emptyBlockDue = context.isBlockDue === true
  state.commitmentIsTentative = false
  delete state.finalization
  for (const part of [state.views, state.commitments, state.blocks, state.heardFrom, state.votersSeen])
    part.clear()
  outputs.push({ kind: 'arm-timer', timer: { kind: 'empty-block', height: context.height }, growth: 0 })
}

/** Resets the per-view state. */
export function beginView(state: CoreState, view: View): void {
  state.view = view
  state.viewTimerArmed = false
  state.finalizeTimerArmed = false
  delete state.ownBlock
  if (state.synchrony !== undefined) state.synchrony.enteredMs = state.synchrony.nowMs
}

/** Returns the state of a view, creating it on first use. */
export function viewOf(state: SynchronousCore, view: View): SynchronousViewState
export function viewOf(state: CoreState, view: View): ViewState
export function viewOf(state: CoreState, view: View): ViewState {
  const known = state.views.get(view)
  if (known !== undefined) return known
  const fresh: ViewState = {
    notarizes: new Map(),
    nullifies: new Map(),
    finalizes: new Map(),
    notarized: new Set(),
    own: {},
    timedOut: false,
    ...(state.synchrony === undefined
      ? {}
      : { synchronous: { notarizations: new Map(), proposed: new Map() } }),
  }
  state.views.set(view, fresh)
  return fresh
}

/** All notarizations of a view. Only the synchronous model allows several. */
export function notarizationsOf({ notarization, synchronous }: ViewState): Notarization[] {
  if (synchronous !== undefined)
    return [...synchronous.notarizations.values()].map(({ certificate }) => certificate)
  return notarization === undefined ? [] : [notarization]
}

/** The proposals of a view that peers need. In the synchronous model this includes a conflicting second one. */
export function proposalsOf({ proposal, synchronous }: ViewState): Proposal[] {
  if (synchronous !== undefined) return [...synchronous.proposed.values()].map((held) => held.proposal)
  return proposal === undefined ? [] : [proposal]
}

/** Whether further notarize votes in this view add nothing. That takes a notarization, and in the synchronous model a
 *  strong one: signed by so much power that any two such groups share an honest validator. */
export function isNotarizedWhole({ notarization, synchronous }: ViewState): boolean {
  if (synchronous === undefined) return notarization !== undefined
  return [...synchronous.notarizations.values()].some(({ strongMs }) => strongMs !== undefined)
}
