// This validator's standing (protocol D6): whether it may sign, and what it tells others about that in its status.

import { rulesOf } from '../../codec/index.ts'
import type { CoreState } from '../../consensus/index.ts'
import type { Gap, RecordedSignature, SigningHalt } from '../../storage/index.ts'
import type { FaultModel, Height } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { SignerStateCode } from '../ports.ts'

export interface SigningGateOptions {
  readonly genesis: { readonly faultModel: FaultModel }
  /** Undefined if the node's record is missing or an old copy. */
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

export class SigningGate {
  readonly #options: SigningGateOptions
  /** Enough others have told what they have of this validator. In the synchronous model A1 asks them. */
  hasAsked: boolean

  constructor(options: SigningGateOptions) {
    this.#options = options
    this.hasAsked = options.genesis.faultModel === 'synchronous'
  }

  get maySign(): boolean {
    const { signing } = this.#options
    return signing !== undefined && signing.gap === undefined && this.hasAsked
  }

  /** The height that this node tells others. A witness tells the one that it works on. A validator that waits for its
   *  first height tells that one, and one that is no witness tells 0. */
  reportedHeight(
    { context }: CoreState,
    { state }: { readonly state: Pick<ChainHead['state'], 'height' | 'set'> },
  ) {
    const { genesis, signing } = this.#options
    const next = state.height + 1
    if (signing === undefined || !this.maySign) return 0
    // These records lack signatures too, before an operator has opened their gaps.
    if (signing.halted !== undefined || signing.signerState === 'record-older') return 0
    if (signing.firstHeight > next) return signing.firstHeight
    // After a loss of its database it may work far below what it signed with a validator that asks.
    const { thresholds } = rulesOf({ ...state.set, faultModel: genesis.faultModel })
    const votes = signing.entries().filter(({ subject }) => subject.kind !== 'pool-commitment')
    const isBelowVotes = votes.some(({ subject }) => subject.height > next)
    // Another node of its validator may have voted on, which only the signer can tell.
    const mayBeBelow = signing.signerState === 'signer-away' || (signing.votedHeight ?? 0) > next
    return thresholds.faultyMax > 0 && (isBelowVotes || mayBeBelow) ? 0 : context.height
  }
}
