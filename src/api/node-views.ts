// A node as the API shows it: its state, its peers, and the height under way.
import type {
  BlockId,
  FaultModel,
  Hash,
  Height,
  PeerId,
  TimeMs,
  ValidatorIndex,
  View,
} from '../types/index.ts'

export const signingCodes = [
  /** It signs. */
  'signing',
  /** It signs, but leads no more: the chain holds evidence that its key signed twice. */
  'convicted',
  /** The node is no validator's. */
  'follows',
  'catching-up',
  'record-missing',
  'record-older',
  /** Its node saw a signature of its key that it did not make, and stopped. */
  'used-elsewhere',
  /** It asks other validators what it signed before, and too few have told. */
  'awaits-others',
  /** Its record lets it sign from a later height on. */
  'awaits-height',
  'blocks-missing',
  /** Its signer cannot be reached. */
  'signer-away',
  /** It signs, through a signer that serves another node first. */
  'stands-by',
  /** Only in the synchronous model: it did not run or reach the others for a while, and asks them first. */
  'away',
  /** Only in the synchronous model: two blocks of one height are final. */
  'forked',
  /** The chain has newer rules than its release knows. */
  'outdated',
  /** Another validator: it is away, or none of the blocks looked at has a signature of it. */
  'absent',
  /** Another validator: there is no block to tell by. */
  'unknown',
] as const

/** Whether a validator signs, else why not. */
export interface SigningView {
  readonly isSigning: boolean
  readonly code: (typeof signingCodes)[number]
  /** The same in words, without a subject: "signs", "signs nothing: …", "away for 40 s". */
  readonly reason: string
  /** Why a follower could not sign if it became a validator now. */
  readonly obstacle?: string
  readonly obstacleCode?: (typeof signingCodes)[number]
}

export interface PeerView {
  readonly peerId: PeerId
  readonly address: string
  readonly direction: 'inbound' | 'outbound'
  /** The peer's index if it is a validator's node. */
  readonly validator: ValidatorIndex | null
  /** Its final height, if it has reported one. */
  readonly finalHeight: Height | null
  /** Round trip of the last ping or request; null before the first. */
  readonly latencyMs: number | null
}

/** How the network is, as this node sees it. */
export interface HealthView {
  /** `weak`: fewer may fail than usual. `halted`: nothing can become final now. `behind`: this node is not ready. */
  readonly state: 'well' | 'weak' | 'halted' | 'behind'
  /** The same in words: what waits, who is away, how many more may fail. */
  readonly sentence: string
}

/** A problem of docs/run/watch.md that needs the operator. */
export interface AlarmView {
  readonly name: string
  readonly problem: string
  readonly remedy: string
}

export interface StatusView {
  readonly health: HealthView
  readonly alarms: readonly AlarmView[]
  readonly chainId: string
  readonly genesisHash: Hash
  /** Version of this software. */
  readonly version: string
  /** Number of the newest rules that it knows. */
  readonly protocol: number
  readonly faultModel: FaultModel
  /** The protocol version in effect at the next height. */
  readonly rules: number
  /** Blocks per era; 0 if the chain has no eras. */
  readonly eraBlocks: number
  readonly peerId: PeerId
  /** This node's index in the validator set; null if it only follows. */
  readonly validator: ValidatorIndex | null
  /** Height of the first whole block that this node has. */
  readonly firstHeight: Height
  readonly finalHeight: Height
  readonly finalBlockId: BlockId
  readonly finalBlockTime: TimeMs
  /** 32 zero bytes for the empty trie. */
  readonly stateRoot: Hash
  /** Current height and view. */
  readonly height: Height
  readonly view: View
  readonly peerCount: number
  readonly permissioned: boolean
  /** Only at a permissioned node. */
  readonly allows?: { readonly validators: number; readonly listedPeers: number }
  readonly startedAt: TimeMs
  readonly signing: SigningView
  /** Undefined if it is a validator and stays one, or never was. */
  readonly membership?: MembershipView
  /** Problems that need the operator's attention. */
  readonly warnings: readonly WarningView[]
  readonly synchrony?: SynchronyView
}

