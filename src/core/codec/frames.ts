// Frames, the wire format between nodes (protocol §4). A frame is a tag and a body holding one signed statement,
// encoded identically in gossip, on direct streams and in replies. Each channel decides which tags it accepts.
import type {
  Batch,
  BatchId,
  Block,
  Certificate,
  Evidence,
  Finalization,
  Hash,
  Height,
  ProtocolLimits,
  PublicKey,
  Statement,
  WithVerified,
} from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import {
  decodeBlock,
  decodeCertificate,
  decodeEvidence,
  decodeProposal,
  decodeVote,
  encodeBlock,
  encodeCertificate,
  encodeEvidence,
  encodeProposal,
  encodeVote,
} from './consensus.ts'
import { hashBytes, maxConfigurableBytes, signatureBytes } from './limits.ts'
import { decodeBatch, decodePoolCommitment, type Sha256, type Sha256OfAll } from './message.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll, unwrap } from './reader.ts'
import { ByteWriter } from './writer.ts'

export type Frame =
  | Statement
  | { readonly kind: 'batch'; readonly batch: Batch }
  | { readonly kind: 'certificate'; readonly certificate: Certificate }
  | { readonly kind: 'evidence'; readonly evidence: Evidence }
  | { readonly kind: 'block'; readonly block: Block }

/** A frame with verified signatures. Created from bytes by `node/network/frames/verify.ts`. */
export type VerifiedFrame = WithVerified<Frame>

const frameTags = {
  batch: 1,
  proposal: 2,
  'pool-commitment': 3,
  vote: 4,
  certificate: 5,
  evidence: 6,
  block: 7,
} as const

const frameKinds: ReadonlyMap<number, Frame['kind']> = new Map(
  Object.entries(frameTags).map(([kind, tag]) => [tag, kind as Frame['kind']]),
)

export interface FrameContext {
  readonly limits: ProtocolLimits
  /** Maximum entries in a pool commitment (`decodingLimits`). */
  readonly entriesMax: number
  readonly sha256: Sha256
  /** Computes a batch's message ids faster than `sha256`, which is used without it. */
  readonly sha256OfAll?: Sha256OfAll | undefined
}

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = new ByteWriter(1024).u8(frameTags[frame.kind])
  switch (frame.kind) {
    case 'batch':
      return writer.bytes(frame.batch.bytes).raw(frame.batch.signature).finish()
    case 'proposal':
      return writer.raw(encodeProposal(frame.proposal)).finish()
    case 'pool-commitment': {
      const { validator, bytes, signature } = frame.commitment
      return writer.u16(validator).bytes(bytes).raw(signature).finish()
    }
    case 'vote':
      return writer.raw(encodeVote(frame.vote)).finish()
    case 'certificate':
      return writer.raw(encodeCertificate(frame.certificate)).finish()
    case 'evidence':
      return writer.raw(encodeEvidence(frame.evidence)).finish()
    case 'block':
      return writer.raw(encodeBlock(frame.block)).finish()
  }
}

/** The frame kind according to the tag; undefined if the tag is unknown. */
export function frameKindOf(bytes: Uint8Array): Frame['kind'] | undefined {
  return frameKinds.get(bytes[0] ?? 0)
}

/** Nodes accept frames up to this many heights above the last final block: the current height, and the next, whose
 *  commitments accompany finalize votes (protocol S3). */
export const heightsAhead = 2

/** Height of a frame. Batches have none. */
export function heightOf(frame: Exclude<Frame, { readonly kind: 'batch' }>): Height
export function heightOf(frame: Frame): Height | undefined
export function heightOf(frame: Frame): Height | undefined {
  switch (frame.kind) {
    case 'batch':
      return undefined
    case 'proposal':
      return frame.proposal.height
    case 'pool-commitment':
      return frame.commitment.height
    case 'vote':
      return frame.vote.height
    case 'certificate':
      return frame.certificate.height
    case 'evidence':
      return frame.evidence.height
    case 'block':
      return frame.block.header.height
  }
}

/** Peeks at a batch frame's claimed author; undefined for other frames and truncated input. */
export function authorOf(bytes: Uint8Array): PublicKey | undefined {
  // After the tag and the length of the signed bytes.
  if (bytes[0] !== frameTags.batch || bytes.length < 37) return undefined
  return bytesToHex(bytes.subarray(5, 37)) as PublicKey
}

/** Peeks at a batch frame's claimed message count, an upper bound on what decoding yields. 0 for other frames and
 *  truncated input. */
export function messageCountOf(bytes: Uint8Array): number {
  // Tag, length of the signed bytes, author.
  const at = 1 + 4 + 32
  if (bytes[0] !== frameTags.batch || bytes.length < at + 4) return 0
  return new DataView(bytes.buffer, bytes.byteOffset + at, 4).getUint32(0)
}

