// The signing gate (protocol D6): whether this validator may sign, and how its status reports that to peers.

import { rulesOf } from '../../codec/index.ts'
import type { CoreState } from '../../consensus/index.ts'
import type { Gap, RecordedSignature, SigningHalt } from '../../storage/index.ts'
import type { FaultModel, Height } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { SignerStateCode } from '../ports.ts'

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

export class SigningGate {
  readonly #options: SigningGateOptions
  /** Whether enough peers have reported the signatures they hold from this validator. The synchronous model uses A1
   *  instead. */
  hasAsked: boolean

  constructor(options: SigningGateOptions) {
    this.#options = options
    this.hasAsked = options.genesis.faultModel === 'synchronous'
  }

  get maySign(): boolean {
    const { signing } = this.#options
    return signing !== undefined && signing.gap === undefined && this.hasAsked
  }

  /** The height that this node reports to peers. A witness (a validator whose reply counts towards another's recovery,
   *  D7) reports its current height, a validator that is waiting for its first height reports that one, and any other
   *  node reports 0. */
  reportedHeight(
    { context }: CoreState,
    { state }: { readonly state: Pick<ChainHead['state'], 'height' | 'set'> },
  ) {
    const { genesis, signing } = this.#options
    const next = state.height + 1
    if (signing === undefined || !this.maySign) return 0
    // A halted or stale record is also missing signatures, although no operator has started a recovery yet.
    if (signing.halted !== undefined || signing.signerState === 'record-older') return 0
    if (signing.firstHeight > next) return signing.firstHeight
    // A validator that lost its database may be far below the heights at which it voted together with the recovering
    // one. Its height would then understate how far that validator has signed.
    const { thresholds } = rulesOf({ ...state.set, faultModel: genesis.faultModel })
    const votes = signing.entries().filter(({ subject }) => subject.kind !== 'pool-commitment')
    const isBelowVotes = votes.some(({ subject }) => subject.height > next)
    // Another node of this validator may have voted at later heights, which only the signer knows.
    const mayBeBelow = signing.signerState === 'signer-away' || (signing.votedHeight ?? 0) > next
    return thresholds.faultyMax > 0 && (isBelowVotes || mayBeBelow) ? 0 : context.height
  }
}
