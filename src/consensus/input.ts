// Inputs of the core. Everything from the network was verified before, and belongs to this height or the next.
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

/** Validators of one height, as the core counts them. */
export interface Voters {
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  /** This node's validator index. Without it the node watches and never signs. */
  readonly self?: ValidatorIndex
}

/** The chain's values for a height, which follow from the block before it. */
export interface HeightContext {
  readonly height: Height
  /** `leaderOrder` for this height. */
  readonly leaders: readonly ValidatorIndex[]
  /** Validators for which a leader does not wait (L2). */
  readonly demoted: ReadonlySet<ValidatorIndex>
  /** Whether this node's validator is demoted only because it counts as absent (K3). */
  readonly isAbsent?: boolean
  readonly voters: Voters
  /** Validators of the next height, whose commitments are made and collected ahead (K3). */
  readonly nextVoters: Voters
  /** Whether a block is due though nothing waits, because the next height has other validators (S6). */
  readonly isBlockDue?: boolean
}

/** Data of the height that was on disk when the node started. */
export interface RestoredHeight {
  readonly certificates: readonly Verified<Certificate>[]
  readonly blocks: readonly Block[]
  /** Own ones, of the height and of the next. */
  readonly commitments: readonly Verified<PoolCommitment>[]
  /** All signatures of the height in the signing record. */
  readonly votes: readonly Verified<Vote>[]
  readonly proposals: readonly Verified<Proposal>[]
}

export type Input =
  | { readonly kind: 'start-height'; readonly context: HeightContext; readonly restored?: RestoredHeight }
  | WithVerified<Statement>
  | { readonly kind: 'certificate'; readonly certificate: Verified<Certificate> }
  /** A block that was requested by its id. */
  | { readonly kind: 'block'; readonly block: Block }
  /** Answers `check-block`: the block was recomputed, and all of its batches are there. */
  | { readonly kind: 'block-checked'; readonly blockId: BlockId; readonly valid: boolean }
  /** Answers `build-block`. */
  | { readonly kind: 'block-built'; readonly height: Height; readonly view: View; readonly block: Block }
  | { readonly kind: 'block-unbuildable'; readonly height: Height; readonly view: View }
  /** D12: nobody sends batches that this validator's commitment lists. */
  | { readonly kind: 'commitment-unbacked'; readonly height: Height; readonly validator: ValidatorIndex }
  /** Whether the pool has a batch that the next block could take. Sent after every change. */
  | { readonly kind: 'pool'; readonly hasWork: boolean }
  | { readonly kind: 'timer'; readonly timer: Timer }
  /** Synchronous model: answers `wake`. */
  | { readonly kind: 'woken' }
  /** Synchronous model, A1: the node counts itself as away. */
  | { readonly kind: 'away' }
  /** Synchronous model, A1: the node is back, and has asked others for all that they hold of the height. */
  | { readonly kind: 'back' }

/** Height of an input; undefined for those that count at any height. */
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
