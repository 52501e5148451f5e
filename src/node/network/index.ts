// Peer-to-peer networking: exchanges frames by gossip, direct streams and
// requests. Only verified frames reach the node.

export { NetworkError, type NetworkErrorCode, type NetworkFailure, networkErrorCode } from './errors.ts'
export type { FrameKind } from './frames/topics.ts'
export {
  FrameVerifier,
  type FrameVerifierOptions,
  type InvalidReason,
  type KnownSets,
  type Verification,
  type VerifiedFrame,
  type VerifierCrypto,
} from './frames/verify.ts'
export { heartbeatIntervalMs } from './gossip/heartbeats.ts'
export type { SentFrame } from './gossip/outgoing.ts'
export { Network } from './network.ts'
export { isOnThisMachine, parseAddress } from '../../state/home/peer-address.ts'
export { outgoingGraceMs } from './peers/confirmation.ts'
export {
  connectionsMax,
  defaultSettings,
  type AnnouncedDenial,
  type Guards,
  type HeightWindow,
  type KnownPeer,
  type NetworkHandler,
  type NetworkLogger,
  type NetworkOptions,
  type NetworkSets,
  type NetworkSettings,
  type PeerInfo,
  type Permissions,
} from './ports.ts'
