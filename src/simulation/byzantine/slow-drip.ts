// Responds to every request just before or just after its timeout.
import type { MakeBehaviour } from '../behaviour.ts'

export const slowDrip: MakeBehaviour = ({ random }) => ({
  answerDelayMs: () => random.within(1_500, 2_200),
})
