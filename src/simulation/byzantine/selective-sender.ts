// Sends its frames only to a subset of nodes, which changes periodically.
import type { MakeBehaviour } from '../behaviour.ts'

export const selectiveSender: MakeBehaviour = ({ random, others }) => {
  let favoured = new Set<number>()
  let ticks = 0
  return {
    onSend: (frame, to) => (favoured.has(to) ? [frame] : []),
    onTick: () => {
      if (ticks++ % 10 !== 0) return
      favoured = new Set(random.shuffle(others).slice(0, random.between(0, others.length)))
    },
  }
}
