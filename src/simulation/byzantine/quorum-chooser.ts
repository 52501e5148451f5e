// Censors as a leader: ignores some validators' pool commitments, and so attaches only those of a quorum that it
// chooses.
import type { MakeBehaviour } from '../behaviour.ts'

export const quorumChooser: MakeBehaviour = ({ random, genesis, self }) => {
  const { validators } = genesis
  const unwanted = new Set(
    random
      .shuffle([...validators.keys()].filter((index) => index !== self))
      .slice(0, Math.floor((validators.length - 1) / 3)),
  )
  return {
    onReceive: (frame) => frame.kind !== 'pool-commitment' || !unwanted.has(frame.commitment.validator),
  }
}
