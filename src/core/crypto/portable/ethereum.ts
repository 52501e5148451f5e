// secp256k1 signatures that Ethereum contracts can verify (docs/guides/ethereum.md). A validator's key is derived from its
// voting seed, so operators have no extra key to manage. index.ts does not re-export this file, to keep `diseq/verify`
// small.
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import type { Hash } from '../../types/index.ts'
import { type StatementKind, signingInput } from '../domain.ts'
import { assertSeed } from './encoding.ts'

export { keccak_256 as keccak256 }

const addressBytes = 20
/** r, and s with the parity of y in its highest bit (EIP-2098). */
const compactSignatureBytes = 64

export interface EthereumSigner {
  readonly address: Uint8Array
  /** Signs a statement hash deterministically. */
  readonly sign: (statement: Uint8Array) => Uint8Array
}

const { ORDER: order } = secp256k1.Point.Fn
const utf8 = new TextEncoder()
const personalPrefix = utf8.encode('\x19Ethereum Signed Message:\n32')

/** The Ethereum key of a validator: HKDF-SHA-256 of its voting seed without salt, label `diseq/1/ethereum`, 48 bytes as an
 *  integer modulo n − 1, plus 1. @throws RangeError unless the seed has 32 bytes. */
export function createEthereumSigner(votingSeed: Uint8Array): EthereumSigner {
  assertSeed(votingSeed)
  const wide = hkdf(sha256, votingSeed, undefined, utf8.encode('diseq/1/ethereum'), 48)
  const integer = wide.reduce((value, byte) => value * 256n + BigInt(byte), 0n)
  const secret = secp256k1.Point.Fn.toBytes((integer % (order - 1n)) + 1n)
  return {
    address: addressOf(secp256k1.getPublicKey(secret, false)),
    sign: (statement) => {
      const digest = personalDigest(statement)
      const [recovery = 0, ...rest] = secp256k1.sign(digest, secret, { prehash: false, format: 'recovered' })
      const signature = Uint8Array.from(rest)
      signature[32] = (signature[32] ?? 0) | (recovery << 7)
      return signature
    },
  }
}

/** Recovers the address that signed a statement; undefined if the signature is invalid or non-canonical. */
export function ethereumSignerOf(statement: Uint8Array, signature: Uint8Array): Uint8Array | undefined {
  if (signature.length !== compactSignatureBytes) return undefined
  const recovered = new Uint8Array(1 + compactSignatureBytes)
  recovered.set(signature, 1)
  recovered[0] = (signature[32] ?? 0) >> 7
  recovered[33] = (signature[32] ?? 0) & 0x7f
  try {
    const parsed = secp256k1.Signature.fromBytes(recovered, 'recovered')
    if (parsed.hasHighS()) return undefined
    return addressOf(parsed.recoverPublicKey(personalDigest(statement)).toBytes(false))
  } catch {
    return undefined
  }
}

/** Hash of a statement about one chain: keccak of the signing input for kind `ethereum-…` (protocol §2). */
export function statementHash(kind: StatementKind, genesisHash: Hash, bytes: Uint8Array): Uint8Array {
  return keccak_256(signingInput({ kind: `ethereum-${kind}`, genesisHash, bytes }))
}

/** The hash that a wallet signs as a personal message of 32 bytes (EIP-191). No transaction has this form. */
function personalDigest(statement: Uint8Array): Uint8Array {
  const input = new Uint8Array(personalPrefix.length + statement.length)
  input.set(personalPrefix)
  input.set(statement, personalPrefix.length)
  return keccak_256(input)
}

function addressOf(publicKey: Uint8Array): Uint8Array {
  return keccak_256(publicKey.subarray(1)).subarray(-addressBytes)
}
