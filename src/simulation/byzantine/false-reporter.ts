// Attacks signing recovery (protocol D6, D7). When a validator asks what it has signed, this usually reports false
// heights and hides the signatures that it holds, then reveals them seconds later.
import type { MakeBehaviour } from '../behaviour.ts'

/** The fraction of responses that are false. A recovering validator already counts as faulty, and may eventually need a
 *  truthful response. */
const falseResponseRate = 0.8

export const falseReporter: MakeBehaviour = ({ random, others, sendFrame, after }) => ({
  answerStatus: (status) => {
    if (!random.chance(falseResponseRate)) return status
    const finalHeight = random.pick([0, Math.max(0, status.finalHeight - 4), status.finalHeight + 1_000])
    return { ...status, finalHeight, holding: { ...status.holding, height: finalHeight + 1 } }
  },
  answerView: (frames) => (random.chance(falseResponseRate) ? [] : frames),
  onReceive: (frame, from) => {
    if (frame.kind === 'vote' || frame.kind === 'pool-commitment')
      after(random.pick([700, 2_000, 15_000]), () => {
        for (const to of [from, random.pick(others)]) sendFrame(to, frame)
      })
    return true
  },
})
