// The signing gate (protocol D6): decides whether this validator may sign, and which height it reports to peers. The
// signing record is the file of the validator's latest signatures; it has a gap if some of them may be missing.

import type { PeerStatus } from '../../../core/codec/index.ts'
import type { CoreState } from '../../../core/consensus/index.ts'
import type { Gap, RecordedSignature, SigningHalt } from '../../../state/storage/index.ts'
import type { FaultModel, Height } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { SignerStateCode } from '../ports.ts'
import { nextRulesOf } from './recovery-decision.ts'

export interface SigningGateOptions {
  readonly genesis: { readonly faultModel: FaultModel }
  /** Undefined if the node's signing record is missing or stale. */
  readonly signing:
    | {
        readonly gap: Gap | undefined
        readonly halted: SigningHalt | undefined
        readonly signerState?: SignerStateCode
        readonly firstHeight: Height
        readonly votedHeight?: Height
        entries(): readonly Pick<RecordedSignature, 'subject'>[]
      }
    | undefined
}

/** Whether a peer's status, which carries its `reportedHeight`, is that of a witness. */
export function isWitnessBy({ finalHeight, holding }: PeerStatus): boolean {
  return holding.height > 0 && holding.height <= finalHeight + 1
}

export class SigningGate {
  readonly #options: SigningGateOptions
  /** Whether enough peers have reported the signatures they hold from this validator. The synchronous model has its own
   *  rule for this (protocol A1). */
  hasAsked: boolean

  constructor(options: SigningGateOptions) {
    this.#options = options
    this.hasAsked = options.genesis.faultModel === 'synchronous'
  }

  get maySign(): boolean {
    const { signing } = this.#options
    return signing !== undefined && signing.gap === undefined && this.hasAsked
  }

  /** The height that this node reports to peers. A witness, meaning a validator whose reply counts towards another
   *  validator's recovery (D7), reports its current height. A validator that is waiting to resume signing reports the
   *  height that it is waiting for. Any other node reports 0. */
  reportedHeight(
    { context }: CoreState,
    { state }: { readonly state: Pick<ChainHead['state'], 'height' | 'set' | 'nextSet'> },
  ) {
    const { genesis, signing } = this.#options
    const next = state.height + 1
    if (signing === undefined || !this.maySign) return 0
    // A halted or stale record lacks signatures, like one with a gap, although no operator has started a recovery yet.
    if (signing.halted !== undefined || signing.signerState === 'record-older') return 0
    if (signing.firstHeight > next) return signing.firstHeight
    // If this validator lost its database, it may be far below the heights at which it voted. The recovering validator
    // may have signed at those heights too, and a low report would hide that.
    const votes = signing.entries().filter(({ subject }) => subject.kind !== 'pool-commitment')
    const isBelowVotes = votes.some(({ subject }) => subject.height > next)
    // Another node of this validator may have voted at heights above `next`. Only the remote signer knows whether it
    // did.
    const mayBeBelow = signing.signerState === 'signer-away' || (signing.votedHeight ?? 0) > next
    if (!isBelowVotes && !mayBeBelow) return context.height
    // With f = 0 no recovery can end without this validator (D8). spec/recovery.spec does not prove this case safe.
    const isNeeded = nextRulesOf(genesis, state).every(({ thresholds }) => thresholds.faultyMax === 0)
    return isNeeded ? context.height : 0
  }
}
