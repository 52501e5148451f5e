// A minimal Ethereum ABI encoder, covering only the types that contracts/ uses, so that applications need no Ethereum
// library to build calldata.
import { keccak256 } from '../../core/crypto/portable/ethereum.ts'

/** An integer; a raw 32-byte word (`bytes32`, or an address left-padded with 12 zero bytes); `bytes`; `bytes32[]`. */
export type AbiValue =
  number | { readonly word: Uint8Array } | Uint8Array | { readonly words: readonly Uint8Array[] }

const wordBytes = 32

/** @param signature such as `record(bytes,bytes)`. The values must match it. */
export function encodeCall(signature: string, ...values: readonly AbiValue[]): Uint8Array {
  const selector = keccak256(new TextEncoder().encode(signature)).subarray(0, 4)
  return joinBytes([selector, encodeValues(...values)])
}

/** Encodes values without a selector, as for constructor arguments. */
export function encodeValues(...values: readonly AbiValue[]): Uint8Array {
  const heads: Uint8Array[] = []
  const tails: Uint8Array[] = []
  let tailAt = wordBytes * values.length
  for (const value of values) {
    if (typeof value === 'number') heads.push(wordOf(value))
    else if ('word' in value) heads.push(value.word)
    else {
      // A dynamic value goes in the tail, and the head holds its offset.
      const tail = 'words' in value ? joinBytes([wordOf(value.words.length), ...value.words]) : padded(value)
      heads.push(wordOf(tailAt))
      tails.push(tail)
      tailAt += tail.length
    }
  }
  return joinBytes([...heads, ...tails])
}

export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  const joined = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}

function padded(bytes: Uint8Array): Uint8Array {
  const blank = new Uint8Array((wordBytes - (bytes.length % wordBytes)) % wordBytes)
  return joinBytes([wordOf(bytes.length), bytes, blank])
}

function wordOf(value: number): Uint8Array {
  const word = new Uint8Array(wordBytes)
  new DataView(word.buffer).setBigUint64(wordBytes - 8, BigInt(value))
  return word
}
