// Outputs of the core. The driver performs those of a step in a fixed order: save, sign, send, the rest. No signature
// is sent before the data that it depends on is on disk (protocol D1).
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
  /** Durable before any signature of the same or a later step. */
  | { readonly kind: 'save-certificate'; readonly certificate: Certificate }
  /** Saves the block with its commitments and batches. */
  | { readonly kind: 'save-block'; readonly block: Block }
  /** Signs (the signing record may refuse), sends, and returns the vote as an input. */
  | { readonly kind: 'sign-vote'; readonly body: VoteBody }
  /** As `sign-vote`. `block` travels with a new proposal; a repeated one may name it by its id. */
  | { readonly kind: 'sign-proposal'; readonly proposal: Omit<Proposal, 'leader' | 'signature'> }
  /** Chooses the entries (of the pool as it would be with `assuming` in the chain), signs, sends, and returns the
   *  commitment as an input. */
  | {
      readonly kind: 'make-commitment'
      readonly height: Height
      readonly assuming?: BlockId
      readonly evenIfEmpty: boolean
    }
  /** V8: forwards a certificate at its first sight. */
  | { readonly kind: 'forward-certificate'; readonly certificate: Certificate }
  /** V8s: passes on a proposal without its block, or a pool commitment, at its first sight. */
  | { readonly kind: 'forward-statement'; readonly statement: Statement }
  /** Sends own frames from before a restart again. */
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
  /** Requests frames of the height that peers must have, at once. */
  | { readonly kind: 'fetch-view' }
  /** V7: appends the final block, which ends the height. Without `block` it still has to be fetched. */
  | { readonly kind: 'append-block'; readonly finalization: Finalization; readonly block?: Block }
  /** Two statements of one validator that no honest one makes (protocol E1). */
  | { readonly kind: 'evidence'; readonly pair: readonly [Statement, Statement] }
  /** Asks for `woken` at this time of the monotonic clock. Replaces the last request. */
  | { readonly kind: 'wake'; readonly atMs: number }
  /** A1: the core counts itself as away until it gets `back`. */
  | { readonly kind: 'away'; readonly reason: 'late-timer' | 'far-behind' }
  /** X1: two blocks of the height are final, which the fault model excludes. */
  | { readonly kind: 'fork'; readonly finalizations: readonly [Finalization, Finalization] }
  /** X2: a notarization that cannot be beside this finalization while the fault model holds. */
  | {
      readonly kind: 'impossible'
      readonly finalization: Finalization
      readonly notarization: Notarization
    }
