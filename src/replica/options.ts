// Everything that a replica needs to run: its settings, and its disk, keys, network and clock.
import type { ChainStore } from '../storage/index.ts'
import type { StateTrie, TrieSettings } from '../trie/index.ts'
import type { SyncPorts } from '../sync/index.ts'
import type { Checkpoint, Genesis } from '../types/index.ts'
import type { OldBlocks } from './sync/old-blocks.ts'
import type { AttesterStore, AttestingKey, Clock, Keys, Log, Transport, Verifier } from './ports.ts'
import type { ValidatorSets } from './validator-sets.ts'
import type { Schemes } from './signature-schemes.ts'
import type { ForkStore } from './synchronous/forks.ts'
import type { Pace } from './voting/core-timers.ts'
import type { StepObserver } from './voting/driver.ts'
import type { AnySigning } from './signing/signing.ts'

/** Settings from the node's configuration. */
export interface ReplicaSettings extends Pace {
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
  /** Block that the operator trusts from elsewhere; `sets` has its validators. */
  readonly checkpoint?: Checkpoint | undefined
  readonly settings: ReplicaSettings
  readonly store: ChainStore
  /** Only the simulator sets them: small ones, so that short runs have checkpoints too. */
  readonly trieSettings?: TrieSettings
  /** By default the trie runs in this thread. */
  readonly openTrie?: (
    options: TrieSettings & { readonly store: ChainStore },
    onMissing?: () => void,
  ) => Promise<StateTrie>
  readonly keys: Keys
  /** Undefined if the node only follows and signs nothing. */
  readonly signing: AnySigning | undefined
  /** Undefined if the node does not sign for contracts on Ethereum. */
  readonly attestingKey?: AttestingKey | undefined
  /** By default the lists of attesters are forgotten with the process. */
  readonly attesterStore?: AttesterStore
  readonly transport: Transport
  readonly verifier: Verifier
  /** By default the native schemes. */
  readonly schemes?: Schemes
  /** Blocks of a damaged database that is being repaired. */
  readonly oldBlocks?: OldBlocks | undefined
  /** Verifies parts of a block of block sync ahead. Without it nothing is verified ahead. */
  readonly verifyAhead?: SyncPorts['verifyAhead']
  /** Minimum era length; defaults to the production minimum. */
  readonly fewestEraBlocks?: number | undefined
  readonly clock: Clock
  readonly log: Log
  /** Called after a broken invariant or a failed disk. The process has to stop. */
  readonly onFatal: (error: unknown) => void
  /** Called after each step of the core, for metrics. */
  readonly observe?: StepObserver
  /** Only for the synchronous model: forks on disk. By default they are forgotten with the process. */
  readonly forks?: ForkStore
  /** Only for the synchronous model: whether this validator reaches a quorum's power in time. By default those that it
   *  is connected to count. */
  readonly reachesQuorum?: () => boolean
}
