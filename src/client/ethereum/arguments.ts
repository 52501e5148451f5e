// Accepts arguments in the forms that Ethereum libraries such as viem and ethers return: bigints and 0x-prefixed hex.
import {
  type Attester,
  type AttesterList,
  type Decoded,
  decodeAttesters as decodeBytes,
  hexToBytes,
} from '../../core/codec/index.ts'

export type Height = number | bigint
/** Bytes, or their hex digits in either case, with or without `0x`. */
export type BytesLike = Uint8Array | string

/** @throws RangeError unless the value is a number, or a bigint that fits in one. */
export function toHeight(name: string, value: Height): number {
  if (typeof value === 'number') return value
  if (typeof value === 'bigint' && value >= 0n && value <= Number.MAX_SAFE_INTEGER) return Number(value)
  throw new RangeError(`${name} must be a block height: a number or a bigint from 0 to 2^53 - 1`)
}

export function toPlainHex(text: string): string {
  return text.replace(/^0x/i, '').toLowerCase()
}

/** @throws RangeError for a string that is not hex. */
export function toListBytes(list: BytesLike): Uint8Array {
  if (typeof list !== 'string') return list
  const digits = toPlainHex(list)
  if (digits.length % 2 !== 0 || /[^0-9a-f]/.test(digits))
    throw new RangeError('an attester list must be bytes or an even number of hex digits')
  return hexToBytes(digits)
}

/** Decodes an attester list without verifying it. @throws RangeError for a string that is not hex. */
export function decodeAttesters(list: BytesLike): Decoded<AttesterList<Attester>> {
  return decodeBytes(toListBytes(list))
}
