// Encodes validator set change requests and their signatures (protocol §3.8), and the `sets` protocol, which fetches
// all set changes since a height.
import type {
  BlockId,
  Hash,
  Height,
  SetChange,
  SetLink,
  SetPlan,
  SetReady,
  SetRequest,
} from '../types/index.ts'
import { encodeValidators, limitNames } from './genesis.ts'
import { hashBytes, maxValidators, signatureBytes } from './limits.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll, unwrap } from './reader.ts'
import { maxSetBytes, maxSetLinks, readPlan, readProtocol } from './sets.ts'
import { ByteWriter } from './writer.ts'

/** Size limit of a reply. The link that reaches the limit is still included, as the last one. */
export const maxSetLinksBytes = 4 * 1024 * 1024
const maxHeaderBytes = 1024
/** number, until, protocol, eraBlocks, limits and the count of validators. */
const requestHeadBytes = 4 + 8 + 2 + 4 + 4 * limitNames.length + 2

/** A still-encoded request with its signatures. */
export type SignedRequest = Omit<SetChange, 'request'>
const maxFinalizationBytes = 64 + 66 * maxValidators

/** The bytes that approvals sign (kind `set-approval`). */
export function encodeSetRequest({ number, until, ...plan }: SetRequest): Uint8Array {
  const writer = new ByteWriter(4096).u32(number).u64(until)
  writePlan(writer, plan)
  return writer.finish()
}

export function decodeSetRequest(bytes: Uint8Array): Decoded<SetRequest> {
  return decodeAll(bytes, (reader) => {
    const fields = { number: reader.u32(), until: reader.u64() }
    return { ...fields, protocol: readProtocol(reader), ...readPlan(reader) }
  })
}

/** The fixed-size prefix of a request, before its validators. */
export interface RequestHead extends Pick<SetRequest, 'number' | 'until'> {
  /** The claimed size of its validator registry. */
  readonly registrySize: number
}

export function decodeRequestHead(bytes: Uint8Array): Decoded<RequestHead> {
  return decodeAll(bytes.subarray(0, requestHeadBytes), (reader) => {
    const fields = { number: reader.u32(), until: reader.u64() }
    reader.raw(2 + 4 + 4 * limitNames.length)
    return { ...fields, registrySize: reader.u16() }
  })
}

/** The bytes that a validator signs to confirm that its node is ready (kind `set-ready`).
 *  @param requestHash SHA-256 of the encoded request. */
export function encodeReadyBody(
  requestHash: Hash,
  { time, height, blockId }: Pick<SetReady, 'time' | 'height' | 'blockId'>,
): Uint8Array {
  return new ByteWriter(80).hex(requestHash, hashBytes).u64(time).u64(height).hex(blockId, hashBytes).finish()
}

/** The data of a message in `diseq/validators`. */
export function encodeSetChange({ requestBytes, approvals, ready }: SignedRequest): Uint8Array {
  const writer = new ByteWriter(4096).bytes(requestBytes).u16(approvals.length)
  for (const { validator, signature } of approvals) writer.u16(validator).raw(signature)
  writer.u16(ready.length)
  for (const { validator, time, height, blockId, signature } of ready)
    writer.u16(validator).u64(time).u64(height).hex(blockId, hashBytes).raw(signature)
  return writer.finish()
}

/** Decodes the signatures but not the request, which takes milliseconds to decode and may come from anyone. */
export function decodeSignedRequest(bytes: Uint8Array): Decoded<SignedRequest> {
  return decodeAll(bytes, (reader) => {
    const requestBytes = reader.bytes(maxSetBytes)
    const { registrySize } = unwrap(decodeRequestHead(requestBytes))
    const approvals = readAscending(reader, registrySize, 66, (validator) => ({
      validator,
      signature: reader.raw(signatureBytes),
    }))
    const ready = readAscending(reader, registrySize, 114, (validator) => {
      const fields = { time: reader.u64(), height: reader.u64(), blockId: reader.hex<BlockId>(hashBytes) }
      return { validator, ...fields, signature: reader.raw(signatureBytes) }
    })
    return { requestBytes, approvals, ready }
  })
}

export function decodeSetChange(bytes: Uint8Array): Decoded<SetChange> {
  const signed = decodeSignedRequest(bytes)
  if (!signed.ok) return signed
  const request = decodeSetRequest(signed.value.requestBytes)
  return request.ok ? { ok: true, value: { request: request.value, ...signed.value } } : request
}

export function encodeSetsRequest(after: Height): Uint8Array {
  return new ByteWriter(8).u64(after).finish()
}

export function decodeSetsRequest(bytes: Uint8Array): Decoded<Height> {
  return decodeAll(bytes, (reader) => reader.u64())
}

/** Every change of the set since a height, oldest first. */
export interface SetsReply {
  /** The lowest block height that the node has. */
  readonly firstBlock: Height
  readonly links: readonly SetLink[]
}

export function encodeSetsReply({ firstBlock, links }: SetsReply): Uint8Array {
  const writer = new ByteWriter(4096).u64(firstBlock).u16(links.length)
  for (const { header, finalization, set } of links) writer.bytes(header).bytes(finalization).bytes(set)
  return writer.finish()
}

export function decodeSetsReply(bytes: Uint8Array): Decoded<SetsReply> {
  return decodeAll(bytes, (reader) => {
    const firstBlock = reader.u64()
    const links = reader.list({ count: reader.u16(), maxCount: maxSetLinks, itemBytes: 12 }, () => ({
      header: reader.bytes(maxHeaderBytes),
      finalization: reader.bytes(maxFinalizationBytes),
      set: reader.bytes(maxSetBytes),
    }))
    return { firstBlock, links }
  })
}

function writePlan(writer: ByteWriter, { protocol, eraBlocks, limits, validators }: SetPlan): void {
  writer.u16(protocol).u32(eraBlocks)
  for (const name of limitNames) writer.u32(limits[name])
  writer.raw(encodeValidators(validators))
}

/** Reads items that each start with a registry index, strictly ascending. */
function readAscending<T>(
  reader: ByteReader,
  registrySize: number,
  itemBytes: number,
  read: (validator: number) => T,
): T[] {
  let previous = -1
  return reader.list({ count: reader.u16(), maxCount: maxValidators, itemBytes }, () => {
    const validator = reader.u16()
    if (validator <= previous || validator >= registrySize)
      throw new DecodeError('signatures are not in ascending validator order')
    previous = validator
    return read(validator)
  })
}
