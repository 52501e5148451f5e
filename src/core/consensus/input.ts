// Inputs to the consensus core. Network inputs are already verified and belong to the current height or the next.
import type { Thresholds } from '../quorum/index.ts'
import type {
  Block,
  BlockId,
  Certificate,
  Height,
  PoolCommitment,
  Proposal,
  Statement,
  ValidatorIndex,
  Verified,
  View,
  Vote,
  WithVerified,
} from '../types/index.ts'

/** A timer of the current height, started by an output. */
export type Timer =
  | { readonly kind: 'view'; readonly height: Height; readonly view: View }
  | { readonly kind: 'finalize'; readonly height: Height; readonly view: View }
  | { readonly kind: 'grace'; readonly height: Height }
  | { readonly kind: 'empty-block'; readonly height: Height }

/** The voting powers and quorum thresholds of one height. */
export interface Voters {
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  /** This node's validator index. A node without an index only observes and never signs. */
  readonly self?: ValidatorIndex
}

/** Consensus parameters for one height, derived from the previous block. */
export interface HeightContext {
  readonly height: Height
  /** The order in which validators lead the views of this height (`leaderOrder`). */
  readonly leaders: readonly ValidatorIndex[]
  /** Validators that a leader does not wait for (L2). */
  readonly demoted: ReadonlySet<ValidatorIndex>
  /** Whether this node's validator is demoted only for being absent: no recent block attaches its pool commitment
   *  (K3). */
  readonly isAbsent?: boolean
  readonly voters: Voters
  /** Validators of the next height, whose commitments are issued and collected in advance (K3). */
  readonly nextVoters: Voters
  /** Whether a block is due even with an empty pool, because the validator set changes at the next height (S6). */
  readonly isBlockDue?: boolean
}

/** State of the height as loaded from disk at startup. */
export interface RestoredHeight {
  readonly certificates: readonly Verified<Certificate>[]
  readonly blocks: readonly Block[]
  /** Our own commitments for this height and the next. */
  readonly commitments: readonly Verified<PoolCommitment>[]
  /** Our own votes and proposals for this height, from the double-sign protection record. */
  readonly votes: readonly Verified<Vote>[]
  readonly proposals: readonly Verified<Proposal>[]
}

export type Input =
  | { readonly kind: 'start-height'; readonly context: HeightContext; readonly restored?: RestoredHeight }
  | WithVerified<Statement>
  | { readonly kind: 'certificate'; readonly certificate: Verified<Certificate> }
  /** A block that was requested by its id. */
  | { readonly kind: 'block'; readonly block: Block }
  /** Answers `check-block`: all of the block's batches are available and the block was recomputed. */
  | { readonly kind: 'block-checked'; readonly blockId: BlockId; readonly valid: boolean }
  /** Answers `build-block`. */
  | { readonly kind: 'block-built'; readonly height: Height; readonly view: View; readonly block: Block }
  | { readonly kind: 'block-unbuildable'; readonly height: Height; readonly view: View }
  /** D12: no peer supplies the batches listed in this validator's commitment. */
  | { readonly kind: 'commitment-unbacked'; readonly height: Height; readonly validator: ValidatorIndex }
  /** Whether the pool has a batch eligible for the next block. Sent after every change. */
  | { readonly kind: 'pool'; readonly hasWork: boolean }
  | { readonly kind: 'timer'; readonly timer: Timer }
  /** Synchronous model: answers `wake`. */
  | { readonly kind: 'woken' }
  /** Synchronous model, A1: the node considers itself away. */
  | { readonly kind: 'away' }
  /** Synchronous model, A1: the node is back online and has requested its peers' state for the height. */
  | { readonly kind: 'back' }

/** The height of an input; undefined if it applies to any height. */
export function heightOf(input: Input): Height | undefined {
  switch (input.kind) {
    case 'pool-commitment':
      return input.commitment.height
    case 'proposal':
      return input.proposal.height
    case 'vote':
      return input.vote.height
    case 'certificate':
      return input.certificate.height
    case 'block':
      return input.block.header.height
    case 'timer':
      return input.timer.height
    default:
      return 'height' in input ? input.height : undefined
  }
}
