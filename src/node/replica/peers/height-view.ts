// Presents the current height's consensus state to peers in two forms: a summary, and the frames that are missing from
// a requester's summary (protocol §4, `status` and `view`). Does not modify the core's state.
import {
  encodeFrame,
  type Frame,
  type Holding,
  heightOf,
  maxHoldingViews,
  type ViewHolding,
} from '../../../core/codec/index.ts'
import {
  type CoreState,
  isNotarizedWhole,
  leaderOf,
  notarizationsOf,
  proposalsOf,
  type ViewState,
  viewsAhead,
} from '../../../core/consensus/index.ts'
import type { HeightWindow } from '../../network/ports.ts'
import type { Finalization, Height, ValidatorIndex, View, Vote } from '../../../core/types/index.ts'
import { isUnsigned } from '../blocks/unsigned.ts'

/** Maximum reply size, below the network's frame limit. The rest can be requested separately. */
const replyMaxBytes = 3 * 1024 * 1024

/** Summary of the latest views, which lets a peer find the frames that this node lacks. */
export function holdingOf(core: CoreState): Holding {
  const views = [...core.views.entries()]
    .sort(([a], [b]) => b - a)
    .slice(0, maxHoldingViews)
    .map(([view, state]) => viewHolding(view, state))
    .reverse()
  const commitments = ascending(core.commitments.keys())
  return { height: core.context.height, view: core.view, commitments, views }
}

/** Whether a peer's summary of this height shows a frame that this node lacks. */
export function showsMore(core: CoreState, { commitments, views }: Holding): boolean {
  const hasMore = (theirs: ViewHolding) => {
    const own = core.views.get(theirs.view)
    const isNotarized = own?.notarization !== undefined
    const isNullified = own?.nullification !== undefined
    return (
      (theirs.hasProposal && own?.proposal === undefined && theirs.view >= core.view) ||
      (!isNotarized &&
        (theirs.hasNotarization || theirs.notarizes.some((voter) => !own?.notarizes.has(voter)))) ||
      (!isNullified &&
        (theirs.hasNullification || theirs.nullifies.some((voter) => !own?.nullifies.has(voter)))) ||
      theirs.finalizes.some((voter) => !own?.finalizes.has(voter))
    )
  }
  return commitments.some((validator) => !core.commitments.has(validator)) || views.some(hasMore)
}

/** The frames of this height that the requester lacks, as many as fit in one reply, most useful first: those that end
 *  the height, those of the last two views (a certificate leads to the next view, and a proposal carries its
 *  justification), and the commitments that a leader builds on. Older views come last, newest first: when a height
 *  takes many views, the requester's summary omits the older ones, so their certificates always appear to be missing
 *  and would otherwise crowd out everything else. */
export function framesLacking(core: CoreState, asker: Holding): Uint8Array[] {
  if (asker.height !== core.context.height) return []
  const known = new Map(asker.views.map((view) => [view.view, view]))
  const views = [...core.views].sort(([a], [b]) => b - a)
  const latest = views.filter(([view]) => isLatest(core, view))
  const older = views.filter(([view]) => !isLatest(core, view))
  const frames: Frame[] = []
  const addViews = (some: readonly (readonly [View, ViewState])[], ...lackingOf: Lacking[]) => {
    for (const lacking of lackingOf) {
      for (const [view, state] of some) frames.push(...lacking({ core, view, state, known: known.get(view) }))
    }
  }
  if (core.finalization !== undefined) frames.push({ kind: 'certificate', certificate: core.finalization })
  addViews(latest, certificatesLacking, votesLacking, proposalLacking)
  for (const [validator, commitment] of core.commitments) {
    if (!asker.commitments.includes(validator)) frames.push({ kind: 'pool-commitment', commitment })
  }
  for (const view of older) addViews([view], certificatesLacking, votesLacking)
  return fitting(frames)
}

/** Synchronous model: this height's frames for a requester at a lower height, plus the previous height's finalization.
 *  A validator that is back online must know them before it votes (protocol A1). Blocks come through block sync. */
