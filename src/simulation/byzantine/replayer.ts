// A replay attack: resends old frames, its own and others', such as votes, proposals and certificates from past
// heights.
import type { Frame } from '../../core/codec/index.ts'
import type { MakeBehaviour } from '../behaviour.ts'

const keptMax = 2_000

export const replayer: MakeBehaviour = ({ random, others, sendFrame }) => {
  const received: Frame[] = []
  return {
    onReceive: (frame) => {
      if (received.length < keptMax) received.push(frame)
      else received[random.between(0, keptMax - 1)] = frame
      return true
    },
    onTick: () => {
      for (let sent = 0; sent < 5 && received.length > 0; sent++) {
        const frame = random.pick(received)
        if (frame.kind !== 'block') sendFrame(random.pick(others), frame)
      }
    },
  }
}
