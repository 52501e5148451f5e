// Types for a node's state as exposed by the API: status, peers and consensus progress.
import type {
  BlockId,
  FaultModel,
  Height,
  NodeStatus,
  PeerId,
  PeerReply,
  SigningStatus,
  TimeMs,
  ValidatorIndex,
  View,
} from '../../core/types/index.ts'

/** What each code of `SigningView` means. */
export const signingCodeMeanings = {
  signing: 'signing normally',
  convicted: 'signing, but last in the leader order, because the chain holds evidence that it double-signed',
  follows: 'not a validator',
  'catching-up': 'behind its peers',
  'record-missing': 'its signing record is missing',
  'record-older': 'its signing record is stale',
  'used-elsewhere': 'another process is signing with its key',
  'awaits-others': 'asking peers for its previous signatures',
  'awaits-height': 'signs from a later block',
  'blocks-missing': 'its database lacks blocks that it signed, and no other validator has them',
  'signer-away': 'its remote signer is unreachable',
  'stands-by': 'a standby, whose remote signer is serving another node',
  away: 'in the synchronous model, checking with the other validators after a pause or a disconnection',
  forked: 'in the synchronous model, two blocks are final at one height',
  outdated: 'the chain uses a newer protocol than its release supports',
  absent: 'another validator that is offline, or whose signature is missing from recent blocks',
  unknown: 'another validator, with too few blocks to tell',
} as const

export const signingCodes = Object.keys(signingCodeMeanings) as (keyof typeof signingCodeMeanings)[]

export interface SigningView extends SigningStatus {
  readonly code: (typeof signingCodes)[number]
  readonly obstacleCode?: (typeof signingCodes)[number]
}

export interface PeerView extends PeerReply {
  readonly direction: 'inbound' | 'outbound'
  /** Round-trip time of the latest ping or request; null before the first. */
  readonly latencyMs: number | null
}

type StatusField<Name extends keyof NodeStatus> = NonNullable<NodeStatus[Name]>

export type AlarmView = StatusField<'alarms'>[number]
export type BackupView = StatusField<'backup'>
export type GuardsView = StatusField<'guards'>
export type HealthView = StatusField<'health'>
export type MembershipView = StatusField<'membership'>
export type RetiredKeyView = StatusField<'retiredKeys'>[number]
export type MemoryView = StatusField<'memory'>
export type SynchronyView = StatusField<'synchrony'>
/** How fast the chain grows, and how much of it the node keeps. */
export type GrowthView = Pick<NodeStatus, 'firstBlockTime' | 'blocksPerDay' | 'history' | 'disk' | 'backup'>

/** An open change request that needs a command from this node's operator. */
export interface AwaitingRequestView extends Required<StatusField<'changeRequests'>[number]> {
  /** `switch-keys`: the request lacks only this home's new keys, which its node does not use yet. */
  readonly action: 'sign' | 'switch-keys' | 'submit'
}

export interface ChangeRequestsView {
  /** The last block whose requests are included. */
  readonly height: Height
  readonly requests: readonly {
    readonly id: string
    /** Always true, because two requests can share the start of their ids. It is a documented field of the API. */
    readonly needsWholeId: true
    readonly state: 'open' | 'expired' | 'applied' | 'superseded'
    readonly summary: string
    readonly until: TimeMs
    readonly signers: readonly ValidatorIndex[]
    /** The request with its signatures, in base64. */
    readonly data: string
  }[]
}

/** The status, except for its readiness and its pool, which the route adds. */
export interface StatusView extends Omit<NodeStatus, 'isReady' | 'reason' | 'reasonCode' | 'pool'> {
  readonly faultModel: FaultModel
  readonly signing: SigningView
  readonly changeRequests?: readonly AwaitingRequestView[]
  readonly warnings: readonly WarningView[]
}

/** How long a validator has lately taken, as another validator sees it. */
export interface DelaysView {
  /** Whether it is much slower than the other validators, or misses most of its turns. */
  readonly isSlow: boolean
  /** Median time from a quorum's pool commitments to its proposal. */
  readonly proposalMs: number | null
  /** Median time from a proposal to its vote. */
  readonly voteMs: number | null
  /** Its latest turns as the first leader of a height, and how many of them ended before its proposal arrived. */
  readonly turns: number
  readonly missedTurns: number
}

