// Creates and caches this validator's VRF proofs as leader (protocol §3.5). One proof serves every view of a
// height.
import type { HeightContext } from '../../../core/consensus/index.ts'
import { vrfInput } from '../../../core/crypto/native/index.ts'
import type { Genesis, Hash } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock, Keys } from '../ports.ts'

export interface VrfProofsOptions {
  readonly genesis: Pick<Genesis, 'hash'>
  readonly head: { readonly state: Pick<ChainHead['state'], 'height' | 'beacon'> }
  readonly keys: Pick<Keys, 'proveVrf'>
  readonly clock: Pick<Clock, 'schedule'>
}

export class VrfProofs {
  readonly #options: VrfProofsOptions
  #last: { readonly beacon: Hash; readonly proof: Uint8Array | Promise<Uint8Array> } | undefined

  constructor(options: VrfProofsOptions) {
    this.#options = options
  }

  /** Returns the proof for the height after the tip. The height is not a parameter, because the caller's height may
   *  already have ended. A proof over an ended height and the tip's random beacon would be cached, and would make this
   *  validator's next blocks invalid. */
  prove(): Uint8Array | Promise<Uint8Array> {
    const { head, genesis, keys } = this.#options
    const { height, beacon } = head.state
    if (this.#last?.beacon !== beacon) {
      const alpha = vrfInput({ genesisHash: genesis.hash, height: height + 1, beacon })
      const last = { beacon, proof: keys.proveVrf(alpha) }
      this.#last = last
      // Do not cache a failure, so that an offline remote signer is asked again. Callers still get the error.
      if (last.proof instanceof Promise)
        last.proof.catch(() => {
          if (this.#last === last) this.#last = undefined
        })
    }
    return this.#last.proof
  }

  /** Precomputes the proof. A height's first leader is known from the previous block, so the first message on an idle
   *  network need not wait for the proof. */
  proveAhead({ height }: HeightContext): void {
    const { clock, head } = this.#options
    clock.schedule(0, () => {
      if (head.state.height + 1 === height) void this.prove()
    })
  }
}
