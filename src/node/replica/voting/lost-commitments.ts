// Withholds this validator's pool commitment if the listed batches were lost with
// the database. No leader could build a block from such a commitment (protocol D11). If no peer turns out to have the
// commitment or the batches, the validator discards the commitment from its signing record and signs a new one.
import type { ChainState } from '../../../core/chain/index.ts'
import type { CoreState, RestoredHeight } from '../../../core/consensus/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { BatchId, Height, PoolCommitment } from '../../../core/types/index.ts'
import type { HeldBatches } from '../blocks/held-batches.ts'
import type { Clock, Transport } from '../ports.ts'

export interface LostCommitmentsOptions {
  readonly batches: Pick<HeldBatches, 'get'>
  readonly clock: Pick<Clock, 'elapsedMs' | 'schedule'>
  /** Requests a batch from peers. */
  readonly fetch: (id: BatchId, height: Height) => void
  readonly head: { readonly state: Pick<ChainState, 'height' | 'lastBlock'> }
  /** Whether the consensus core is at this height and lacks this validator's commitment. */
  readonly isWanted: (height: Height) => boolean
  /** Whether enough validators are online to form a quorum with this validator. Each of them can then report what it
   *  holds. */
  readonly areOthersThere: () => boolean
  readonly signing: { discardCommitment(signature: Uint8Array): Promise<void> }
  /** Called when the height must be restarted. */
  readonly onChange: () => void
  readonly onFatal: (error: unknown) => void
}

/** Quiet period: no message with the commitment is still in flight after this long. */
const quietMs = 60_000
const pollIntervalMs = 500

/** Implements the two predicates of `LostCommitmentsOptions` from the core's state and the connections. */
export function waitingOf(
  core: CoreState,
  transport: Pick<Transport, 'peers'>,
): Pick<LostCommitmentsOptions, 'isWanted' | 'areOthersThere'> {
  return {
    isWanted: (height) => {
      const { self } = core.context.voters
      const isOpen = height === core.context.height && core.finalization === undefined
      return isOpen && self !== undefined && !core.commitments.has(self)
    },
    areOthersThere: () => {
      const { self, powers, thresholds } = core.context.voters
      const connected = transport.peers().map(({ validator }) => validator)
      // Messages from a validator that is not connected may be relayed by others.
      const there = [self, ...connected, ...core.commitments.keys()].flatMap((each) => each ?? [])
      return isQuorum(thresholds, powerOf(powers, new Set(there)))
    },
  }
}

export class LostCommitments {
  readonly #options: LostCommitmentsOptions
  readonly #lost = new Map<Height, { readonly commitment: PoolCommitment; sinceMs: number }>()
  #isWatching = false

  constructor(options: LostCommitmentsOptions) {
    this.#options = options
  }

  /** Whether the signing record has a commitment of this height that cannot be sent. */
  has(height: Height): boolean {
    return this.#lost.has(height)
  }

  /** Whether this validator's commitment for the current height is being withheld. */
  get isHeldBack(): boolean {
    return [...this.#lost.keys()].some(this.#options.isWanted)
  }

  /** Returns the restored height without those of this validator's commitments that cannot be sent. */
  leaveOut(restored: RestoredHeight): RestoredHeight {
    return { ...restored, commitments: restored.commitments.filter((each) => !this.isLost(each)) }
  }

  isLost(commitment: PoolCommitment): boolean {
    const { clock, fetch } = this.#options
    const { height } = commitment
    const missing = this.#missingOf(commitment)
    if (missing.length === 0) {
      this.#lost.delete(height)
      return false
    }
    if (!this.#lost.has(height)) this.#lost.set(height, { commitment, sinceMs: clock.elapsedMs() })
    for (const id of missing) fetch(id, height)
    if (!this.#isWatching) this.#watch()
    return true
  }

  #missingOf({ entries }: PoolCommitment): BatchId[] {
    const { batches, head } = this.#options
    // A commitment signed before the previous block was final may list that block's batches (O3). Those batches are not
    // needed.
    const final = new Set(head.state.lastBlock.batchIds)
    return entries
      .map(({ batchId }) => batchId)
      .filter((id) => !final.has(id) && batches.get(id) === undefined)
  }

  #watch(): void {
    const { clock, head, isWanted, areOthersThere, signing, onChange, onFatal } = this.#options
    this.#isWatching = this.#lost.size > 0
    for (const [height, lost] of this.#lost) {
      const { commitment, sinceMs } = lost
      if (height <= head.state.height) this.#lost.delete(height)
      else if (isWanted(height) && this.#missingOf(commitment).length === 0) {
        this.#lost.delete(height)
        onChange()
      } else if (!isWanted(height) || !areOthersThere()) {
        // An offline validator may hold the commitment, in which case signing a second one would be provable
        // equivocation.
        lost.sinceMs = clock.elapsedMs()
      } else if (clock.elapsedMs() - sinceMs > quietMs) {
        this.#lost.delete(height)
        signing.discardCommitment(commitment.signature).then(onChange, onFatal)
      }
    }
    if (this.#isWatching) clock.schedule(pollIntervalMs, () => this.#watch())
  }
}