export const warningCodes = [
  /** The chain uses, or is scheduled to use, a newer protocol than this release supports. */
  'outdated',
  'clock-behind',
  'clock-ahead',
  'genesis-in-future',
  'genesis-in-past',
  /** Only in the synchronous model. */
  'delays-near-bound',
  'delays-above-bound',
  /** Only on a permissioned node. */
  'open-peer',
  'former-validator-allowed',
  'validators-unconfirmed',
  /** Only on a closed node: a validator has left, and entries without an owner may be its operator's. */
  'access-unconfirmed',
  /** This node denies a validator that has voting power, or that a signed request would give some. */
  'validator-denied',
  /** A validator has signed an invalid change request, or too many. */
  'request-junk',
  /** Two processes use the peer id of a validator, a listed peer or an account. */
  'duplicate-peer',
  /** The accounts file or config.yaml has become invalid, is missing, or is a stale mount. */
  'reload-failed',
  'restart-required',
  'setting-ignored',
  'accounts-bypassed',
  /** Only on a closed node: an account has several tokens, as it does until `accounts rotate --finish`. */
  'old-tokens-valid',
  /** Only on a validator with accounts. */
  'validator-without-accounts',
  /** Only on a follower. */
  'writes-not-accepted',
] as const

export interface WarningView {
  readonly code: (typeof warningCodes)[number]
  /** The problem and its remedy, in one sentence. */
  readonly reason: string
}

export const notReadyCodes = [
  'catching-up',
  'no-validators',
  'no-quorum',
  /** Two blocks are final at one height, and the operator must choose (synchronous model). */
  'forked',
  /** The chain uses a newer protocol than this release supports. */
  'outdated',
  /** A write has been in progress for seconds. */
  'disk-stalled',
] as const
export type NotReadyCode = (typeof notReadyCodes)[number]

export type Readiness =
  | { readonly isReady: true }
  /** The reason, as a sentence and as a machine-readable code. `remedy` replaces that of the code's alarm. */
  | {
      readonly isReady: false
      readonly reason: string
      readonly code: NotReadyCode
      readonly remedy?: string
      /** Whether it knows of blocks that it lacks, whatever the reason. */
      readonly isBehind?: boolean
      /** Whether enough validators confirm that it lacks no block, as during a halt. */
      readonly isAtTip?: boolean
    }

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const
export type LogLevel = (typeof logLevels)[number]

/** Node state that only the operator may see. */
export interface OperatorView {
  /** Multiaddrs at which peers can dial this node. */
  readonly p2pAddresses: readonly string[]
  readonly alarms: readonly AlarmView[]
  /** Validators and bootstrap peers whose last dial failed. */
  readonly unreachable: readonly {
    readonly peerId: PeerId | null
    readonly validator: ValidatorIndex | null
    readonly address: string
    readonly reason: string
  }[]
  /** The latest peers that this node refused, newest first. */
  readonly refused: readonly { readonly peerId: PeerId; readonly host: string; readonly time: TimeMs }[]
  readonly disk: { readonly freeBytes: number; readonly daysLeft: number | null }
  readonly logLevel: LogLevel
}

/** Consensus phases of a height, in order. `collect`: from the first pool commitment to a quorum of them. `propose`:
 *  until the first proposal. `notarize`: until its notarization. `finalize`: until a quorum of finalize votes. `store`:
 *  until the block is on disk. */
export const phases = ['collect', 'propose', 'notarize', 'finalize', 'store'] as const
export type Phase = (typeof phases)[number]

/** Consensus progress at the current height, as seen by this node. */
export interface ProgressView {
  readonly height: Height
  readonly view: View
  readonly leader: ValidatorIndex | null
  /** Null while the chain is idle. */
  readonly phase: Phase | null
  readonly phaseMs: number
  /** Validators whose pool commitment, notarize vote and finalize vote, respectively, this node has received. */
  readonly committed: readonly ValidatorIndex[]
  readonly notarized: readonly ValidatorIndex[]
  readonly finalized: readonly ValidatorIndex[]
  /** Connected validators, including this one. */
  readonly connected: readonly ValidatorIndex[]
  /** Connected validators, plus those whose heartbeats or votes are relayed by peers. */
  readonly online: readonly ValidatorIndex[]
}

/** Summary of a final block. */
export interface HeightSummary {
  readonly height: Height
  readonly id: BlockId
  readonly time: TimeMs
  readonly view: View
  readonly leader: ValidatorIndex
  readonly messageCount: number
  /** Validators whose pool commitments the leader attached, and those whose finalize votes this node stores. */
  readonly attached: readonly ValidatorIndex[]
  readonly voted: readonly ValidatorIndex[]
  /** Duration of each phase on this node, in milliseconds; null for old blocks and those from block sync. */
  readonly phases: Readonly<Partial<Record<Phase, number>>> | null
}
