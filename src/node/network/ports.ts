// The network's interfaces: its options, the plain data that it returns, and the callbacks that it needs from the node
// (`NetworkHandler`). A frame is the unit that peers exchange: a batch, vote, proposal and so on.
import type { ComponentLogger, Metrics } from '@libp2p/interface'
import type { Accounts } from '../../state/accounts/index.ts'
import type { PowerChange, RecordedKeys } from '../../state/membership/denials.ts'
import type { Succession } from '../../state/membership/succession.ts'
import type { Answers, Frame, PeerStatus } from '../../core/codec/index.ts'
import type {
  Certificate,
  Evidence,
  Genesis,
  Height,
  PeerId,
  TimeMs,
  ValidatorIndex,
  View,
  Vote,
} from '../../core/types/index.ts'
import type { KnownSets, VerifiedFrame } from './frames/verify.ts'
import { visitorsMax } from './peers/visitors.ts'

/** A logger with pino's methods. */
export interface NetworkLogger {
  debug(data: object, message: string): void
  info(data: object, message: string): void
  warn(data: object, message: string): void
  error(data: object, message: string): void
}

/** A peer with its known addresses, which are multiaddrs without the peer id. */
export interface KnownPeer {
  readonly peer: PeerId
  readonly addresses: readonly string[]
}

/** The heights and views for which the node accepts frames. */
export interface HeightWindow {
  /** The node's final height. Frames of the two heights above it are accepted. */
  readonly final: Height
  /** Highest view of `final + 1` whose votes and proposals are accepted. If absent, all views are. */
  readonly viewMax?: View
  /** Leader of a view of `final + 1`; absent if it is not known. */
  readonly leaderOf?: (view: View) => ValidatorIndex
  /** Whether the first leader of `final + 1` gets less than the full timeout (protocol V10); absent if unknown. */
  readonly isFirstLeaderDistrusted?: () => boolean
  /** The usual duration of a leader's turn (protocol V10); absent or undefined if unknown. */
  readonly usualTurnMs?: () => number | undefined
  /** Whether a vote is redundant because its certificate is already complete; absent if unknown. */
  readonly isSurplus?: (vote: Vote) => boolean
  /** Present only in the synchronous fault model, which assumes a bound on network delay. */
  readonly synchronous?: SynchronousWindow
}

/** Additional frames that a node accepts in the synchronous model, because every honest validator must receive them in
 *  time (protocol V8s, V8t). */
export interface SynchronousWindow {
  /** Number of heights above the final one whose frames are accepted. */
  readonly heightsAhead: number
  /** For a height beyond the next, the highest view whose votes and proposals are accepted. */
  viewMaxOf(height: Height): View
  /** Whether a notarization is strong, meaning that its signers reach a higher threshold than a plain quorum. A strong
   *  notarization is forwarded even after a plain one for the same block. */
  isStrong(certificate: Certificate): boolean
}

/** A verified heartbeat of a validator's node. */
interface HeardHeartbeat {
  readonly peer: PeerId
  readonly validator: ValidatorIndex
  readonly time: TimeMs
  readonly finalHeight: Height
}

/** Callbacks into the node. They run in the event loop turn that received the frame, so they must return quickly and
 *  queue their work. */
export interface NetworkHandler {
  /** Called with a verified batch, or a verified frame for a height in the window. Deduplication uses a bounded cache,
   *  so a frame may occasionally repeat. An exception here is a bug in the node and terminates the process. */
  onFrame(frame: VerifiedFrame, from: PeerId): void
  /** A validator signed something at a height beyond the window, so this node is behind. Called at most once per second
   *  for each height. */
  onAhead(height: Height, from: PeerId): void
  heightWindow(): HeightWindow
  /** The time of the node's last final block; absent or undefined if it has none. */
  lastBlockTime?(): TimeMs | undefined
  status(): PeerStatus
  /** Handlers for peers' requests. */
  readonly answers: Answers
  /** Called with the verified frames that a peer pushed with a request. */
  onPushed(frames: readonly VerifiedFrame[], from: PeerId): void
  /** Called with the status of a peer on this chain: on connect, then at a long interval. */
  onPeerStatus(peer: PeerId, status: PeerStatus): void
  /** Called with a frame that a validator's node sent after consensus had ceased to need it. It is not verified. */
  onLateFrame?(frame: Frame, sender: ValidatorIndex): void
  onHeartbeat?(heartbeat: HeardHeartbeat): void
  /** Called when this follower has become permissioned because its host is, and has disconnected its other peers (C14). */
  onInheritedPermissioning?(): void
  /** Returns the list that `savePeers` last stored; empty at first. */
  loadPeers(): Promise<readonly KnownPeer[]>
  /** The list need not be durable immediately, because addresses can be rediscovered. */
  savePeers(peers: readonly KnownPeer[]): Promise<void>
  readonly log: NetworkLogger
}

