// The records of the `references` stream (protocol §4). None is signed: the proposal that they rebuild is.
import {
  type ByteReader,
  ByteWriter,
  type Decoded,
  DecodeError,
  decodeAll,
  decodeFrame,
  decodeProposal,
  encodeFrame,
  encodeProposal,
  type FrameContext,
  hashBytes,
  maxGossipFrameBytes,
  maxValidators,
  unwrap,
} from '../../../core/codec/index.ts'
import type { Block, BlockId, PoolCommitment, Proposal, ValidatorIndex } from '../../../core/types/index.ts'

export const fingerprintBytes = 6

export type ProposalWithBlock = Proposal & { readonly block: Block }

export interface Reference {
  readonly kind: 'reference'
  /** Its block lacks the commitments that are named by fingerprint. */
  readonly proposal: ProposalWithBlock
  readonly fingerprints: ReadonlyMap<ValidatorIndex, string>
}

export type ReferenceRecord =
  | Reference
  /** Asks for these validators' commitments in a proposed block. */
  | { readonly kind: 'request'; readonly blockId: BlockId; readonly validators: readonly ValidatorIndex[] }
  | { readonly kind: 'reply'; readonly blockId: BlockId; readonly commitments: readonly PoolCommitment[] }

const kinds = ['reference', 'request', 'reply'] as const

export function encodeRecord(record: ReferenceRecord): Uint8Array {
  const writer = new ByteWriter().u8(kinds.indexOf(record.kind) + 1)
  switch (record.kind) {
    case 'reference':
      writer.bytes(encodeProposal(record.proposal)).u16(record.fingerprints.size)
      for (const [validator, fingerprint] of record.fingerprints)
        writer.u16(validator).hex(fingerprint, fingerprintBytes)
      break
    case 'request':
      writer.hex(record.blockId, hashBytes).u16(record.validators.length)
      for (const validator of record.validators) writer.u16(validator)
      break
    case 'reply':
      writer.hex(record.blockId, hashBytes).u16(record.commitments.length)
      for (const commitment of record.commitments)
        writer.bytes(encodeFrame({ kind: 'pool-commitment', commitment }))
  }
  return writer.finish()
}

export function decodeRecord(bytes: Uint8Array, context: FrameContext): Decoded<ReferenceRecord> {
  return decodeAll(bytes, (reader): ReferenceRecord => {
    const kind = kinds[reader.u8() - 1]
    const list = <T>(read: () => T) =>
      reader.list({ count: reader.u16(), maxCount: maxValidators, itemBytes: 2 }, read)
    switch (kind) {
      case 'reference': {
        const { block, ...rest } = unwrap(decodeProposal(reader.bytes(maxGossipFrameBytes), context))
        if (block === undefined) throw new DecodeError('a reference without a block')
        const fingerprints = new Map(list(() => [reader.u16(), reader.hex(fingerprintBytes)] as const))
        return { kind, proposal: { ...rest, block }, fingerprints }
      }
      case 'request':
        return { kind, blockId: reader.hex(hashBytes), validators: list(() => reader.u16()) }
      case 'reply':
        return {
          kind,
          blockId: reader.hex(hashBytes),
          commitments: list(() => readCommitment(reader, context)),
        }
      default:
        throw new DecodeError('unknown record tag')
    }
  })
}

/** Copies the bytes, so that keeping one commitment does not keep the whole reply. */
function readCommitment(reader: ByteReader, context: FrameContext): PoolCommitment {
  const frame = unwrap(decodeFrame(new Uint8Array(reader.bytes(maxGossipFrameBytes)), context))
  if (frame.kind !== 'pool-commitment') throw new DecodeError('not a pool commitment')
  return frame.commitment
}