export function framesOfLater(core: CoreState, last: Finalization | undefined): Uint8Array[] {
  const frames: Frame[] = last === undefined ? [] : [{ kind: 'certificate', certificate: last }]
  for (const view of core.views.values()) {
    const { nullification } = view
    if (nullification !== undefined) frames.push({ kind: 'certificate', certificate: nullification })
    for (const certificate of notarizationsOf(view)) frames.push({ kind: 'certificate', certificate })
    for (const proposal of proposalsOf(view)) frames.push({ kind: 'proposal', proposal })
  }
  for (const commitment of core.commitments.values()) frames.push({ kind: 'pool-commitment', commitment })
  return fitting(frames)
}

/** The requester's own signed frames for this height and the next. Sent only if its summary is empty, which means that
 *  it may have lost them (protocol D6). Other requesters get certificates instead of votes. */
export function framesSignedBy(
  core: CoreState,
  validator: ValidatorIndex | undefined,
  asker: Holding,
): Uint8Array[] {
  if (validator === undefined || asker.commitments.length + asker.views.length > 0) return []
  const attached = [...core.blocks.values()].flatMap(({ block }) => block.commitments)
  const frames: Frame[] = [...core.commitments.values(), ...attached]
    .filter((commitment) => commitment.validator === validator)
    .map((commitment) => ({ kind: 'pool-commitment', commitment }))
  for (const { notarizes, nullifies, finalizes, proposal } of core.views.values()) {
    for (const votes of [notarizes, nullifies, finalizes]) {
      const vote = votes.get(validator)
      if (vote !== undefined) frames.push({ kind: 'vote', vote })
    }
    if (proposal?.leader === validator) frames.push({ kind: 'proposal', proposal })
  }
  for (const input of core.next.get(validator) ?? [])
    if (input.kind === 'pool-commitment' || input.kind === 'vote' || input.kind === 'proposal')
      frames.push(input)
  const isTaken = (height: Height) => height >= asker.height && height <= asker.height + 1
  return fitting(frames.filter((frame) => isTaken(heightOf(frame) ?? 0)))
}

/** This validator's signed frames for the height. They are pushed until the height is final, because gossip never
 *  retransmits. */
export function ownFrames(core: CoreState): Uint8Array[] {
  const { self } = core.context.voters
  if (self === undefined) return []
  const frames: Frame[] = []
  const commitment = core.commitments.get(self)
  if (commitment !== undefined) frames.push({ kind: 'pool-commitment', commitment })
  for (const [, state] of [...core.views].sort(([a], [b]) => b - a)) {
    for (const votes of [state.notarizes, state.nullifies, state.finalizes]) {
      const vote = votes.get(self)
      if (vote !== undefined) frames.push({ kind: 'vote', vote })
    }
  }
  const { proposal } = core.views.get(core.view) ?? {}
  if (proposal?.leader === self) frames.push({ kind: 'proposal', proposal: withBlock(core, proposal) })
  return fitting(frames)
}

/** Returns the frames of a view that the requester lacks, given its summary `known`. */
type Lacking = (details: {
  core: CoreState
  view: View
  state: ViewState
  known: ViewHolding | undefined
}) => Frame[]

function isLatest(core: CoreState, view: View): boolean {
  return view >= core.view - 1
}

const certificatesLacking: Lacking = ({ state, known }) => {
  const frames: Frame[] = []
  if (!known?.hasNotarization) {
    for (const certificate of notarizationsOf(state)) frames.push({ kind: 'certificate', certificate })
  }
  if (state.nullification !== undefined && !known?.hasNullification) {
    frames.push({ kind: 'certificate', certificate: state.nullification })
  }
  return frames
}

const proposalLacking: Lacking = ({ core, state, known }) => {
  const { proposal: first } = state
  if (first === undefined || known?.hasProposal) return []
  const others = proposalsOf(state).filter(({ blockId }) => blockId !== first.blockId)
  return [withBlock(core, first), ...others].map((proposal) => ({ kind: 'proposal', proposal }))
}

