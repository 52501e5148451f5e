// The description of a run: plain data that a seed decides, so that it can be printed, reduced and run again.
import type { ReplicaSettings } from '../replica/index.ts'
import type { FaultModel, Genesis, Message, ProtocolLimits } from '../types/index.ts'
import type { Distance } from './world/network-conditions.ts'

/** Names of lies; each is a file of byzantine/. */
type LieName = string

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
    | { readonly kind: 'loss'; readonly rate: number; readonly forMs: number }
    | { readonly kind: 'duplication'; readonly rate: number; readonly forMs: number }
    | { readonly kind: 'reordering'; readonly rate: number; readonly maxMs: number; readonly forMs: number }
    | { readonly kind: 'slow-node'; readonly node: number; readonly lagMs: number; readonly forMs: number }
    | { readonly kind: 'clock-jump'; readonly node: number; readonly byMs: number }
    | { readonly kind: 'disk-full'; readonly node: number; readonly forMs: number }
    /** A byte of the database flips, and the node notices. Its operator deletes the database and starts again with the
     *  intact record. */
    | { readonly kind: 'flipped-byte'; readonly node: number; readonly forMs: number }
    /** As `flipped-byte`, but the node makes its new database of the old one. `lost`: share of the batches that cannot be
     *  read there. */
    | {
        readonly kind: 'damaged-database'
        readonly node: number
        readonly lost: number
        readonly forMs: number
      }
    /** A byte of the signing record flips. The node must refuse to run or to sign. */
    | { readonly kind: 'flipped-record-byte'; readonly node: number; readonly forMs: number }
    /** An old copy of the database, from `agoMs` before, replaces it; with `withRecord` an old record too. */
    | {
        readonly kind: 'stale-database'
        readonly node: number
        readonly agoMs: number
        readonly withRecord: boolean
        /** All others are asked (protocol D6), so an old record makes no liar. */
        readonly isFoundOut?: boolean
        readonly forMs: number
      }
    /** An old copy of the signing record replaces it, and the database stays. The node must sign nothing. */
    | { readonly kind: 'stale-record'; readonly node: number; readonly agoMs: number; readonly forMs: number }
    /** The signing record of the node or of its signer is lost, perhaps with the database. The operator types `diseq
     *  signing resume`. */
    | {
        readonly kind: 'lost-record'
        readonly node: number
        readonly withDatabase: boolean
        /** With `--now`. */
        readonly isDecided: boolean
        readonly forMs: number
      }
    /** The operator types `diseq signing start-over`, although the record is whole. */
    | { readonly kind: 'start-over'; readonly node: number; readonly forMs: number }
    /** The validator moves to another machine, by an export and an import of its record. */
    | { readonly kind: 'move'; readonly node: number; readonly withDatabase: boolean; readonly forMs: number }
    /** The node cannot reach its signer. */
    | { readonly kind: 'signer-cut'; readonly node: number; readonly forMs: number }
    /** A bit of a stored block flips, and a client reads that block. */
    | { readonly kind: 'flipped-bit'; readonly node: number }
    /** The operator gets a checkpoint from an honest node. It counts from the next start on. */
    | { readonly kind: 'checkpoint'; readonly node: number }
    /** The node is down from then on. */
    | { readonly kind: 'gone'; readonly node: number }
  )

export interface Submission {
  readonly atMs: number
  readonly node: number
  readonly messages: readonly Message[]
  /** One block has to take the messages together. */
  readonly isGroup?: boolean
  /** Most blocks until they are final. It needs `checksWaits`. */
  readonly withinBlocks?: number
}

export interface ByzantineValidator {
  readonly node: number
  readonly lies: readonly LieName[]
}

/** Validators and limits that the operators of a run want from some time on. */
export interface SetWish {
  readonly atMs: number
  /** By node; 0 for those that are no validators. */
  readonly powers: readonly number[]
  /** Absent if they stay. */
  readonly limits?: ProtocolLimits
  /** Newer rules than before. */
  readonly protocol?: number
  /** Length of eras, from the first one on. */
  readonly eraBlocks?: number
  /** The operators ask before `atMs` if an era begins within so many blocks. */
  readonly blocksBeforeEra?: number
}

/** A node whose operator installs the newest release only at this time. */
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
  /** Frames may take longer than D. Forks are possible then, and have to convict. */
  readonly isOverdue?: boolean
  readonly limits: ProtocolLimits
  /** Absent for a chain that starts with protocol 1. */
  readonly genesisRules?: Pick<Genesis, 'protocol' | 'eraBlocks'> | undefined
  readonly settings: ReplicaSettings
  readonly hasRealCrypto: boolean
  /** Every trie answers at once. Otherwise the seed gives half of the processes one that answers late, like a thread. */
  readonly hasPromptTries?: boolean
  readonly distance: Distance
  /** Wall time minus true time of each node at the start. */
  readonly clockOffsetsMs: readonly number[]
  /** Number of nodes that are not validators. */
  readonly observers: number
  /** Number of further nodes, which begin as no validators. */
  readonly newcomers: number
  /** In order of time. Each waits for the one before. */
  readonly setWishes: readonly SetWish[]
  readonly lateUpgrades?: readonly LateUpgrade[]
  /** Whether validators that left for good are switched off as soon as they may be. */
  readonly leaversGo?: boolean
  /** Observers that stand by for a validator. Both ask one signer. */
  readonly standbys?: readonly { readonly node: number; readonly validator: number }[]
  /** Validators with one node and a signer. */
  readonly signers?: readonly number[]
  /** Operators do what the status of their nodes says, and every validator has to sign in the end. `mayDecide`: rule D9
   *  may need one of them. */
  readonly operators?: { readonly mayDecide: boolean }
  /** The faults make a fork, and operators choose a side after `healMs`. */
  readonly hasFork?: boolean
  /** Nodes with `history: eras`. */
  readonly eraNodes?: readonly number[]
  /** Groups of nodes that are connected to each other; gossip carries frames further. By default all nodes are one group. */
  readonly links?: readonly (readonly number[])[]
  /** After `healMs` nothing but load delays a message, so every wait has a bound (checks/waits.ts). */
  readonly checksWaits?: boolean
  readonly liars: readonly ByzantineValidator[]
  /** In order of time. All temporary faults end before `healMs`. */
  readonly faults: readonly Fault[]
  readonly submissions: readonly Submission[]
  /** From then on the network is timely and every node that is not gone for good is up. */
  readonly healMs: number
  /** Time after healing within which all accepted messages have to become final. */
  readonly settleMs: number
}

export type FaultKind = Fault['kind']
