// `#crypto` wherever native/library.ts does not apply: the cryptography of the client library, in plain JavaScript.
import type { Hash } from '../../types/index.ts'
import { type SignedBytes, verifySignature } from './ed25519.ts'

export { createSigner, verifySignature } from './ed25519.ts'
export { sha256, sha256Hex } from './hash.ts'

/** Only the native library has a faster way than hashing one node of the tree at a time. */
export const merkleRootOfIds: ((ids: readonly string[], indexes?: readonly number[]) => Hash) | undefined =
  undefined

/** Returns a function that gives the verdict of `verifySignature` on the claim with an index. */
export function verifyMany(claims: readonly SignedBytes[]): (index: number) => boolean {
  return (index) => verifySignature(claims[index] as SignedBytes)
}
