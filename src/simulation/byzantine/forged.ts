// Forged payloads shared by several behaviors: correctly signed, but no honest replica would produce them.
import {
  encodeCommitments,
  encodeHeader,
  encodePoolCommitmentBody,
  encodeProposalBody,
  type Frame,
} from '../../core/codec/index.ts'
import { sha256Hex, toHex, vrfInput } from '../../core/crypto/native/index.ts'
import type {
  BatchId,
  Block,
  BlockId,
  PoolCommitment,
  PoolCommitmentEntry,
  Proposal,
} from '../../core/types/index.ts'
import type { ByzantineTools } from '../behaviour.ts'

/** A pool commitment signed by the attacker. The entries may be unsorted. */
export function commitmentWith(
  { self, sign }: ByzantineTools,
  content: Pick<PoolCommitment, 'height' | 'time' | 'entries'>,
): Frame {
  const { height, time } = content
  const entries = content.entries
    .map(({ batchId, receivedAt }) => ({ batchId, receivedAt: Math.min(receivedAt, time) }))
    .sort((a, b) => (a.batchId < b.batchId ? -1 : 1))
  const bytes = encodePoolCommitmentBody({ height, time, entries })
  const commitment = {
    height,
    time,
    entries,
    validator: self,
    bytes,
    signature: sign('pool-commitment', bytes),
  }
  return { kind: 'pool-commitment', commitment }
}

/** A block with this header and these commitments, which the attacker has made. Valid if the model is, its height is the
 *  attacker's current one, and the attacker's beacon orders the batches in the same way. Undefined while the attacker
 *  is down. */
export function ownBlock(
  { self, genesis, sign, prove, replica }: ByzantineTools,
  { header: model, commitments }: Pick<Block, 'header' | 'commitments'>,
): Block | undefined {
  const { height, view } = model
  const beacon = replica()?.head.state.beacon
  if (beacon === undefined) return undefined
  const vrfProof = prove(vrfInput({ genesisHash: genesis.hash, height, beacon }))
  const header = {
    ...model,
    leader: self,
    vrfProof,
    commitmentsHash: sha256Hex(encodeCommitments(commitments)),
  }
  const headerBytes = encodeHeader(header)
  const id = sha256Hex(headerBytes) as string as BlockId
  const signature = sign('proposal', encodeProposalBody({ height, view, blockId: id }))
  return { id, header, headerBytes, signature, commitments }
}

export function ownProposal(
  { self, sign }: ByzantineTools,
  proposed: Omit<Proposal, 'leader' | 'signature'>,
): Proposal {
  return { ...proposed, leader: self, signature: sign('proposal', encodeProposalBody(proposed)) }
}

/** Commitment entries for nonexistent batches. */
export function phantoms(
  { random, nowMs }: ByzantineTools,
  details: { count: number; receivedAt?: number },
): PoolCommitmentEntry[] {
  const { count, receivedAt = nowMs() } = details
  return Array.from({ length: count }, () => ({ batchId: toHex(random.bytes(32)) as BatchId, receivedAt }))
}
