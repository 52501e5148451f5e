// Never proposes and gives no notice, so the views that it leads run until they time out.
import type { MakeBehaviour } from '../behaviour.ts'

export const silentLeader: MakeBehaviour = ({ self, random }) => {
  const alsoHidesNullify = random.chance(0.5)
  return {
    onSend: (frame) => {
      if (frame.kind === 'proposal' && frame.proposal.leader === self) return []
      if (alsoHidesNullify && frame.kind === 'vote' && frame.vote.kind === 'nullify') return []
      return [frame]
    },
    answerView: () => [],
  }
}
