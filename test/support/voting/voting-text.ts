// The state of a voting node as text, for the failures of schedules.
import { nameOf } from '../consensus.ts'
import type { VotingNode } from './voting-node.ts'

export function describeNode({ self, core, height }: VotingNode): string {
  const own = [...(core?.views ?? [])].map(([view, state]) => {
    const { notarize, finalize, nullify, proposed } = state.own
    const parts = [
      state.notarization === undefined ? '' : `N ${nameOf(state.notarization.blockId)}`,
      state.nullification === undefined ? '' : 'U',
      notarize === undefined ? '' : `notarize ${nameOf(notarize)}`,
      finalize === undefined ? '' : `finalize ${nameOf(finalize)}`,
      nullify === undefined ? '' : 'nullify',
      proposed === undefined ? '' : `proposed ${nameOf(proposed)}`,
    ]
    return `${view}: ${parts.filter((part) => part !== '').join(', ')}`
  })
  const commitments = [...(core?.commitments.keys() ?? [])].join(' ')
  return `\n  node ${self} at ${height}/${core?.view} (leaders ${core?.context.leaders}; commitments of ${commitments}) ${own.join('; ')}`
}
