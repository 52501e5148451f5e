// A scenario describes a run as plain data, derived from a seed, so that it can be printed, shrunk and replayed.
import type { ReplicaSettings } from '../node/replica/index.ts'
import type { FaultModel, Genesis, Message, ProtocolLimits, VoteKind } from '../core/types/index.ts'
import type { HardwareSpec } from './world/hardware.ts'
import type { Distance } from './world/network-conditions.ts'

/** The name of a Byzantine behavior; each is a file in byzantine/. */
type BehaviourName = string

export type Link = readonly [number, number]

/** The duration of a fault that never ends. */
export const forGoodMs = Number.MAX_SAFE_INTEGER

/** A quorum of every validator set, and the paths that join them. */
export interface HealedPaths {
  readonly nodes: readonly number[]
  readonly links: readonly Link[]
}

export type Fault =
  /** Milliseconds since the start of the run. */
  { readonly atMs: number } & (
    | {
        readonly kind: 'crash'
        readonly node: number
        /** Now, or at the next write after `skip` others. */
        readonly moment: 'now' | 'before-write' | 'after-write'
        readonly skip: number
        readonly losesPower: boolean
        readonly forMs: number
      }
    /** Each group receives only its own frames. */
    | { readonly kind: 'partition'; readonly groups: readonly (readonly number[])[]; readonly forMs: number }
    | {
        readonly kind: 'one-way-cut'
        readonly from: readonly number[]
        readonly to: readonly number[]
        readonly forMs: number
      }
    /** In both directions. `isSilent`: the nodes keep their connection, and their requests time out. */
    | {
        readonly kind: 'link-cut'
        readonly links: readonly Link[]
        readonly isSilent: boolean
        readonly forMs: number
      }
    /** Gossip loses all frames, even on healed paths. Direct streams, requests and heartbeats still work. */
    | { readonly kind: 'gossip-loss'; readonly forMs: number }
    | { readonly kind: 'loss'; readonly rate: number; readonly forMs: number }
    /** These nodes' messages of some kinds are all lost. */
    | {
        readonly kind: 'selective-loss'
        readonly lost: readonly ('proposal' | VoteKind | 'view request')[]
        readonly from: readonly number[]
        readonly forMs: number
      }
    | { readonly kind: 'duplication'; readonly rate: number; readonly forMs: number }
    | { readonly kind: 'reordering'; readonly rate: number; readonly maxMs: number; readonly forMs: number }
    | { readonly kind: 'slow-node'; readonly node: number; readonly lagMs: number; readonly forMs: number }
    /** Added to each fsync, to the CPU time of each received frame, or to each frame in either direction. */
    | {
        readonly kind: 'slow-disk' | 'slow-cpu' | 'slow-link'
        readonly node: number
        readonly delayMs: number
        readonly forMs: number
      }
    | { readonly kind: 'clock-jump'; readonly node: number; readonly byMs: number }
    | { readonly kind: 'disk-full'; readonly node: number; readonly forMs: number }
    /** A byte of the database flips, and the node detects it. Its operator deletes the database and restarts with the
     *  intact signing record. */
    | { readonly kind: 'flipped-byte'; readonly node: number; readonly forMs: number }
    /** Like `flipped-byte`, but the node rebuilds its database from the old one. `lost`: the fraction of batches that
     *  are unreadable. */
    | {
        readonly kind: 'damaged-database'
        readonly node: number
        readonly lost: number
        readonly forMs: number
      }
    /** A byte of the signing record flips. The node must refuse to run or to sign. */
    | { readonly kind: 'flipped-record-byte'; readonly node: number; readonly forMs: number }
    /** The database is rolled back to a copy from `agoMs` earlier; with `withRecord`, so is the signing record. */
    | {
        readonly kind: 'stale-database'
        readonly node: number
        readonly agoMs: number
        readonly withRecord: boolean
        /** All other validators are queried (protocol D6), so the stale record does not make the node Byzantine. */
        readonly isFoundOut?: boolean
        readonly forMs: number
      }
    /** The signing record is rolled back to an old copy, but the database is not. The node must not sign. */
    | { readonly kind: 'stale-record'; readonly node: number; readonly agoMs: number; readonly forMs: number }
    /** The signing record of the node or its signer is lost, possibly with the database. The operator runs `diseq
     *  signing resume`. */
    | {
        readonly kind: 'lost-record'
        readonly node: number
        readonly withDatabase: boolean
        /** With `--now`. */
        readonly isDecided: boolean
        readonly forMs: number
      }
    /** The operator runs `diseq signing resume`, although the record is intact. */
    | { readonly kind: 'start-over'; readonly node: number; readonly forMs: number }
    /** The validator moves to another machine with its signing record. */
    | { readonly kind: 'move'; readonly node: number; readonly withDatabase: boolean; readonly forMs: number }
    /** The node's signer is killed: now, or at the next write after `skip` others. */
    | {
        readonly kind: 'signer-crash'
        readonly node: number
        readonly moment: 'now' | 'before-write' | 'after-write'
        readonly skip: number
        readonly forMs: number
      }
    /** The node's signer is rolled back to a copy from `agoMs` earlier. With `isResumed`, the operator runs `diseq
     *  signing resume` before starting it. */
    | {
        readonly kind: 'stale-signer'
        readonly node: number
        readonly agoMs: number
        readonly isResumed: boolean
        readonly forMs: number
      }
    /** The node cannot reach its signer. */
    | { readonly kind: 'signer-cut'; readonly node: number; readonly forMs: number }
    /** A bit of a stored block flips, and a client reads that block. */
    | { readonly kind: 'flipped-bit'; readonly node: number }
    /** The operator gets a checkpoint from an honest node. It takes effect at the next start. */
    | { readonly kind: 'checkpoint'; readonly node: number }
    /** The node goes down permanently. */
    | { readonly kind: 'gone'; readonly node: number }
  )

