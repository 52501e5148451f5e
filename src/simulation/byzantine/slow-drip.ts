// Completes every response just before or just after its timeout, and pads some so that they seem to make progress.
import type { MakeBehaviour } from '../behaviour.ts'

export const slowDrip: MakeBehaviour = ({ random }) => ({
  paceReply: () => ({
    spreadMs: random.within(1_500, 2_200),
    paddingBytes: random.pick([0, 32 * 1024]),
    pieceBytes: 4 * 1024,
  }),
})
