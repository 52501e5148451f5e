// A validator's delegation to a node (protocol §4): certifies that the peer with this id acts for the validator,
// although genesis lists a different node key.
import type { PeerId, TimeMs, ValidatorIndex } from '../types/index.ts'
import { type Decoded, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

export interface NodeDelegation {
  readonly validator: ValidatorIndex
  /** Expiry time, exclusive. */
  readonly until: TimeMs
  readonly signature: Uint8Array
}

export const delegationBytes = 2 + 8 + 64

/** The signed bytes, without the prefix of their kind `validator-node`. */
export function encodeDelegationBody({ peer, until }: { peer: PeerId; until: TimeMs }): Uint8Array {
  return new ByteWriter().text(peer).u64(until).finish()
}

export function encodeDelegation({ validator, until, signature }: NodeDelegation): Uint8Array {
  return new ByteWriter().u16(validator).u64(until).raw(signature).finish()
}

export function decodeDelegation(bytes: Uint8Array): Decoded<NodeDelegation> {
  return decodeAll(bytes, (reader) => ({
    validator: reader.u16(),
    until: reader.u64(),
    signature: reader.raw(64),
  }))
}