/** A hash of a frame's bytes, for deduplication. A batch's signed bytes enter it through their own hash, which is the
 *  batch's id if the frame is well-formed, so they are hashed only once.
 *  @param knownId the id of the batch that the frame was encoded from. */
export function hashFrame(
  bytes: Uint8Array,
  sha256Hex: (bytes: Uint8Array) => Hash,
  knownId?: BatchId,
): { readonly hash: Hash; readonly batchId?: BatchId } {
  // After the tag and the length of the signed bytes.
  const [start, end] = [5, bytes.length - signatureBytes]
  if (bytes[0] !== frameTags.batch || end < start) return { hash: sha256Hex(bytes) }
  const batchId = knownId ?? (sha256Hex(bytes.subarray(start, end)) as string as BatchId)
  const outline = new ByteWriter()
    .raw(bytes.subarray(0, start))
    .hex(batchId, hashBytes)
    .raw(bytes.subarray(end))
  return { hash: sha256Hex(outline.finish()), batchId }
}

/** Decodes a well-formed frame. Verifies no signatures, so the content is still untrusted.
 *  @param batchId from `hashFrame` of the same bytes. */
export function decodeFrame(bytes: Uint8Array, context: FrameContext, batchId?: BatchId): Decoded<Frame> {
  const rest = bytes.subarray(1)
  switch (frameKindOf(bytes)) {
    case 'batch':
      return decodeAll(rest, (reader) => ({ kind: 'batch', batch: readBatch(reader, context, batchId) }))
    case 'pool-commitment':
      return decodeAll(rest, (reader) => {
        const validator = reader.u16()
        const body = reader.bytes(maxConfigurableBytes)
        const signed = { validator, bytes: body, signature: reader.raw(signatureBytes) }
        return {
          kind: 'pool-commitment',
          commitment: unwrap(decodePoolCommitment(signed, context.entriesMax)),
        }
      })
    case 'proposal':
      return wrap(decodeProposal(rest, context), (proposal) => ({ kind: 'proposal', proposal }))
    case 'vote':
      return wrap(decodeVote(rest), (vote) => ({ kind: 'vote', vote }))
    case 'certificate':
      return wrap(decodeCertificate(rest), (certificate) => ({ kind: 'certificate', certificate }))
    case 'evidence':
      return wrap(decodeEvidence(rest), (evidence) => ({ kind: 'evidence', evidence }))
    case 'block':
      return wrap(decodeBlock(rest, context), (block) => ({ kind: 'block', block }))
    case undefined:
      return { ok: false, reason: 'unknown frame tag' }
  }
}

/** A final block with everything needed to verify it, as stored on disk and sent by block sync. */
export interface FinalBlock {
  readonly block: Block
  readonly finalization: Finalization
  /** The block's batches, in block order. */
  readonly batches: readonly Batch[]
}

export function encodeFinalBlock(final: FinalBlock): Uint8Array {
  const [block, finalization] = [encodeBlock(final.block), encodeCertificate(final.finalization)]
  const batchBytes = final.batches.reduce(
    (sum, { bytes, signature }) => sum + 4 + bytes.length + signature.length,
    0,
  )
  const size = 4 + block.length + 4 + finalization.length + 4 + batchBytes
  const writer = new ByteWriter(size).bytes(block).bytes(finalization)
  writer.u32(final.batches.length)
  for (const { bytes, signature } of final.batches) writer.bytes(bytes).raw(signature)
  return writer.finish()
}

export function decodeFinalBlock(bytes: Uint8Array, context: FrameContext): Decoded<FinalBlock> {
  return decodeAll(bytes, (reader) => {
    const block = unwrap(decodeBlock(reader.bytes(maxConfigurableBytes), context))
    const finalization = unwrap(decodeCertificate(reader.bytes(64 * 1024)))
    if (finalization.kind !== 'finalization') throw new DecodeError('not a finalization')
    const limits = { count: reader.u32(), maxCount: context.limits.maxBlockBatches, itemBytes: 100 }
    return { block, finalization, batches: reader.list(limits, () => readBatch(reader, context)) }
  })
}

function readBatch(reader: ByteReader, context: FrameContext, id?: BatchId): Batch {
  const bytes = reader.bytes(context.limits.maxBatchBytes)
  return unwrap(decodeBatch({ bytes, signature: reader.raw(signatureBytes), id }, context))
}

function wrap<T, R>(decoded: Decoded<T>, make: (value: T) => R): Decoded<R> {
  return decoded.ok ? { ok: true, value: make(decoded.value) } : decoded
}

/** Only the leader needs a pool commitment immediately. Copies for the other validators wait up to this long to share a
 *  packet with this validator's vote. If no proposal arrives, the wait delays the start of the view for those
 *  validators. */
export const commitmentDelayMs = 50
