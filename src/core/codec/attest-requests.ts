// Wire format of the `attest`, `range` and `attesters` requests (docs/reference/attesting.md), which nodes use to collect signatures for
// Ethereum contracts and to exchange their stored attester lists.
import type { Height, ValidatorIndex } from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import {
  type Attestation,
  type AddressBinding,
  ethereumAddressBytes,
  maxRangeBlocks,
  type RangeQuery,
  readNamespaceBlocks,
  type SignedList,
} from './attestation.ts'
import { maxRegistrySize, maxValidators, signatureBytes } from './limits.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import { ByteWriter } from './writer.ts'

/** A final block, or a namespace in final blocks. */
export type AttestSubject =
  { readonly kind: 'block'; readonly height: Height } | ({ readonly kind: 'batch' } & RangeQuery)

export type AttestRequest =
  /** With `isForAll`, the responder collects attestations from all validators. Without it, the responder answers only
   *  for itself and sends no further requests, so requests cannot loop. */
  | (AttestSubject & { readonly isForAll: boolean })
  /** The responder adopts the address bindings, then signs its own list. */
  | { readonly kind: 'attesters'; readonly height: Height; readonly cards: readonly AddressBinding[] }

/** Both lists are ascending by validator. */
export interface AttestReply {
  readonly attestations: readonly Attestation[]
  /** Validators that responded without a signature. */
  readonly declined: readonly ValidatorIndex[]
}

/** Requests the stored lists starting at a height, skipping the first `skip`. */
export interface KeptListsRequest {
  readonly from: Height
  readonly skip: number
  readonly cards: readonly AddressBinding[]
}

export interface BindingsAndLists {
  /** Ascending by validator and address, at most two per validator. */
  readonly cards: readonly AddressBinding[]
  /** Oldest first. */
  readonly lists: readonly SignedList[]
}

const bindingBytes = 2 + ethereumAddressBytes + signatureBytes
/** Page size: a reply with this many lists may not be the last. */
export const listsPerReply = 8
export const maxAttestRequestBytes = 16 + 2 * maxRegistrySize * bindingBytes
export const maxAttestReplyBytes = 4 + maxRegistrySize * (bindingBytes + signatureBytes + 2)
export const maxKeptListsBytes =
  maxAttestRequestBytes + listsPerReply * (18 + maxValidators * (bindingBytes + 8) + maxAttestReplyBytes)

const tags = { block: 1, batch: 2, attesters: 3 } as const

export function encodeAttestRequest(request: AttestRequest): Uint8Array {
  const writer = new ByteWriter().u8(tags[request.kind])
  if (request.kind === 'attesters') return writeBindings(writer.u64(request.height), request.cards).finish()
  if (request.kind === 'block') writer.u64(request.height)
  else writer.text(request.namespace).u64(request.from).u64(request.to)
  return writer.u8(request.isForAll ? 1 : 0).finish()
}

export function decodeAttestRequest(bytes: Uint8Array): Decoded<AttestRequest> {
  return decodeAll(bytes, (reader): AttestRequest => {
    switch (reader.u8()) {
      case tags.block:
        return { kind: 'block', height: readHeight(reader), isForAll: readFlag(reader) }
      case tags.batch: {
        const blocks = readNamespaceBlocks(reader)
        if (blocks.to - blocks.from >= maxRangeBlocks)
          throw new DecodeError(`more than ${maxRangeBlocks} blocks`)
        return { kind: 'batch', ...blocks, isForAll: readFlag(reader) }
      }
      case tags.attesters:
        return { kind: 'attesters', height: readHeight(reader), cards: readBindings(reader) }
      default:
        throw new DecodeError('unknown kind of statement')
    }
  })
}

/** The request `range` has the bytes of a request `attest` for a range, with any number of blocks. */
export function decodeRangeRequest(bytes: Uint8Array): Decoded<AttestRequest> {
  return decodeAll(bytes, (reader): AttestRequest => {
    if (reader.u8() !== tags.batch) throw new DecodeError('not a range')
    return { kind: 'batch', ...readNamespaceBlocks(reader), isLong: true, isForAll: readFlag(reader) }
  })
}

export function encodeAttestReply({ attestations, declined }: AttestReply): Uint8Array {
  const writer = writeAttestations(new ByteWriter(), attestations).u16(declined.length)
  for (const validator of declined) writer.u16(validator)
  return writer.finish()
}