export interface Submission {
  readonly atMs: number
  readonly node: number
  readonly messages: readonly Message[]
  /** One block must include the messages atomically. */
  readonly isGroup?: boolean
  /** The maximum number of blocks until they are final. Requires `checksWaits`. */
  readonly withinBlocks?: number
}

export interface ByzantineValidator {
  readonly node: number
  readonly lies: readonly BehaviourName[]
  /** It also stalls, with exactly these parameters. */
  readonly tactics?: Tactics
}

/** How a validator slows the chain (byzantine/staller.ts). 0 turns a tactic off. */
export interface Tactics {
  /** Delay of its proposal while every honest validator gives it the full timeout, and otherwise. */
  readonly trustedDelayMs: number
  readonly distrustedDelayMs: number
  /** Turns in which it behaves, after each slow one. */
  readonly timelyTurns: number
  /** The members of the coalition take turns at being slow leaders, for this many blocks each. */
  readonly shiftBlocks: number
  /** As leader, it makes this many honest validators vote to nullify, and withholds its finalize vote. */
  readonly splits: number
  readonly commitDelayMs: number
  /** Delay of its votes and certificates. */
  readonly voteDelayMs: number
  /** It delays commitments and votes only when one of this many honest validators leads, so that they look slow. */
  readonly victims: number
  /** It always has a batch pending, which it sends to only this many honest validators. 0: it makes none. */
  readonly batchesTo: number
  /** The honest validators that do not get its proposals. */
  readonly unproposed: number
  /** The time over which it spreads a reply, and the share by which that grows until the requester gives up. */
  readonly replyDelayMs: number
  readonly replyGrowth: number
  /** Added to each delayed reply. */
  readonly paddingBytes: number
  /** If 1, its replies have no batches. */
  readonly emptyReplies: number
  /** By this much it overstates its round trip. */
  readonly statusDelayMs: number
  /** If 1, it requests every commitment of every proposal. */
  readonly falseRequests: number
}

/** A planned change of validators and limits, which the operators request from `atMs` on. */
export interface PlannedChange {
  readonly atMs: number
  /** By node; 0 for non-validators. */
  readonly powers: readonly number[]
  /** Absent if unchanged. */
  readonly limits?: ProtocolLimits
  /** A protocol upgrade. */
  readonly protocol?: number
  /** Blocks per era, from the first era on. */
  readonly eraBlocks?: number
  /** The operators submit before `atMs` if an era starts within this many blocks. */
  readonly blocksBeforeEra?: number
}

