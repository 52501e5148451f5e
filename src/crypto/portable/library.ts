// `#crypto` wherever native/library.ts does not apply: the cryptography of the client library, in plain JavaScript.
import { type SignedBytes, verifySignature } from './ed25519.ts'

export { createSigner, verifySignature } from './ed25519.ts'
export { sha256, sha256Hex } from './hash.ts'

/** Returns a function that gives the verdict of `verifySignature` on the claim with an index. */
export function verifyMany(claims: readonly SignedBytes[]): (index: number) => boolean {
  return (index) => verifySignature(claims[index] as SignedBytes)
}
