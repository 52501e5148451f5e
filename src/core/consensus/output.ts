// Outputs of the consensus core. The driver (node/replica/voting/driver.ts) executes a step's outputs in a fixed order:
// save, sign, send, then the rest. This enforces the write-ahead rule: no signature is sent until the data that the
// signature depends on is on disk (protocol D1).
import type {
  Block,
  BlockId,
  Certificate,
  Finalization,
  Height,
  Notarization,
  PoolCommitment,
  Proposal,
  Statement,
  ValidatorIndex,
  View,
  VoteBody,
} from '../types/index.ts'
import type { Timer } from './input.ts'

export type Output =
  /** Must be durable before anything is signed in this or a later step. */
  | { readonly kind: 'save-certificate'; readonly certificate: Certificate }
  /** Saves the block with its commitments and batches. */
  | { readonly kind: 'save-block'; readonly block: Block }
  /** Signs the vote (double-sign protection may refuse), sends it and feeds it back as an input. */
  | { readonly kind: 'sign-vote'; readonly body: VoteBody }
  /** Like `sign-vote`. A new proposal carries `block`; a re-proposal may refer to it by id. */
  | { readonly kind: 'sign-proposal'; readonly proposal: Omit<Proposal, 'leader' | 'signature'> }
  /** Builds a pool commitment as if block `assuming` were final, then signs it, sends it and feeds it back as an
   *  input. */
  | {
      readonly kind: 'make-commitment'
      readonly height: Height
      readonly assuming?: BlockId
      readonly evenIfEmpty: boolean
    }
  /** V8: forwards a newly seen certificate. */
  | { readonly kind: 'forward-certificate'; readonly certificate: Certificate }
  /** V8s: forwards a newly seen pool commitment, or a proposal without its block. */
  | { readonly kind: 'forward-statement'; readonly statement: Statement }
  /** Resends the votes, proposals and commitments that this validator signed before a restart. */
  | { readonly kind: 'resend-own' }
  | { readonly kind: 'arm-timer'; readonly timer: Timer; readonly growth: number }
  | {
      readonly kind: 'build-block'
      readonly height: Height
      readonly view: View
      readonly commitments: readonly PoolCommitment[]
    }
  | { readonly kind: 'check-block'; readonly block: Block }
  | { readonly kind: 'fetch-block'; readonly blockId: BlockId; readonly holders: readonly ValidatorIndex[] }
  /** Immediately asks peers for consensus messages of this height that this node lacks. */
  | { readonly kind: 'fetch-view' }
  /** V7: appends the final block, which ends the height. If `block` is absent, the driver must fetch the block
   *  first. */
  | { readonly kind: 'append-block'; readonly finalization: Finalization; readonly block?: Block }
  /** Equivocation: two conflicting statements from one validator (protocol J1). */
  | { readonly kind: 'evidence'; readonly pair: readonly [Statement, Statement] }
  /** Schedules a `woken` input for this time on the monotonic clock. Replaces the previous request. */
  | { readonly kind: 'wake'; readonly atMs: number }
  /** A1: the core considers itself away until it receives a `back` input. */
  | { readonly kind: 'away'; readonly reason: 'late-timer' | 'far-behind' | 'height-restarted' }
  /** X1: two blocks are final at one height, which violates the fault model. */
  | { readonly kind: 'fork'; readonly finalizations: readonly [Finalization, Finalization] }
  /** X2: a notarization that cannot coexist with this finalization under the fault model. */
  | {
      readonly kind: 'impossible'
      readonly finalization: Finalization
      readonly notarization: Notarization
    }