/** Figures of the last ten minutes, only in the synchronous model. */
export interface SynchronyView {
  /** D: the longest delay between honest validators that genesis allows. */
  readonly deltaMs: number
  /** Power of this validator and those that answer it within D. */
  readonly reachedPower: number
  /** Longest round trip to any validator. */
  readonly longestDelayMs: number
  /** Longest time for which this node's process stood still. */
  readonly longestPauseMs: number
  /** How often this validator took itself for away since its start. */
  readonly timesAway: number
}

/** A validator that comes or goes. */
export interface MembershipView {
  readonly state: 'joins' | 'leaves' | 'left'
  /** First height of its new state. */
  readonly from: Height
  /** Whether it is safe to stop this node. */
  readonly mayStop: boolean
  /** The same in words: "becomes a validator at height 9". */
  readonly reason: string
}

export const warningCodes = [
  /** The chain has newer rules than this release knows, or will have them. */
  'outdated',
  'clock-behind',
  'clock-ahead',
  'genesis-in-future',
  'genesis-in-past',
  /** Only in the synchronous model. */
  'delays-near-bound',
  'delays-above-bound',
  /** Only at a permissioned node. */
  'open-peer',
  'former-validator-allowed',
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
  /** Two blocks of one height are final, and the operator has to choose (synchronous model). */
  'forked',
  /** The chain has newer rules than this release knows. */
  'outdated',
] as const
export type NotReadyCode = (typeof notReadyCodes)[number]

export type Readiness =
  | { readonly isReady: true }
  /** Why not, in one plain sentence, and as programs read it. */
  | { readonly isReady: false; readonly reason: string; readonly code: NotReadyCode }

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const
export type LogLevel = (typeof logLevels)[number]

/** View for the operator of the node. */
export interface OperatorView {
  readonly alarms: readonly AlarmView[]
  /** Validators and bootstrap peers whose last dial failed. */
  readonly unreachable: readonly {
    readonly peerId: PeerId | null
    readonly validator: ValidatorIndex | null
    readonly address: string
    readonly reason: string
  }[]
  /** The latest peers that this permissioned node refused, newest first. */
  readonly refused: readonly { readonly peerId: PeerId; readonly host: string; readonly time: TimeMs }[]
  readonly disk: { readonly freeBytes: number; readonly daysLeft: number | null }
  readonly logLevel: LogLevel
}

/** Phases of a height, in order. `collect`: from the first pool commitment to a quorum of them. `propose`: to the first
 *  proposal. `notarize`: to its notarization. `finalize`: to a quorum of finalize votes. `store`: to the block on
 *  disk. */
export const phases = ['collect', 'propose', 'notarize', 'finalize', 'store'] as const
export type Phase = (typeof phases)[number]

/** Present state of the height that validators work on, as this node sees it. */
export interface ProgressView {
  readonly height: Height
  readonly view: View
  readonly leader: ValidatorIndex | null
  /** Null while nothing waits for a block. */
  readonly phase: Phase | null
  readonly phaseMs: number
  /** Validators whose pool commitment, notarize and finalize votes this node has. */
  readonly committed: readonly ValidatorIndex[]
  readonly notarized: readonly ValidatorIndex[]
  readonly finalized: readonly ValidatorIndex[]
  /** Validators to which this node is connected, and itself. */
  readonly connected: readonly ValidatorIndex[]
  /** Those, and validators whose heartbeats or votes other nodes relay. */
  readonly online: readonly ValidatorIndex[]
}

/** A final block at a glance. */
export interface HeightSummary {
  readonly height: Height
  readonly id: BlockId
  readonly time: TimeMs
  readonly view: View
  readonly leader: ValidatorIndex
  readonly messageCount: number
  /** Validators whose pool commitments the leader attached, and whose finalize votes this node keeps of it. */
  readonly attached: readonly ValidatorIndex[]
  readonly voted: readonly ValidatorIndex[]
  /** Milliseconds that each phase took on this node; null where block sync brought the block, or it is long ago. */
  readonly phases: Readonly<Partial<Record<Phase, number>>> | null
}
