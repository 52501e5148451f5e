// Misleads a validator that asks what it signed before (protocol D6, D7): mostly invents its heights and hides the signatures
// that it holds, and shows them seconds later.
import type { MakeBehaviour } from '../behaviour.ts'

/** Share of its answers that are lies. A validator with a gap is a fault itself, and may need a true one in the end. */
const lyingShare = 0.8

export const falseWitness: MakeBehaviour = ({ random, others, sendFrame, after }) => ({
  answerStatus: (status) => {
    if (!random.chance(lyingShare)) return status
    const finalHeight = random.pick([0, Math.max(0, status.finalHeight - 4), status.finalHeight + 1_000])
    return { ...status, finalHeight, holding: { ...status.holding, height: finalHeight + 1 } }
  },
  answerView: (frames) => (random.chance(lyingShare) ? [] : frames),
  onReceive: (frame, from) => {
    if (frame.kind === 'vote' || frame.kind === 'pool-commitment')
      after(random.pick([700, 2_000, 15_000]), () => {
        for (const to of [from, random.pick(others)]) sendFrame(to, frame)
      })
    return true
  },
})
