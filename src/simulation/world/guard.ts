// The points at which a simulated process applies its rules of access to its peers, as node/network/parts.ts does.
import type { Answers, Ask } from '../../core/codec/index.ts'
import type { Height, PeerId, TimeMs } from '../../core/types/index.ts'

export interface Guard {
  /** Two nodes are connected only while each allows the other. */
  allows(peer: PeerId): boolean
  readonly access: Readonly<
    Record<'withholdsFrom' | 'isUnconfirmed' | 'isOutsider', (peer: PeerId) => boolean>
  >
  readonly isListed: (peer: PeerId) => boolean
  requesterOf(ask: Ask): Ask
  answersOf(answers: Answers): Answers
  onHeartbeat(peer: PeerId, finalHeight: Height, time: TimeMs): void
}