const votesLacking: Lacking = ({ state, known }) => {
  const frames: Frame[] = []
  const push = (votes: ReadonlyMap<ValidatorIndex, Vote>, held: readonly ValidatorIndex[] | undefined) => {
    for (const [validator, vote] of votes) if (!held?.includes(validator)) frames.push({ kind: 'vote', vote })
  }
  // A certificate replaces its votes.
  if (state.notarization === undefined) push(state.notarizes, known?.notarizes)
  if (state.nullification === undefined) push(state.nullifies, known?.nullifies)
  push(state.finalizes, known?.finalizes)
  return frames
}

function withBlock(
  core: CoreState,
  proposal: NonNullable<ViewState['proposal']>,
): NonNullable<ViewState['proposal']> {
  const block = core.blocks.get(proposal.blockId)?.block
  if (block === undefined || proposal.block !== undefined) return proposal
  // A leader can sign its block twice and send the proposal and the block with different signatures. Combining them
  // would yield an invalid frame, for which the forwarder would be penalized.
  const isFresh = block.header.view === proposal.view
  // A standby node may have built the block itself and never learned its signature.
  if (!isFresh && isUnsigned(block)) return proposal
  return { ...proposal, block: isFresh ? { ...block, signature: proposal.signature } : block }
}

function viewHolding(view: View, state: ViewState): ViewHolding {
  return {
    view,
    hasProposal: state.proposal !== undefined,
    hasNotarization: isNotarizedWhole(state),
    hasNullification: state.nullification !== undefined,
    notarizes: ascending(state.notarizes.keys()),
    nullifies: ascending(state.nullifies.keys()),
    finalizes: ascending(state.finalizes.keys()),
  }
}

function fitting(frames: readonly Frame[]): Uint8Array[] {
  const encoded: Uint8Array[] = []
  let sizeBytes = 0
  for (const frame of frames) {
    const bytes = encodeFitting(frame, replyMaxBytes - sizeBytes)
    // After a proposal that is too large for any reply, smaller frames may still fit.
    if (bytes === undefined && frame.kind === 'proposal') continue
    if (bytes === undefined) break
    sizeBytes += bytes.length + 4
    encoded.push(bytes)
  }
  return encoded
}

/** If the block does not fit, the proposal is sent without it. The requester can fetch it by id. */
function encodeFitting(frame: Frame, roomBytes: number): Uint8Array | undefined {
  const bytes = encodeFrame(frame)
  if (bytes.length + 4 <= roomBytes) return bytes
  if (frame.kind !== 'proposal' || frame.proposal.block === undefined) return undefined
  const { block: _, ...alone } = frame.proposal
  return encodeFitting({ kind: 'proposal', proposal: alone }, roomBytes)
}

function ascending(indexes: Iterable<ValidatorIndex>): ValidatorIndex[] {
  return [...indexes].sort((a, b) => a - b)
}

/** Views and leaders of the current height that the core accepts. */
export function windowOf(core: CoreState, final: Height): HeightWindow {
  const { context, view } = core
  // The leaders are unknown between a block and the start of the next height.
  if (context.height !== final + 1) return { final }
  return {
    final,
    viewMax: view + viewsAhead,
    leaderOf: (at) => leaderOf(context.leaders, at),
    isSurplus: (vote) => isSurplus(core, vote),
  }
}

/** Whether the vote's certificate is already complete. Always false for a vote that would be evidence or may be from
 *  this node's own key (D4), and in the synchronous model, where additional votes make a notarization strong. */
function isSurplus({ context, views, finalization, synchrony }: CoreState, vote: Vote): boolean {
  const { self } = context.voters
  const view = vote.height === context.height ? views.get(vote.view) : undefined
  if (view === undefined || synchrony !== undefined || self === undefined || self === vote.validator)
    return false
  if (finalization !== undefined) return true
  const isNotarized = vote.kind === 'notarize' && view.notarized.has(vote.blockId)
  return isNotarized && !view.notarizes.has(vote.validator)
}
