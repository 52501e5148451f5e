// Expands a Merkle inclusion proof into its intermediate hashes (RFC 9162, section 2.1.3.2).
import { bytesToHex, hexToBytes } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/portable/index.ts'

export interface MerkleStep {
  /** Undefined for the leaf. */
  readonly sibling?: { readonly hash: string; readonly side: 'left' | 'right' }
  readonly hash: string
}

/** @param leaf the message's id, in hex.
 *  @param path the proof's hashes, in hex. */
export function merkleSteps(
  leaf: string,
  proof: { readonly index: number; readonly size: number; readonly path: readonly string[] },
): readonly MerkleStep[] {
  let hash = hashOf(0, leaf)
  const steps: MerkleStep[] = [{ hash }]
  let index = proof.index
  let last = proof.size - 1
  let used = 0
  for (; last > 0; last >>>= 1, index >>>= 1) {
    // The last node of a level may have no sibling; it is promoted unchanged.
    if (index % 2 === 0 && index === last) continue
    const sibling = proof.path[used++] ?? ''
    const side = index % 2 === 1 ? 'left' : 'right'
    hash = side === 'left' ? hashOf(1, sibling + hash) : hashOf(1, hash + sibling)
    steps.push({ sibling: { hash: sibling, side }, hash })
  }
  return steps
}

function hashOf(prefix: number, hex: string): string {
  return bytesToHex(sha256(Uint8Array.of(prefix, ...hexToBytes(hex))))
}
