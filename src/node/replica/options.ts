// A replica's settings and dependencies: disk, keys, network and clock.
import type { ChainStore } from '../../state/storage/index.ts'
import type { StateTrie, TrieSettings } from '../../core/trie/index.ts'
import type { SyncPorts } from '../../core/sync/index.ts'
import type { Checkpoint, Genesis } from '../../core/types/index.ts'
import type { ExecutionOptions } from './blocks/execution.ts'
import type { OldBlocks } from './sync/old-blocks.ts'
import type {
  AttesterStore,
  AttestingKey,
  FormerAttester,
  Clock,
  Keys,
  Log,
  Transport,
  Verifier,
} from './ports.ts'
import type { ValidatorSets } from './validator-sets.ts'
import type { Schemes } from './signature-schemes.ts'
import type { ForkStore } from './synchronous/forks.ts'
import type { Pace } from './voting/core-timers.ts'
import type { StepObserver } from './voting/driver.ts'
import type { AnySigning } from './signing/signing.ts'

/** Settings from the node's configuration. */
export interface ReplicaSettings extends Pace {
  /** The rest between blocks. 0: none. Absent: it depends on the block. The synchronous model never rests. */
  readonly blockIntervalMs?: number | undefined
  readonly statusIntervalMs: number
  readonly poolMaxBytes: number
  readonly poolMaxBatches: number
  readonly batchMaxDelayMs: number
  readonly batchMaxBytes: number
  readonly backlogMaxMs: number
}

export interface ReplicaOptions {
  readonly genesis: Genesis
  /** Validator sets of the chain in `store`. The replica keeps them up to date. */
  readonly sets: ValidatorSets
  /** A block that the operator trusts. `sets` includes that block's validators. */
  readonly checkpoint?: Checkpoint | undefined
  readonly settings: ReplicaSettings
  readonly store: ChainStore
  /** Only the simulator sets these, to small values, so that the trie writes checkpoints in short runs too. */
  readonly trieSettings?: TrieSettings
  /** Opens the state trie. By default the trie runs in this thread. */
  readonly openTrie?: (
    options: TrieSettings & { readonly store: ChainStore },
    onMissing?: () => void,
  ) => Promise<StateTrie>
  readonly newPace?: ExecutionOptions['newPace']
  readonly keys: Keys
  /** Undefined on a follower, which signs nothing. */
  readonly signing: AnySigning | undefined
  /** Undefined if the node does not sign for contracts on Ethereum. */
  readonly attestingKey?: AttestingKey | undefined
  /** Whether it signs nothing for an inbox, because it may prune the blocks that follow. */
  readonly declinesRanges?: boolean | undefined
  readonly retiredKeys?: readonly FormerAttester[] | undefined
  /** Persists the lists of validators that sign for Ethereum. By default the lists are kept in memory only. */
  readonly attesterStore?: AttesterStore
  readonly transport: Transport
  readonly verifier: Verifier
  /** The signature scheme and VRF. Defaults to the native implementations. */
  readonly schemes?: Schemes
  /** Blocks of a damaged database that is being repaired. */
  readonly oldBlocks?: OldBlocks | undefined
  /** Pre-verifies parts of a block during block sync. If omitted, nothing is pre-verified. */
  readonly verifyAhead?: SyncPorts['verifyAhead']
  /** Minimum length of an era, in blocks; defaults to the production minimum. */
  readonly fewestEraBlocks?: number | undefined
  readonly clock: Clock
  readonly log: Log
  /** Called on an invariant violation or a disk failure. The process must stop. */
  readonly onFatal: (error: unknown) => void
  /** Called after each step of the consensus core, for metrics. */
  readonly observe?: StepObserver
  /** Synchronous model only: persists forks. By default they are kept in memory only. */
  readonly forks?: ForkStore
  /** Synchronous model only: whether this validator can reach a quorum in time. Defaults to counting the connected
   *  validators. */
  readonly reachesQuorum?: () => boolean
}
