// A validator that lost its signing record may have to wait for a later height
// before it signs again (protocol D7). The other validators then produce the intervening blocks immediately, even if
// empty, so that the wait does not depend on traffic.
import type { PeerStatus } from '../../../core/codec/index.ts'
import { mark } from '../../../util/marks.ts'
import type { Height, PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock, Inputs } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'

export interface AwaitedBlocksOptions {
  readonly sets: Pick<ValidatorSets, 'members' | 'next'>
  readonly head: { readonly state: Pick<ChainHead['state'], 'height'> }
  readonly inputs: Inputs
  readonly clock: Pick<Clock, 'elapsedMs'>
  /** Maximum number of blocks produced for one validator per minute. One recovery needs this many. */
  readonly blocksMax: number
}

const minuteMs = 60_000

export class AwaitedBlocks {
  readonly #options: AwaitedBlocksOptions
  /** The height that each validator is waiting for. */
  readonly #from = new Map<ValidatorIndex, Height>()
  /** Per validator, the height and time of each block that was produced for it. */
  readonly #made = new Map<ValidatorIndex, Map<Height, number>>()

  constructor(options: AwaitedBlocksOptions) {
    this.#options = options
  }

  onStatus(peer: PeerId, { holding, finalHeight }: PeerStatus): void {
    const { members, next } = this.#options.sets
    const validator = members.get(peer)
    if (validator === undefined || (next.powers[validator] ?? 0) === 0) return
    if (holding.height > finalHeight + 1) this.#from.set(validator, holding.height)
    else this.#from.delete(validator)
    this.poll()
  }

  /** The future height that a validator claims to be waiting for, if any. */
  firstHeightOf(validator: ValidatorIndex): Height | undefined {
    const from = this.#from.get(validator) ?? 0
    return from > this.#options.head.state.height + 1 ? from : undefined
  }

  /** Call at the start of each height. */
  poll(): void {
    const { head, inputs, clock, blocksMax } = this.#options
    const [height, nowMs] = [head.state.height + 1, clock.elapsedMs()]
    for (const [validator, from] of this.#from) {
      if (from <= height) continue
      const made = this.#made.get(validator) ?? new Map<Height, number>()
      for (const [old, atMs] of made) if (nowMs - atMs >= minuteMs) made.delete(old)
      if (made.size >= blocksMax || made.has(height)) continue
      this.#made.set(validator, made.set(height, nowMs))
      mark('an empty block was made for a validator that waited for its height')
      inputs.add({ kind: 'timer', timer: { kind: 'empty-block', height } })
    }
  }
}
