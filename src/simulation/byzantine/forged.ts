// Forged payloads shared by several behaviors: correctly signed, but no honest replica would produce them.
import { encodePoolCommitmentBody, type Frame } from '../../codec/index.ts'
import { toHex } from '../../crypto/native/index.ts'
import type { BatchId, PoolCommitment, PoolCommitmentEntry } from '../../types/index.ts'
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

/** Commitment entries for nonexistent batches. */
export function phantoms(
  { random, nowMs }: ByzantineTools,
  details: { count: number; receivedAt?: number },
): PoolCommitmentEntry[] {
  const { count, receivedAt = nowMs() } = details
  return Array.from({ length: count }, () => ({ batchId: toHex(random.bytes(32)) as BatchId, receivedAt }))
}
