// Forges final blocks that decode but are invalid: signed only by the attacker, or with content that the commitments
// do not allow.
import {
  decodeFinalBlock,
  decodingLimits,
  encodeFinalBlock,
  encodeVoteBody,
  type FinalBlock,
  type FrameContext,
} from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { ByzantineTools } from '../behaviour.ts'

type Tools = Pick<ByzantineTools, 'genesis' | 'random' | 'self' | 'sign'>

export function forgedFinals(tools: Tools, blocks: readonly Uint8Array[]): Uint8Array[] {
  const { genesis } = tools
  const context: FrameContext = {
    ...decodingLimits(genesis),
    sha256,
  }
  return blocks.map((bytes) => {
    const decoded = decodeFinalBlock(bytes, context)
    return decoded.ok ? encodeFinalBlock(forged(tools, decoded.value)) : bytes
  })
}

function forged({ random, self, sign }: Tools, final: FinalBlock): FinalBlock {
  const { finalization, batches, block } = final
  const { height, view } = finalization
  const signature = sign('finalize', encodeVoteBody({ kind: 'finalize', height, view, blockId: block.id }))
  switch (random.between(0, 3)) {
    case 0:
      // A finalization with only its own vote.
      return { ...final, finalization: { ...finalization, signatures: [{ validator: self, signature }] } }
    case 1:
      return { ...final, batches: batches.slice(1) }
    case 2:
      return { ...final, batches: batches.toReversed() }
    default: {
      // Its own signature under the other signers' indexes.
      const signatures = finalization.signatures.map(({ validator }) => ({ validator, signature }))
      return { ...final, finalization: { ...finalization, signatures } }
    }
  }
}
