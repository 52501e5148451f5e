// A validator builds and saves its own block before signing it (protocol §3). If two of its nodes share a signer, both
// build the block, and one of them learns the signature only from the other's proposal.
import type { Block } from '../../types/index.ts'

export function isUnsigned({ signature }: Pick<Block, 'signature'>): boolean {
  return signature.every((byte) => byte === 0)
}