export function decodeAttestReply(bytes: Uint8Array): Decoded<AttestReply> {
  return decodeAll(bytes, (reader) => ({
    attestations: readAttestations(reader),
    declined: readByValidator(reader, maxRegistrySize, (validator) => validator),
  }))
}

export function encodeKeptListsRequest({ from, skip, cards }: KeptListsRequest): Uint8Array {
  return writeBindings(new ByteWriter().u64(from).u32(skip), cards).finish()
}

export function decodeKeptListsRequest(bytes: Uint8Array): Decoded<KeptListsRequest> {
  return decodeAll(bytes, (reader) => ({
    from: reader.u64(),
    skip: reader.u32(),
    cards: readBindings(reader),
  }))
}

export function encodeBindingsAndLists({ cards, lists }: BindingsAndLists): Uint8Array {
  const writer = writeBindings(new ByteWriter(), cards).u32(lists.length)
  for (const { height, threshold, attesters, attestations } of lists) {
    writer.u64(height).u64(threshold).u16(attesters.length)
    for (const each of attesters) writeBinding(writer, each).u64(each.power)
    writeAttestations(writer, attestations)
  }
  return writer.finish()
}

export function decodeBindingsAndLists(
  bytes: Uint8Array,
  maxCount = listsPerReply,
): Decoded<BindingsAndLists> {
  return decodeAll(bytes, (reader) => ({
    cards: readBindings(reader),
    lists: reader.list({ count: reader.u32(), maxCount, itemBytes: 20 }, () => ({
      height: readHeight(reader),
      threshold: reader.u64(),
      attesters: readByValidator(reader, maxValidators, (validator) => ({
        ...readBinding(reader, validator),
        power: reader.u64(),
      })),
      attestations: readAttestations(reader),
    })),
  }))
}

function writeBinding(writer: ByteWriter, { validator, address, card }: AddressBinding): ByteWriter {
  return writer.u16(validator).raw(address).raw(card)
}

function writeBindings(writer: ByteWriter, cards: readonly AddressBinding[]): ByteWriter {
  return cards.reduce(writeBinding, writer.u16(cards.length))
}

function writeAttestations(writer: ByteWriter, attestations: readonly Attestation[]): ByteWriter {
  writer.u16(attestations.length)
  for (const each of attestations) writeBinding(writer, each).raw(each.signature)
  return writer
}

/** Address bindings and signatures are retained indefinitely, so copy them rather than pin the whole reply buffer. */
function readCopy(reader: ByteReader, sizeBytes: number): Uint8Array {
  return new Uint8Array(reader.raw(sizeBytes))
}

function readBinding(reader: ByteReader, validator: ValidatorIndex): AddressBinding {
  const address = readCopy(reader, ethereumAddressBytes)
  // Contracts reject a list that contains the zero address, so one such binding would block all changes.
  if (address.every((byte) => byte === 0)) throw new DecodeError('the zero address is not allowed')
  return { validator, address, card: readCopy(reader, signatureBytes) }
}

function readBindings(reader: ByteReader): AddressBinding[] {
  const size = { count: reader.u16(), maxCount: 2 * maxRegistrySize, itemBytes: bindingBytes }
  const cards = reader.list(size, () => readBinding(reader, reader.u16()))
  for (const [at, { validator, address }] of cards.entries()) {
    const before = cards[at - 1]
    if (before === undefined || before.validator < validator) continue
    if (before.validator > validator || bytesToHex(before.address) >= bytesToHex(address))
      throw new DecodeError('address bindings are not strictly ascending')
    if (cards[at - 2]?.validator === validator)
      throw new DecodeError('three address bindings for one validator')
  }
  return cards
}

function readAttestations(reader: ByteReader): Attestation[] {
  return readByValidator(reader, maxRegistrySize, (validator) => ({
    ...readBinding(reader, validator),
    signature: readCopy(reader, signatureBytes),
  }))
}

function readByValidator<T>(
  reader: ByteReader,
  maxCount: number,
  read: (validator: ValidatorIndex) => T,
): T[] {
  let previous = -1
  return reader.list({ count: reader.u16(), maxCount, itemBytes: 2 }, () => {
    const validator = reader.u16()
    if (validator <= previous) throw new DecodeError('validators are not strictly ascending')
    previous = validator
    return read(validator)
  })
}

function readHeight(reader: ByteReader): Height {
  const height = reader.u64()
  if (height === 0) throw new DecodeError('genesis needs no attestation')
  return height
}

function readFlag(reader: ByteReader): boolean {
  const flag = reader.u8()
  if (flag > 1) throw new DecodeError('invalid boolean')
  return flag === 1
}
