// Encodings that Ethereum contracts read (docs/guides/ethereum.md): the attester list and a namespace range.
// attest-requests.ts has the requests that collect signatures over them.
import type { Hash, Height, ValidatorIndex } from '../types/index.ts'
import { bytesToHex } from '../../util/hex.ts'
import { hashBytes, maxNamespaceBytes, maxValidators } from './limits.ts'
import { type ByteReader, type Decoded, DecodeError, decodeAll } from './reader.ts'
import type { NetworkRules } from './rules.ts'
import { ByteWriter } from './writer.ts'

export const ethereumAddressBytes = 20
const entryBytes = ethereumAddressBytes + 8
/** Maximum number of blocks in a short range, which nodes of every release sign. */
export const maxRangeBlocks = 1_000

/** An address binding: a validator's signed statement that an Ethereum address acts on its behalf. */
export interface AddressBinding {
  readonly validator: ValidatorIndex
  readonly address: Uint8Array
  /** The voting key's signature over the address (kind `ethereum-address`). */
  readonly card: Uint8Array
}

/** A validator's signature over a statement. */
export interface Attestation extends AddressBinding {
  /** Signed with the address's key, in the format that contracts accept. */
  readonly signature: Uint8Array
}

export interface Attester {
  readonly address: Uint8Array
  readonly power: number
}

/** The validators at `height` + 2 that have an address binding. */
export interface AttesterList<Entry = AddressBinding & Attester> {
  readonly height: Height
  readonly threshold: number
  readonly attesters: readonly Entry[]
}

export interface SignedList extends AttesterList {
  /** Ascending by validator. */
  readonly attestations: readonly Attestation[]
}

export interface NamespaceBlocks {
  readonly namespace: string
  readonly from: Height
  readonly to: Height
}

export interface RangeQuery extends NamespaceBlocks {
  /** Whether the range may skip blocks by their summaries, and have more than `maxRangeBlocks`. */
  readonly isLong?: boolean
}

/** All messages of a namespace in a block range: their count and the Merkle root of their ids in order. */
export interface NamespaceRange extends NamespaceBlocks {
  readonly count: number
  readonly root: Hash
}

/** The power that a contract requires. In the synchronous model two quorums need not share an honest validator. */
export function attestingThreshold({ thresholds }: Pick<NetworkRules, 'thresholds'>): number {
  return thresholds.strong ?? thresholds.quorum
}

/** A set's attester list, ascending by validator. Each validator appears once, with its first address binding. */
export function attesterListOf(
  height: Height,
  rules: Pick<NetworkRules, 'powers' | 'thresholds'>,
  bindings: readonly AddressBinding[],
): AttesterList {
  const firsts = new Map([...bindings].reverse().map((card) => [card.validator, card]))
  const attesters = rules.powers.flatMap((power, validator) => {
    const card = firsts.get(validator)
    return power > 0 && card !== undefined ? [{ ...card, power }] : []
  })
  return { height, threshold: attestingThreshold(rules), attesters }
}

export function powerOfAttesters(attesters: readonly Pick<Attester, 'power'>[]): number {
  return attesters.reduce((sum, { power }) => sum + power, 0)
}

/** Encodes the list that a contract trusts, strictly ascending by address. Validators with the same address share an
 *  entry. */
export function encodeAttesters(
  { height, threshold }: Pick<AttesterList, 'height' | 'threshold'>,
  attesters: readonly Attester[],
): Uint8Array {
  const powers = new Map<string, number>()
  for (const { address, power } of attesters) {
    const name = bytesToHex(address)
    powers.set(name, (powers.get(name) ?? 0) + power)
  }
  const writer = new ByteWriter(16 + entryBytes * powers.size).u64(height).u64(threshold)
  for (const [address, power] of [...powers].sort(([a], [b]) => (a < b ? -1 : 1)))
    writer.hex(address, ethereumAddressBytes).u64(power)
  return writer.finish()
}

export function decodeAttesters(bytes: Uint8Array): Decoded<AttesterList<Attester>> {
  return decodeAll(bytes, (reader) => {
    const [height, threshold] = [reader.u64(), reader.u64()]
    const count = Math.floor((bytes.length - reader.offset) / entryBytes)
    let previous = '00'.repeat(ethereumAddressBytes)
    const attesters = reader.list({ count, maxCount: maxValidators, itemBytes: entryBytes }, () => {
      const address = reader.raw(ethereumAddressBytes)
      if (bytesToHex(address) <= previous) throw new DecodeError('addresses are not strictly ascending')
      previous = bytesToHex(address)
      return { address, power: reader.u64() }
    })
    return { height, threshold, attesters }
  })
}

/** A comparison key that is equal for lists that differ only in height. */
export function contentOfList({ threshold, attesters }: AttesterList<Attester>): string {
  return bytesToHex(encodeAttesters({ height: 0, threshold }, attesters))
}

export function encodeRange({ namespace, from, to, count, root }: NamespaceRange): Uint8Array {
  return new ByteWriter().text(namespace).u64(from).u64(to).u32(count).hex(root, hashBytes).finish()
}

export function decodeRange(bytes: Uint8Array): Decoded<NamespaceRange> {
  return decodeAll(bytes, (reader) => ({
    ...readNamespaceBlocks(reader),
    count: reader.u32(),
    root: reader.hex<Hash>(hashBytes),
  }))
}

export function readNamespaceBlocks(reader: ByteReader): NamespaceBlocks {
  const namespace = reader.text(1, maxNamespaceBytes)
  const [from, to] = [reader.u64(), reader.u64()]
  if (from === 0 || to < from) throw new DecodeError('not a range of blocks above genesis')
  return { namespace, from, to }
}
