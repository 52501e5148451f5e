// Recomputes a block's order from its pool commitments (protocol §3.3), and explains why one message precedes another.
import { fromBase64 } from '../../client/index.ts'
import {
  bytesToHex,
  decodeHeader,
  decodePoolCommitment,
  encodeCommitments,
  hexToBytes,
} from '../../core/codec/index.ts'
import { sha256, vrfOutputOf } from '../../core/crypto/portable/index.ts'
import type { Thresholds } from '../../core/quorum/index.ts'
import { batchesHash } from '../../core/sequencing/header.ts'
import { orderBatches } from '../../core/sequencing/order.ts'
import type { BatchId, Hash, PoolCommitment } from '../../core/types/index.ts'
import type { OrderReply } from '../data/replies.ts'
import type { Rejection } from './rejection.ts'

export interface OrderedBatch {
  readonly id: string
  readonly fairTime: number
  /** Index of the batch's first message in the block. */
  readonly first: number
  readonly messageCount: number
  /** Receive time by validator. A validator is absent if its commitment does not list the batch. */
  readonly receivedAt: ReadonlyMap<number, number>
  /** Tie-breaker between batches with equal fair times, in hex. */
  readonly tie: string
}

export type VerifiedOrder =
  | { readonly ok: true; readonly batches: readonly OrderedBatch[]; readonly validators: readonly number[] }
  | Rejection

/** Above any chain's limit; the header's hash already authenticates the commitments. */
const entriesMax = 1_000_000

/** @param chain.id the block id, from a verified header. */
export function verifyOrder(
  order: OrderReply,
  chain: { readonly id: string; readonly powers: readonly number[]; readonly thresholds: Thresholds },
): VerifiedOrder {
  const headerBytes = fromBase64(order.headerBytes)
  if (bytesToHex(sha256(headerBytes)) !== chain.id)
    return rejected('the header does not match the final block')
  const header = decodeHeader(headerBytes)
  if (!header.ok) return rejected(header.reason)
  const commitments: PoolCommitment[] = []
  for (const { validator, bytes, signature } of order.commitments) {
    const body = decodePoolCommitment(
      { validator, bytes: fromBase64(bytes), signature: hexToBytes(signature) },
      entriesMax,
    )
    if (!body.ok) return rejected(body.reason)
    commitments.push(body.value)
  }
  if (bytesToHex(sha256(encodeCommitments(commitments))) !== header.value.commitmentsHash)
    return rejected('the commitments do not match the header')
  if (
    batchesHash(
      order.batches.map(({ id }) => id as BatchId),
      sha256,
    ) !== header.value.batchesHash
  )
    return rejected('the batches do not match the header')
  const output = vrfOutputOf(header.value.vrfProof)
  if (output === undefined) return rejected('the header has an invalid VRF proof')
  const beacon = bytesToHex(sha256(output)) as Hash
  const { powers, thresholds } = chain
  const expected = orderBatches({ commitments, powers, thresholds, beacon, sha256 })
  const listed = commitments.map(
    ({ validator, entries }) =>
      [
        validator,
        new Map(entries.map(({ batchId, receivedAt }) => [batchId as string, receivedAt])),
      ] as const,
  )
  const batches: OrderedBatch[] = []
  let first = 0
  let at = 0
  for (const { id, messageCount } of order.batches) {
    // Commitments may list batches that are already final; the block omits them.
    while (expected[at] !== undefined && expected[at]?.batchId !== id) at += 1
    const found = expected[at]
    if (found === undefined) return rejected('the batch order does not follow from the commitments')
    const receivedAt = new Map(
      listed.flatMap(([validator, times]) => {
        const at = times.get(id)
        return at === undefined ? [] : [[validator, at] as const]
      }),
    )
    const tie = bytesToHex(sha256(hexToBytes(beacon + id)))
    batches.push({ id, fairTime: found.fairTime, first, messageCount, receivedAt, tie })
    first += messageCount
  }
  return { ok: true, batches, validators: commitments.map(({ validator }) => validator) }
}

/** The batch that contains the message at this index. */
export function batchOfMessage(batches: readonly OrderedBatch[], index: number): OrderedBatch | undefined {
  return batches.find(({ first, messageCount }) => index >= first && index < first + messageCount)
}

/** One sentence that explains the relative order of two messages. */
export function explainOrder(batches: readonly OrderedBatch[], earlier: number, later: number): string {
  const [a, b] = [batchOfMessage(batches, earlier), batchOfMessage(batches, later)]
  if (a === undefined || b === undefined) return 'The block has no such message.'
  if (a === b) return 'Both are in the same batch, in the order in which their entry node received them.'
  if (a.fairTime !== b.fairTime) {
    const ms = b.fairTime - a.fairTime
    return `The first message wins because its fair time is ${ms} ms earlier.`
  }
  return 'Both have the same fair time, so the lower tie-breaker wins: a hash of the block’s randomness and the batch id.'
}

function rejected(reason: string): VerifiedOrder {
  return { ok: false, reason }
}
