// Attacks block sync: overstates its height, and responds with damaged, truncated or forged blocks.
import type { MakeBehaviour } from '../behaviour.ts'
import { forgedFinals } from './forged-final.ts'
import { corrupted } from './garbage-sender.ts'

export const falseSync: MakeBehaviour = (tools) => {
  const { random } = tools
  const mode = random.pick(['forged', 'forged', 'bent', 'short', 'reversed', 'silent'] as const)
  return {
    answerStatus: (status) => ({ ...status, finalHeight: status.finalHeight + random.between(1, 50) }),
    answerBlocks: (blocks) => {
      switch (mode) {
        case 'bent':
          return blocks.map((block) => corrupted(block, random))
        case 'forged':
          return forgedFinals(tools, blocks)
        case 'short':
          return blocks.slice(0, 1)
        case 'reversed':
          return blocks.toReversed()
        case 'silent':
          return undefined
      }
    },
  }
}
