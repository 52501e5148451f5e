// Falsifies the receive times in its pool commitments: all zero, all at the commitment's time, or random.
import type { MakeBehaviour } from '../behaviour.ts'
import { commitmentWith } from './forged.ts'

export const falseTime: MakeBehaviour = (tools) => {
  const { random } = tools
  const mode = random.pick(['early', 'late', 'any', 'far-future'] as const)
  return {
    onSend: (frame) => {
      if (frame.kind !== 'pool-commitment') return [frame]
      const { commitment } = frame
      const time = mode === 'far-future' ? 2 ** 52 : commitment.time
      const entries = commitment.entries.map(({ batchId }) => ({
        batchId,
        receivedAt: mode === 'early' ? 0 : mode === 'any' ? random.between(0, time) : time,
      }))
      return [commitmentWith(tools, { ...commitment, time, entries })]
    },
  }
}
