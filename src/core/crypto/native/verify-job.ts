// What verify-many.ts shares with its helper threads (verify-helper.ts).
import type { PublicKey } from '../../types/index.ts'

/** A list of claims in shared memory. */
export interface Job {
  /** One of `states` for each claim. */
  readonly progress: Uint8Array
  readonly keys: readonly PublicKey[]
  /** Each claim's signature and message. */
  readonly bytes: Uint8Array
  /** Where each claim starts in `bytes`, and where the last one ends. */
  readonly offsets: readonly number[]
}

export const states = { open: 0, taken: 1, valid: 2, invalid: 3 } as const
