// Runs one validator as two nodes with the same keys and separate disks, so that it equivocates on proposals, votes
// and pool commitments while each half is valid. Every other node hears one of the two, and not always the same one
// (based on the Twins method of testing BFT protocols).
import type { MakeBehaviour } from '../behaviour.ts'

export const twin: MakeBehaviour = ({ side, random, replica }) => {
  const offset = random.between(0, 1)
  return {
    onSend: (frame, to) => {
      const height = replica()?.head.state.height ?? 0
      return (to + Math.floor(height / 3) + side) % 2 === 0 || (offset === 1 && to % 3 === 0) ? [frame] : []
    },
  }
}