/** A node that is not upgraded to the latest release until this time. */
interface LateUpgrade {
  readonly node: number
  readonly atMs: number
}

export interface Scenario {
  readonly seed: number
  readonly powers: readonly number[]
  readonly faultModel: FaultModel
  /** The delay bound D; synchronous model only. */
  readonly deltaMs?: number
  /** Frames may take longer than D. Forks are then possible, and must yield evidence against the culprits. */
  readonly isOverdue?: boolean
  readonly limits: ProtocolLimits
  /** Absent for a chain that starts with protocol 1. */
  readonly genesisRules?: Pick<Genesis, 'protocol' | 'eraBlocks'> | undefined
  readonly settings: ReplicaSettings
  /** By node, in place of the block interval of `settings`. `null` keeps that. */
  readonly blockIntervalsMs?: readonly (number | null)[]
  readonly hasRealCrypto: boolean
  /** Every trie responds immediately. Otherwise, half of the processes get one that responds late, like a worker
   *  thread. */
  readonly hasImmediateTries?: boolean
  readonly distance: Distance
  /** As between real nodes, a pool commitment goes at once only to the leader, and to the others with the next frame. */
  readonly holdsCommitments?: boolean
  /** As between real validators that are all linked, each builds view 0's certificates from the votes, and none is
   *  sent. The synchronous model always sends them. */
  readonly omitsCertificates?: boolean
  /** Every machine's write cost and bandwidth. */
  readonly hardware?: HardwareSpec
  /** Overrides the size above which proposals are sent by reference. */
  readonly referenceThresholdBytes?: number
  /** Each node's initial clock skew: wall-clock time minus true time. */
  readonly clockOffsetsMs: readonly number[]
  /** Number of nodes that are not validators. */
  readonly observers: number
  /** Number of additional nodes that start as non-validators. */
  readonly incoming: number
  /** In chronological order. Each waits for the previous one. */
  readonly plannedChanges: readonly PlannedChange[]
  readonly lateUpgrades?: readonly LateUpgrade[]
  /** Whether validators that have left permanently are shut down as soon as it is safe. */
  readonly stopsOutgoing?: boolean
  /** Observers that act as a validator's standby. Both nodes use the same remote signer. */
  readonly standbys?: readonly { readonly node: number; readonly validator: number }[]
  /** Validators with one node and a remote signer. */
  readonly signers?: readonly number[]
  /** Operators follow the advice in their nodes' status, and every validator must be signing by the end. `mayDecide`:
   *  rule D9 may require an operator's decision. */
  readonly operators?: { readonly mayDecide: boolean }
  /** The faults cause a fork, and operators choose a branch after `healMs`. */
  readonly hasFork?: boolean
  /** Nodes that prune. */
  readonly eraNodes?: readonly number[]
  /** Those of them that have a retention period. */
  readonly retention?: readonly { readonly node: number; readonly ms: number }[]
  /** The topology, as fully connected groups of nodes; gossip relays frames and heartbeats between groups. By default
   *  a full mesh. */
  readonly links?: readonly (readonly number[])[]
  /** The liveness mode: at `healMs` these nodes and links heal, and elsewhere faults of `forGoodMs` remain. Only these
   *  nodes have to make progress. */
  readonly healed?: HealedPaths
  /** After `healMs`, only load delays a message, so every wait is bounded (checks/waits.ts). */
  readonly checksWaits?: boolean
  /** For a run without faults: how long after its acknowledgement a message may be overtaken (checks/fairness.ts). */
  readonly overtakingMaxMs?: number
  /** Random faults may leave nothing to check, as when every client meets a crashed node. In a script that is an
   *  error. */
  readonly mayBeVacuous?: boolean
  /** After the run, this many nodes meet an adversary with the keys of all former validators (former-keys/). */
  readonly longRangeVictims?: number
  readonly byzantine: readonly ByzantineValidator[]
  /** In chronological order. All temporary faults end before `healMs`. */
  readonly faults: readonly Fault[]
  readonly submissions: readonly Submission[]
  /** From this time on, the network is synchronous and every node that is not permanently down is up. */
  readonly healMs: number
  /** The time after healing within which all accepted messages must become final. */
  readonly settleMs: number
}

export type FaultKind = Fault['kind']
