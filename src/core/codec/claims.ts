// Extracts a frame's first signature so that it can be verified before decoding. Anyone can forge a multi-megabyte
// frame in a validator's name, and decoding it costs many times more than the signature check.
import type { Height, SignedPayload, ValidatorIndex } from '../types/index.ts'
import { decodeProposalBody, encodeProposalBody, heightOfBody, readSignedPayload } from './consensus.ts'
import { frameKindOf } from './frames.ts'
import { maxConfigurableBytes, signatureBytes } from './limits.ts'
import { type ByteReader, decodeAll, unwrap } from './reader.ts'

/** A statement that a frame attributes to a validator; not yet verified. */
export interface Claim extends SignedPayload {
  readonly validator: ValidatorIndex
  readonly height: Height
}

/** Frames up to this size are decoded without the preliminary check. */
const smallFrameBytes = 4 * 1024

/** Undefined for small frames, frames that do not start with a single validator's signature, and malformed input, which
 *  decoding then refuses. */
export function claimOf(frame: Uint8Array): Claim | undefined {
  const read = frame.length > smallFrameBytes ? readers[frameKindOf(frame) ?? 'vote'] : undefined
  if (read === undefined) return undefined
  const claim = decodeAll(frame.subarray(1), (reader) => {
    const first = read(reader)
    reader.raw(frame.length - 1 - reader.offset)
    return first
  })
  return claim.ok ? claim.value : undefined
}

const readers: Partial<Record<string, (reader: ByteReader) => Claim>> = {
  proposal: (reader) => {
    const body = unwrap(decodeProposalBody(reader.raw(45)))
    const validator = reader.u16()
    const signature = reader.raw(signatureBytes)
    return { kind: 'proposal', bytes: encodeProposalBody(body), signature, validator, height: body.height }
  },
  'pool-commitment': (reader) => {
    const validator = reader.u16()
    const bytes = reader.bytes(maxConfigurableBytes)
    const signature = reader.raw(signatureBytes)
    return { kind: 'pool-commitment', bytes, signature, validator, height: heightOfBody(bytes) }
  },
  evidence: (reader) => {
    const validator = reader.u16()
    const payload = readSignedPayload(reader)
    return { ...payload, validator, height: heightOfBody(payload.bytes) }
  },
}
