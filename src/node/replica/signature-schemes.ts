// Port for the replica's signature scheme and VRF. Nodes use the crypto module's native implementation. The simulator
// substitutes keyed hashes at a hundredth of the cost, and leaves everything else unchanged.
import {
  type SignedBytes,
  signingInput,
  type VrfProof,
  verifySignature,
  verifyVrf,
  vrfOutputOf,
} from '../../core/crypto/native/index.ts'
import type { VerifySigned } from '../../core/sequencing/index.ts'
import type { Genesis } from '../../core/types/index.ts'

export interface Schemes {
  /** Never throws: returns false for malformed signatures and keys. */
  verifySignature(signed: SignedBytes): boolean
  /** The 64-byte output of a valid proof; undefined for an invalid one. */
  verifyVrf(proof: VrfProof): Uint8Array | undefined
  /** Extracts the output from a proof that was already verified or created locally; undefined if the proof is
   *  malformed. */
  vrfOutputOf(proof: Uint8Array): Uint8Array | undefined
}

export const nativeSchemes: Schemes = { verifySignature, verifyVrf, vrfOutputOf }

/** Makes a function that checks whether a key signed a statement on this chain. */
export function createSignedVerifier(
  { hash }: Genesis,
  { verifySignature: verify }: Pick<Schemes, 'verifySignature'>,
): VerifySigned {
  return ({ kind, bytes, signature, key }) =>
    verify({ publicKey: key, message: signingInput({ kind, genesisHash: hash, bytes }), signature })
}
