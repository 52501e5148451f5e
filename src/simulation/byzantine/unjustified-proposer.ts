// In the later views that it leads, proposes a valid block that the certificates may not justify (P4, P5): a new one
// although an earlier view was not nullified, or an old one that was never notarized. It attaches the latest
// nullifications, so only a voter that examines every earlier view can tell.
import { frameKindOf, maxJustification } from '../../core/codec/index.ts'
import type { CoreState } from '../../core/consensus/index.ts'
import type { Block, Proposal } from '../../core/types/index.ts'
import type { MakeBehaviour } from '../behaviour.ts'
import { ownBlock, ownProposal } from './forged.ts'

export const unjustifiedProposer: MakeBehaviour = (tools) => {
  const { random, replica } = tools
  /** All recipients get the same replacement. */
  const replacements = new WeakMap<Proposal, Proposal>()
  /** Its own earlier blocks, of which the core knows nothing. */
  let made: Block[] = []

  const replace = (honest: Proposal, core: CoreState): Proposal => {
    const { height, view } = honest
    const views = [...core.views].filter(([number]) => number < view).sort(([a], [b]) => a - b)
    const known = [...core.blocks.values()].map(({ block }) => block)
    made = made.filter(({ header }) => header.height === height)
    const unnotarized = [...made, ...known].filter(
      ({ id, header }) =>
        header.view < view && id !== honest.blockId && views.every(([, { notarized }]) => !notarized.has(id)),
    )
    const [model] = known
    const isNew = unnotarized.length === 0 || random.chance(0.7)
    const block = isNew
      ? model && ownBlock(tools, { ...model, header: { ...model.header, view } })
      : random.pick(unnotarized)
    if (block === undefined) return honest
    if (isNew) made.push(block)
    const justification = views
      .flatMap(([, { nullification }]) => nullification ?? [])
      .slice(-maxJustification)
    return ownProposal(tools, { height, view, blockId: block.id, block, justification })
  }

  return {
    onSend: (frame) => {
      const core = replica()?.core
      if (frame.kind !== 'proposal' || core?.context.height !== frame.proposal.height) return [frame]
      if (frame.proposal.view === 0 || frame.proposal.leader !== tools.self) return [frame]
      const proposal = replacements.get(frame.proposal) ?? replace(frame.proposal, core)
      replacements.set(frame.proposal, proposal)
      return [{ kind: 'proposal', proposal }]
    },
    // Requests and replies would carry the proposal that its replica made. In view 0 it must ask, or its replica would
    // not start signing (D6).
    asks: (name) => name !== 'view' || replica()?.core.view === 0,
    answerView: (frames) => frames.filter((frame) => frameKindOf(frame) !== 'proposal'),
  }
}
