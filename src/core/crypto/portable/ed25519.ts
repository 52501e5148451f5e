// Ed25519 under the validity rule of protocol §2, for browsers and as the reference for native/ed25519.ts:
// - The public key A and R are canonical encodings, and S < L.
// - A is not of small order. R may be: the signer still needs the secret key, so the equation alone decides.
// - The equation is cofactorless: R = S·B − k·A, compared by encoding, with k = SHA-512(R ‖ A ‖ message) first reduced
// modulo L. A torsion component in A or R passes if and only if the equation holds with it. If A has one, an unreduced
// k gives different results, so the reduction is part of the rule.
// noble's own `verify` multiplies by the cofactor and so accepts signatures that OpenSSL rejects. Nodes that disagree
// about a vote can disagree about a certificate, so this file implements the equation explicitly.
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha512 } from '@noble/hashes/sha2.js'
import type { PublicKey } from '../../types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { assertSeed, isCanonicalScalar, pointBytes, signatureBytes } from './encoding.ts'
import { toHex } from './hex.ts'
import { decodePublicKey, groupOrder, integerOf, keyBytesOf, Point, sumOfProducts } from './points.ts'

export interface SignedBytes {
  /** 32 bytes in lower-case hex. Verification fails for any other form. */
  readonly publicKey: PublicKey
  /** The signed bytes with their domain (`signingInput`). */
  readonly message: Uint8Array
  /** R ‖ S, 64 bytes. */
  readonly signature: Uint8Array
}

/** Signs with one secret key. */
export interface Signer {
  readonly publicKey: PublicKey
  /** Returns a deterministic 64-byte signature (RFC 8032). */
  sign(message: Uint8Array): Uint8Array
}

/** A decoded key and its count of valid signatures, which determines when to precompute a table of multiples. */
interface KnownKey {
  readonly bytes: Uint8Array
  /** −A, as the equation uses it. */
  readonly negated: Point
  /** Valid signatures so far, until the table is built. Invalid ones do not count, so they cannot trigger
   *  precomputation. */
  verifiedCount: number
}

// Key cache size, enough for a large validator set. A table takes about 135 KiB (measured), under 18 MiB in total.
// With more validators, verification just gets slower.
const knownKeysMax = 128
// Measured: a table takes 4 ms to build and saves 0.7 ms of each later verification.
const verifiedBeforeTable = 8
const tableWindowBits = 4
const knownKeys = new BoundedMap<PublicKey, KnownKey>(knownKeysMax)

/** Whether the signature is valid for this key and message under the rule at the top of this file. Returns false for
 *  malformed keys and signatures; never throws. */
export function verifySignature({ publicKey, message, signature }: SignedBytes): boolean {
  if (signature.length !== signatureBytes || !isCanonicalScalar(signature, pointBytes)) return false
  const key = knownKeyOf(publicKey)
  if (key === undefined) return false

  const encodedR = signature.subarray(0, pointBytes)
  const challenge = sha512.create().update(encodedR).update(key.bytes).update(message).digest()
  const k = integerOf(challenge) % groupOrder
  const s = integerOf(signature.subarray(pointBytes))
  const expectedR = Point.BASE.multiplyUnsafe(s).add(multiplyKey(key, k))
  const isValid = equalBytes(expectedR.toBytes(), encodedR)
  if (isValid) countVerified(key)
  return isValid
}

/** Whether a public key is valid: 32 bytes (lower-case hex if text), canonical, on the curve, not of small order. A
 *  torsion component is allowed (protocol §2). */
export function isValidPublicKey(key: string): key is PublicKey
export function isValidPublicKey(key: Uint8Array): boolean
export function isValidPublicKey(key: string | Uint8Array): boolean {
  return decodePublicKey(key) !== undefined
}

/** The public key of a 32-byte secret seed (RFC 8032 §5.1.5). @throws RangeError if it has another length. */
export function publicKeyOf(seed: Uint8Array): PublicKey {
  assertSeed(seed)
  return toHex(ed25519.getPublicKey(seed)) as PublicKey
}

/** Signs once. Use `createSigner` to sign often. @throws RangeError unless the seed has 32 bytes. */
export function sign({
  seed,
  message,
}: {
  readonly seed: Uint8Array
  readonly message: Uint8Array
}): Uint8Array {
  assertSeed(seed)
  return ed25519.sign(message, seed)
}

/** Creates a signer from a copy of a 32-byte secret seed. @throws RangeError if the seed has another length. */
export function createSigner(seed: Uint8Array): Signer {
  const publicKey = publicKeyOf(seed)
  const ownSeed = Uint8Array.from(seed)
  return { publicKey, sign: (message) => ed25519.sign(message, ownSeed) }
}

function knownKeyOf(publicKey: PublicKey): KnownKey | undefined {
  const known = knownKeys.touch(publicKey)
  if (known !== undefined) return known

  const bytes = keyBytesOf(publicKey)
  const point = decodePublicKey(publicKey)
  if (bytes === undefined || point === undefined) return undefined
  const key: KnownKey = { bytes, negated: point.negate(), verifiedCount: 0 }
  knownKeys.set(publicKey, key)
  return key
}

/** k · (−A). */
function multiplyKey({ negated, verifiedCount }: KnownKey, k: bigint): Point {
  return verifiedCount < verifiedBeforeTable ? sumOfProducts([negated], [k]) : negated.multiplyUnsafe(k)
}

/** noble builds the table on the next multiplication and frees it with the point. */
function countVerified(key: KnownKey): void {
  if (key.verifiedCount >= verifiedBeforeTable) return
  key.verifiedCount += 1
  if (key.verifiedCount === verifiedBeforeTable) key.negated.precompute(tableWindowBits)
}
