// Encodes the message that submits a change request to the chain.
import { encodeSetChange } from '../codec/index.ts'
import type { SetChange } from '../types/index.ts'

export { validatorsNamespace } from '../sequencing/index.ts'

/** Data of the message. */
export function encodeChange(change: SetChange): Uint8Array {
  return encodeSetChange(change)
}
