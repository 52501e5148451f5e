// What proposals by reference need from the real or the simulated network.
import type { FrameContext } from '../../../core/codec/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import type { Counters } from '../counters.ts'
import type { Admission } from '../frames/admission.ts'
import type { PeerScores } from '../peers/peer-scores.ts'
import type { HeightWindow, NetworkSets } from '../ports.ts'

export interface ReferenceLinks {
  /** Validators' nodes that have accepted a `references` stream from this node. */
  peers(): readonly PeerId[]
  /** Best effort. */
  send(peer: PeerId, record: Uint8Array): void
  roundTripMs(peer: PeerId): number | undefined
}

export interface ReferencesOptions {
  readonly self: PeerId
  /** A commitment is left out if one of its size from every validator would exceed this. */
  readonly thresholdBytes: number
  readonly links: ReferenceLinks
  readonly sets: Pick<NetworkSets, 'members' | 'newest'>
  readonly admission: Pick<Admission, 'admit' | 'observe'>
  readonly peerScores: Pick<PeerScores, 'allowFrame' | 'isBanned' | 'penalize'>
  readonly counters: Counters
  readonly context: FrameContext
  readonly heightWindow: () => HeightWindow
  readonly after: (delayMs: number, action: () => void) => void
}
