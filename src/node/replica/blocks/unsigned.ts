// A validator builds and saves its own block before signing it (protocol §3). Until then the signature is all zeros. If
// two of a validator's nodes share a remote signer, both build the block, and one of them learns the signature only
// from the other's proposal.
import type { Block } from '../../../core/types/index.ts'

export function isUnsigned({ signature }: Pick<Block, 'signature'>): boolean {
  return signature.every((byte) => byte === 0)
}
