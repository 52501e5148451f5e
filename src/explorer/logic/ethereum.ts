// Summarizes a signed Ethereum transaction. The bytes must be exactly one transaction.
import { bytesToHex } from '../../core/codec/index.ts'

type Item = Uint8Array | readonly Item[]

/** Field names by transaction type (EIP-155, 2930, 1559, 4844, 7702). The three signature fields follow. */
const fieldsByType: Readonly<Record<number, readonly string[]>> = {
  0: ['nonce', 'gasPrice', 'gas', 'to', 'value', 'data'],
  1: ['chainId', 'nonce', 'gasPrice', 'gas', 'to', 'value', 'data', 'accessList'],
  2: ['chainId', 'nonce', 'maxPriorityFee', 'maxFee', 'gas', 'to', 'value', 'data', 'accessList'],
  3: [
    'chainId',
    'nonce',
    'maxPriorityFee',
    'maxFee',
    'gas',
    'to',
    'value',
    'data',
    'accessList',
    'maxBlobFee',
    'blobs',
  ],
  4: [
    'chainId',
    'nonce',
    'maxPriorityFee',
    'maxFee',
    'gas',
    'to',
    'value',
    'data',
    'accessList',
    'authorizations',
  ],
}
/** Ethereum's integers have 256 bits. A longer one could take seconds to print. */
const integerMaxBytes = 32
const weiPerEther = 10n ** 18n

/** Undefined if the bytes are not a signed transaction. */
export function describeTransaction(bytes: Uint8Array): string | undefined {
  const [first] = bytes
  if (first === undefined) return undefined
  const type = first >= 1 && first <= 4 ? first : 0
  const items = listOf(type === 0 ? bytes : bytes.subarray(1))
  const names = fieldsByType[type]
  if (items === undefined || names === undefined || items.length !== names.length + 3) return undefined
  const field = (name: string): Item | undefined => items[names.indexOf(name)]
  const [to, value, data, nonce, gas] = ['to', 'value', 'data', 'nonce', 'gas'].map(field)
  if (![to, value, data, nonce, gas].every((item) => item instanceof Uint8Array)) return undefined
  if ([value, nonce, gas].some((item) => (item as Uint8Array).length > integerMaxBytes)) return undefined
  const target = to as Uint8Array
  if (target.length !== 0 && target.length !== 20) return undefined
  const call = data as Uint8Array
  const lines = [
    target.length === 0 ? 'creates a contract' : `to 0x${bytesToHex(target)}`,
    `value ${etherOf(integerOf(value as Uint8Array))} ether`,
    `nonce ${integerOf(nonce as Uint8Array)}`,
    `gas limit ${integerOf(gas as Uint8Array)}`,
    call.length === 0
      ? 'no call data'
      : `${call.length} bytes of call data, method 0x${bytesToHex(call.subarray(0, 4))}`,
  ]
  return lines.join('\n')
}

/** The items of an RLP list that spans the whole input. */
function listOf(bytes: Uint8Array): readonly Item[] | undefined {
  const [first] = bytes
  if (first === undefined || first < 0xc0) return undefined
  const read = readItem(bytes, 0, 0)
  return read !== undefined && read.end === bytes.length && !(read.item instanceof Uint8Array)
    ? read.item
    : undefined
}

function readItem(bytes: Uint8Array, at: number, depth: number): { item: Item; end: number } | undefined {
  const first = bytes[at]
  if (first === undefined || depth > 8) return undefined
  if (first < 0x80) return { item: bytes.subarray(at, at + 1), end: at + 1 }
  const isList = first >= 0xc0
  const short = first - (isList ? 0xc0 : 0x80)
  let start = at + 1
  let length = short
  if (short > 55) {
    const sizeBytes = short - 55
    length = Number(integerOf(bytes.subarray(start, start + sizeBytes)))
    start += sizeBytes
  }
  const end = start + length
  if (end > bytes.length) return undefined
  if (!isList) return { item: bytes.subarray(start, end), end }
  const items: Item[] = []
  for (let next = start; next < end;) {
    const read = readItem(bytes, next, depth + 1)
    if (read === undefined || read.end > end) return undefined
    items.push(read.item)
    next = read.end
  }
  return { item: items, end }
}

function integerOf(bytes: Uint8Array): bigint {
  return bytes.length === 0 ? 0n : BigInt(`0x${bytesToHex(bytes)}`)
}

function etherOf(wei: bigint): string {
  const rest = (wei % weiPerEther).toString().padStart(18, '0').replace(/0+$/, '')
  return `${wei / weiPerEther}${rest === '' ? '' : `.${rest}`}`
}
