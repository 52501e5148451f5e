// Sends its frames only to a subset of nodes, which changes periodically.
import type { MakeBehaviour } from '../behaviour.ts'

export const selectiveSender: MakeBehaviour = ({ random, others }) => {
  let recipients = new Set<number>()
  let ticks = 0
  return {
    onSend: (frame, to) => (recipients.has(to) ? [frame] : []),
    onTick: () => {
      if (ticks++ % 10 !== 0) return
      recipients = new Set(random.shuffle(others).slice(0, random.between(0, others.length)))
    },
  }
}
