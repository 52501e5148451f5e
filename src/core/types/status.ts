// What a node reports about itself and its peers. The node's own views
// (node/api/node-views.ts) are derived from these types, and the API's schemas must have the same fields.
import type { BlockId, Hash, PeerId } from './primitives.ts'

/** Whether a validator is signing, and if not, why. */
export interface SigningStatus {
  readonly isSigning: boolean
  /** Machine-readable code. The node's /openapi.json lists all codes. */
  readonly code: string
  /** Human-readable form of the code. */
  readonly reason: string
  /** Why a follower could not sign if it became a validator now. */
  readonly obstacle?: string
  /** Machine-readable form of `obstacle`. */
  readonly obstacleCode?: string
}

export interface NodeStatus {
  /** The network's health, as seen by the node. */
  readonly health: {
    /** `weak`: fault tolerance is reduced. `halted`: no block can be finalized. `behind`: this node is not ready. */
    readonly state: 'well' | 'weak' | 'halted' | 'behind'
    readonly sentence: string
  }
  /** Problems that require operator action. */
  readonly alarms: readonly { readonly name: string; readonly problem: string; readonly remedy: string }[]
  readonly faultModel: string
  /** The protocol version in effect at the next height. */
  readonly rules: number
  /** Blocks per era; 0 if the chain has no eras. */
  readonly eraBlocks: number
  readonly chainId: string
  readonly genesisHash: Hash
  readonly version: string
  /** The latest protocol version that the node supports. */
  readonly protocol: number
  readonly peerId: PeerId
  /** The node's validator index; null for a follower. */
  readonly validator: number | null
  /** The oldest block that the node retains. */
  readonly firstHeight: number
  readonly finalHeight: number
  readonly finalBlockId: BlockId
  /** Milliseconds since the Unix epoch, like all times here. */
  readonly finalBlockTime: number
  /** 32 zero bytes for the empty trie. */
  readonly stateRoot: Hash
  /** Current height and view. */
  readonly height: number
  readonly view: number
  readonly isReady: boolean
  /** Why the node is not ready. */
  readonly reason?: string
  /** Machine-readable reason: catching-up, no-validators, no-quorum, disk-stalled, forked or outdated. */
  readonly reasonCode?: string
  /** Signing status of the node's own voting key. */
  readonly signing: SigningStatus
  /** Problems that need the operator's attention. */
  readonly warnings: readonly { readonly code: string; readonly reason: string }[]
  /** Open change requests that await a `diseq validators` command from the node's operator. */
  readonly changeRequests?: readonly {
    readonly id: string
    readonly summary: string
    /** Who has signed it. */
    readonly signedBy: string
    readonly action: string
  }[]
  /** Present only if the node is joining, is leaving or has left the validator set. */
  readonly membership?: {
    readonly state: 'joins' | 'leaves' | 'left'
    /** First height of this state. */
    readonly from: number
    /** Whether it is safe to stop this node. */
    readonly mayStop: boolean
    readonly reason: string
  }
  /** The keys that rotations have replaced, by their directories in `keys/retired`; absent if there are none. */
  readonly retiredKeys?: readonly {
    readonly name: string
    readonly mayDelete: boolean
    readonly reason: string
  }[]
  /** Delays over the last ten minutes; only in the synchronous fault model. */
  readonly synchrony?: {
    /** The genesis file's bound on the delay between honest validators. */
    readonly deltaMs: number
    /** Voting power that responds within that bound, including the node's own. */
    readonly reachedPower: number
    /** Longest round trip to a validator. */
    readonly longestDelayMs: number
    /** The node's longest local stall. */
    readonly longestPauseMs: number
    /** How many times since startup the validator has considered itself offline and paused voting. */
    readonly timesAway: number
  }
  readonly peerCount: number
  /** The node's resident memory without mapped files, and its container's limit or else the machine's memory. Absent
   *  without the right to read everything. */
  readonly memory?: { readonly usedBytes: number; readonly limitBytes: number } | undefined
  /** Whether the node connects only to validators and listed peers. */
  readonly permissioned: boolean
  readonly guards?: GuardsReply | undefined
  /** Whether the node says that it signs attester lists, with `attest: on` or `blocks`. */
  readonly attests?: boolean | undefined
  /** Whether the node skips blocks when it is far behind. */
  readonly usesStateSync?: boolean
  /** Time of the node's oldest block. */
  readonly firstBlockTime?: number | undefined
  /** The block rate over the last 256 blocks. */
  readonly blocksPerDay?: number | undefined
  /** What the node retains: `all`, `eras`, or a period such as `30d`. */
  readonly history?: string
  /** The disk that will be full first. Requires the same right as `memory`. */
  readonly disk?:
    | {
        readonly freeBytes: number
        readonly growthBytesPerDay: number | null
        readonly daysLeft: number | null
      }
    | undefined
  /** The last scheduled backup that reached its repository, if the node has such backups. Requires the same right as
   *  `memory`. */
  readonly backup?:
    | {
        /** Null before the first. */
        readonly time: number | null
        /** Since then, or since backups were set up. */
        readonly ageMs: number
        readonly problem: string | null
        /** Why the last backup removed no old snapshots, if that is no failure. */
        readonly note?: string
      }
    | undefined
  /** Present only if the node is permissioned. */
  readonly allows?: { readonly validators: number; readonly listedPeers: number }
  /** Present only if the node denies validators by name. */
  readonly deniedNames?: readonly string[]
  readonly pool: {
    readonly messageCount: number
    readonly sizeBytes: number
    /** The limit on `sizeBytes`. */
    readonly maxBytes: number
  }
  readonly startedAt: number
}

export interface PeerReply {
  readonly peerId: PeerId
  readonly address: string
  /** The peer's validator index; null for a follower. */
  readonly validator: number | null
  /** Its final height, if it has reported one. */
  readonly finalHeight: number | null
  /** What the peer announces. Absent until it has. */
  readonly guards?: GuardsReply | undefined
  /** Whether the node says that it signs attester lists, with `attest: on` or `blocks`. */
  readonly attests?: boolean | undefined
}

/** How a node keeps outsiders out. */
interface GuardsReply {
  readonly permissioned: boolean
  readonly accounts?: boolean | undefined
  readonly closed?: boolean | undefined
}
