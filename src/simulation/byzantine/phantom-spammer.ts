// Lists nonexistent batches with the earliest possible receive times, so that they come first in every inclusion queue.
import { rulesOf } from '../../core/codec/index.ts'
import type { MakeBehaviour } from '../behaviour.ts'
import { commitmentWith, phantoms } from './forged.ts'

export const phantomSpammer: MakeBehaviour = (tools) => {
  const { genesis, random } = tools
  const { entriesMax } = rulesOf(genesis)
  const keepsReal = random.chance(0.5)
  // Either the same phantom batches for all nodes and heights, or new ones each time.
  const fixedPhantoms = phantoms(tools, { count: entriesMax, receivedAt: 1 })
  const reusesPhantoms = random.chance(0.5)
  return {
    onSend: (frame) => {
      if (frame.kind !== 'pool-commitment') return [frame]
      const real = keepsReal ? frame.commitment.entries.slice(0, Math.floor(entriesMax / 2)) : []
      const count = entriesMax - real.length
      const fake = reusesPhantoms ? fixedPhantoms.slice(0, count) : phantoms(tools, { count, receivedAt: 1 })
      return [commitmentWith(tools, { ...frame.commitment, entries: [...real, ...fake] })]
    },
  }
}
