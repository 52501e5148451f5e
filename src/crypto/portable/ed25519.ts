// Ed25519 under the one rule of protocol §2, for browsers and as the reference for native/ed25519.ts:
// - The public key A and R are canonical encodings, and S < L.
// - A is not of small order. R may be: its maker holds the secret key as for any other signature, so the equation alone
// decides.
// - The equation has no cofactor: R = S·B − k·A, compared by encoding, with k = SHA-512(R ‖ A ‖ message) reduced modulo
// L first. A torsion part of A or R passes exactly if the equation holds with it. For an A with a torsion part an
// unreduced k gives other verdicts, so the reduction is part of the rule.
// noble's own `verify` multiplies by the cofactor and so accepts signatures that OpenSSL refuses. Two nodes that differ
// over one vote can differ over a certificate, so this file spells the equation out.
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha512 } from '@noble/hashes/sha2.js'
import type { PublicKey } from '../../types/index.ts'
import { RecentMap } from '../../util/recent-map.ts'
import { assertSeed, isCanonicalScalar, pointBytes, signatureBytes } from './encoding.ts'
import { toHex } from './hex.ts'
import { decodePublicKey, groupOrder, integerOf, keyBytesOf, Point, sumOfProducts } from './points.ts'

export interface SignedBytes {
  /** 32 bytes in lower-case hex. Any other key verifies nothing. */
  readonly publicKey: PublicKey
  /** The signed bytes with their domain (`signingInput`). */
  readonly message: Uint8Array
  /** R ‖ S, 64 bytes. */
  readonly signature: Uint8Array
}

/** Signs with one secret key. */
export interface Signer {
  readonly publicKey: PublicKey
  /** 64 bytes, the same each time (RFC 8032). */
  sign(message: Uint8Array): Uint8Array
}

/** A decoded key, and the number of its good signatures, which decides about a table of multiples. */
interface KnownKey {
  readonly bytes: Uint8Array
  /** −A, as the equation uses it. */
  readonly negated: Point
  /** Good signatures so far, until the table is made. Bad ones do not count, so they cannot cause a table. */
  verifiedCount: number
}

// Keys of a large validator set. A table takes about 135 KiB (measured), all together below 18 MiB. With more
// validators verification is only slower.
const knownKeysMax = 128
// Measured: a table takes 4 ms to build and saves 0.7 ms of each later verification.
const verifiedBeforeTable = 8
const tableWindowBits = 4
const knownKeys = new RecentMap<PublicKey, KnownKey>(knownKeysMax)

/** Whether the signature was made by this key over exactly this message, under the rule at the top of this file.
 *  Returns false, and never throws, for keys and signatures of any other form. */
export function verifySignature({ publicKey, message, signature }: SignedBytes): boolean {
  if (signature.length !== signatureBytes || !isCanonicalScalar(signature, pointBytes)) return false
  const key = knownKeyOf(publicKey)
  if (key === undefined) return false

  const encodedR = signature.subarray(0, pointBytes)
  const challenge = sha512.create().update(encodedR).update(key.bytes).update(message).digest()
  const k = integerOf(challenge) % groupOrder
  const s = integerOf(signature.subarray(pointBytes))
  const expectedR = Point.BASE.multiplyUnsafe(s).add(multiplyKey(key, k))
  const isValid = areEqual(expectedR.toBytes(), encodedR)
  if (isValid) countVerified(key)
  return isValid
}

/** Whether a key can verify anything: 32 bytes (lower-case hex if text), canonical, on the curve, not of small order. A
 *  torsion part is allowed (protocol §2). */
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

/** Makes a signer for a 32-byte secret seed, which it copies. @throws RangeError if the seed has another length. */
export function createSigner(seed: Uint8Array): Signer {
  const publicKey = publicKeyOf(seed)
  const ownSeed = Uint8Array.from(seed)
  return { publicKey, sign: (message) => ed25519.sign(message, ownSeed) }
}

function knownKeyOf(publicKey: PublicKey): KnownKey | undefined {
  const known = knownKeys.get(publicKey)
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

/** noble makes the table at the next multiplication and drops it with the point. */
function countVerified(key: KnownKey): void {
  if (key.verifiedCount >= verifiedBeforeTable) return
  key.verifiedCount += 1
  if (key.verifiedCount === verifiedBeforeTable) key.negated.precompute(tableWindowBits)
}

/** Compares public bytes of equal length and stops at the first difference, so its time depends on them. */
function areEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.every((byte, index) => byte === right[index])
}