/** The network's view of the validators, which may change at any time. */
export interface NetworkSets extends KnownSets {
  /** Current and incoming validators, with their indexes. */
  readonly members: ReadonlyMap<PeerId, ValidatorIndex>
  readonly validatorPeers: ValidatorPeers
  readonly succession: Pick<Succession, 'operators' | 'version' | 'changes'>
  /** Calls `listener` after each change of `succession`. */
  onSuccession(listener: () => void): void
  /** First height of the newest known set. */
  readonly newestFrom: Height
  /** Whether a peer is always accepted: a current or recent validator. */
  isRecentMember(peer: PeerId): boolean
  /** Treats a peer as one of a validator's nodes. The caller has verified the delegation: the validator's signed
   *  statement that the peer acts for it. */
  addDelegation(
    peer: PeerId,
    delegation: { readonly validator: ValidatorIndex; readonly until: TimeMs },
  ): void
  /** Drops the delegations that have expired by `nowMs`. Call it periodically. */
  expireDelegations(nowMs: TimeMs): void
  /** Call when a peer disconnects. The peer counts as a validator's node again once it reconnects and presents its
   *  delegation. */
  noteGone(peer: PeerId): void
}

/** The nodes named in validator sets, excluding those that only have a delegation. */
interface ValidatorPeers {
  /** Validators of the newest known set. */
  readonly newest: ReadonlySet<PeerId>
  /** Validators of the next two heights. */
  readonly next: ReadonlySet<PeerId>
  /** First height of the newest set, while this node knows that set only from a peer's proof (protocol §3.8) or a
   *  checkpoint. */
  readonly provenFrom: Height | undefined
  /** For each validator of an earlier set, the time of that set's last block, if this process has seen the block. */
  readonly lastBlockTimes: ReadonlyMap<PeerId, TimeMs>
}

/** A denied key of the registry, or a denied company by one of its keys, as in the denylist (protocol C11). */
export type AnnouncedDenial = ValidatorIndex | `${ValidatorIndex}@company`

/** By the peer id of a validator's node, what it denies. */
type Announcements = Readonly<Record<string, readonly AnnouncedDenial[]>>

/** The operator's peering policy. A peer in any list but the denylist is a listed peer (peers/access.ts). */
export interface PeerPolicy {
  /** This node's own peer id. */
  readonly self?: PeerId
  /** Only validators and listed peers are allowed. */
  readonly isPermissioned?: boolean
  /** The node is also permissioned while its accounts restrict reading, because a peer receives every block. */
  readonly isPermissionedByAccounts?: boolean
  /** Keeps across a restart whether the node is permissioned because its host is (protocol C14). Undefined if its operator has
   *  decided. */
  readonly inheritance?: { readonly saved: boolean; save(isInherited: boolean): void } | undefined
  /** Announced to peers: see `Guards`. A closed node exchanges no messages with unconfirmed validators (protocol C7). */
  readonly isClosed?: boolean
  /** Peer ids, each of which may be followed by `@` and its owner. */
  readonly allowlist?: readonly string[]
  /** The open change requests that this node's validator has signed, and their incoming validators (protocol C10). */
  readonly incoming?: {
    readonly requests: readonly PowerChange[]
    readonly open: ReadonlyMap<PeerId, unknown>
  }
  /** Ids of peers that are refused, whatever else would admit them. */
  readonly denylist?: readonly string[]
  readonly recordedKeys?: RecordedKeys
  /** Keeps the denials that validators have announced across a restart (protocol C11). */
  readonly announcements?: { readonly saved: Announcements; save(announcements: Announcements): void }
  /** Multiaddrs with `/p2p/<id>`. */
  readonly persistentPeers?: readonly string[]
  /** Ids of peers whose addresses are never shared. */
  readonly privatePeerIds?: readonly string[]
  /** Whether the node takes part in peer exchange; true by default. If false, the node dials only configured
   *  addresses. */
  readonly hasPex?: boolean
  /** Their peers are allowed too, but not trusted. */
  readonly accounts?: Accounts
}

/** How a node keeps outsiders out. One peer's claim proves nothing. */
export interface Guards {
  readonly isPermissioned: boolean
  /** Undefined if the peer does not say. */
  readonly hasAccounts: boolean | undefined
  /** It has both guards, takes no anonymous writes, and expects that of its network. Undefined if it does not say. */
  readonly isClosed: boolean | undefined
}

/** A peer that dialled this node and is not allowed. */
export interface RefusedPeer {
  readonly peer: PeerId
  readonly host: string
  readonly time: TimeMs
}

/** The state of a permissioned node, for operators. */
export interface Permissions {
  readonly listed: ReadonlySet<PeerId>
  /** Connected peers that are not permissioned themselves. */
  readonly open: readonly PeerId[]
  /** Connected peers with which this node exchanges no messages (protocol C7). */
  readonly unconfirmed?: readonly PeerId[]
  /** Whether this closed node may know only outdated validators. */
  readonly isSearching?: boolean
  /** Whether nothing has confirmed this closed node's validators since its start. */
  readonly isNeverConfirmed?: boolean
}

export interface NetworkOptions extends PeerPolicy {
  readonly genesis: Genesis
  readonly sets: NetworkSets
  /** 32-byte Ed25519 seed of the node's libp2p identity. */
  readonly identitySeed: Uint8Array
  /** Multiaddrs to listen on, such as `/ip4/0.0.0.0/tcp/9080`. Port 0 lets the system choose. */
  readonly listen: readonly string[]
  /** Multiaddrs to advertise instead of the listen addresses. */
  readonly announce?: readonly string[]
  /** Multiaddrs of bootstrap peers, with or without `/p2p/<id>`, or `/dnsaddr/<name>`. */
  readonly bootstrap?: readonly string[]
  /** The release that this node announces to its peers. */
  readonly version?: string
  /** Whether this node announces that it signs for contracts on Ethereum. */
  readonly attests?: boolean
  readonly handler: NetworkHandler
  /** Called when a connection with a validator, a listed peer or an account's peer opens or closes. */
  readonly onSeen?: (peer: PeerId, host: string) => void
  /** Whether the two payloads of evidence conflict. If unset, only their signatures are checked. */
  readonly convicts?: (evidence: Evidence) => boolean
  readonly settings?: Partial<NetworkSettings>
  /** Collects libp2p's own metrics. */
  readonly metrics?: Libp2pMetrics
}

/** Creates libp2p's metrics collector, as `@libp2p/prometheus-metrics` does. */
export type Libp2pMetrics = (components: { logger: ComponentLogger }) => Metrics

/** Settings for operators and tests. */
export interface NetworkSettings {
  /** Maximum long-lived connections to untrusted peers. Validators and listed peers do not count. */
  readonly maxPeers: number
  /** Target peer count, up to which the node dials peers other than validators and bootstrap peers. */
  readonly wantedPeers: number
  readonly statusIntervalMs: number
  readonly peerExchangeIntervalMs: number
  readonly pingIntervalMs: number
  /** Minimum and maximum redial backoff. */
  readonly redialMinMs: number
  readonly redialMaxMs: number
  /** How long a misbehaving peer is banned. */
  readonly banMs: number
  /** Ban duration for a validator, whose absence also harms the chain. */
  readonly trustedBanMs: number
  /** Per-peer rate limits, in frames/s and bytes/s. Bursts may be two to four times as large. */
  readonly framesPerSecond: number
  readonly bytesPerSecond: number
  /** Base rate at which all untrusted peers (neither validators nor listed) together may submit messages
   *  (batch-budget.ts). */
  readonly untrustedMessagesPerSecond: number
  /** Share of a validator's main thread for all untrusted peers together (time-budget.ts). */
  readonly untrustedCpuPercent: number
  /** Largest batch that shares the direct stream with votes. A larger batch uses a separate direct stream, or only
   *  gossip. */
  readonly directBatchBytesMax: number
  /** Size of a proposal's pool commitments above which they are sent by reference (references/). */
  readonly referenceThresholdBytes: number
}

export const defaultSettings: NetworkSettings = {
  maxPeers: 100,
  wantedPeers: 16,
  statusIntervalMs: 10_000,
  peerExchangeIntervalMs: 30_000,
  pingIntervalMs: 10_000,
  redialMinMs: 300,
  redialMaxMs: 10_000,
  banMs: 5 * 60_000,
  trustedBanMs: 10_000,
  // A small gossip message costs 0.2 ms of CPU time, so 5,000/s saturate a core. A single peer may relay all of them.
  framesPerSecond: 5_000,
  bytesPerSecond: 64 * 1024 * 1024,
  untrustedMessagesPerSecond: 400,
  untrustedCpuPercent: 10,
  directBatchBytesMax: 4 * 1024,
  referenceThresholdBytes: 8 * 1024,
}

/** A connected peer, for operators. */
export interface PeerInfo {
  readonly peer: PeerId
  readonly addresses: readonly string[]
  readonly validator?: ValidatorIndex
  readonly direction: 'inbound' | 'outbound'
  /** Round-trip time of the last ping or request. */
  readonly latencyMs?: number
  /** The release that it claims to run: null if it names none, undefined until it is identified. */
  readonly version?: string | null | undefined
  /** Whether it claims to sign for contracts on Ethereum; undefined if it does not say. */
  readonly attests?: boolean | undefined
  /** Gossip score: 0 is good, negative is bad. */
  readonly score: number
  /** Number of invalid frames and responses. */
  readonly invalidCount: number
  /** The peer sent its status and belongs to this chain. */
  readonly greeted: boolean
  /** The connection is open, but nothing has arrived for several status intervals. */
  readonly isSilent: boolean
}

/** A node's connection limit. It allows three per trusted peer: both sides may have dialled, and validators add a
 *  vote connection. */
export function connectionsMax(trustedCount: number, maxPeers = defaultSettings.maxPeers): number {
  return maxPeers + visitorsMax + 3 * trustedCount
}
