// Native Ed25519 under the validity rule of protocol §2 (spelled out in portable/ed25519.ts): identical results, many
// times faster. libsodium signs and verifies in half of OpenSSL's time; OpenSSL takes long messages, and is the
// fallback if libsodium cannot be loaded. Both check S < L and compare encodings of R, without the cofactor. This file
// adds the checks that they, or some versions of them, lack:
// - OpenSSL accepts small-order and non-canonical keys. They are rejected here, once per key.
// - Small-order R: some Node releases let the equation decide, as the rule requires. Others (24.21, but not 20) and
// libsodium reject such an R outright. Nodes could then disagree about a vote signed with nonce 0, so these rare
// signatures are verified by evaluating the equation directly.
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign as signWith,
  verify as verifyWith,
} from 'node:crypto'
import type { PublicKey } from '../../types/index.ts'
import { type SignedBytes, type Signer, verifySignature as verifyPortably } from '../portable/ed25519.ts'
import {
  assertSeed,
  isCanonicalPoint,
  isCanonicalScalar,
  isSmallOrder,
  pointBytes,
  signatureBytes,
} from '../portable/encoding.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { loadGroup } from './group.ts'
import { toHex } from './hex.ts'
import { loadSodium, type Sodium } from './sodium.ts'

export type { SignedBytes, Signer } from '../portable/ed25519.ts'
export { isValidPublicKey } from '../portable/ed25519.ts'

/** Verifies a well-formed signature over a message under one key. */
type Equation = (message: Uint8Array, signature: Uint8Array) => boolean

// Key cache size. Creating an OpenSSL key object takes 20 µs, a verification 80 µs. There are far fewer validators and
// batch authors than this. An attacker's stream of new keys costs 20 µs each and no extra memory.
const keysMax = 1024

/** From this length on, OpenSSL's faster SHA-512 outweighs its slower curve arithmetic (measured). */
const longMessageBytes = 64 * 1024

/** Encoding of the identity element: y = 1. */
const neutral = Uint8Array.of(1, ...new Uint8Array(pointBytes - 1))

/** The PKCS #8 prefix that precedes an Ed25519 seed (RFC 8410 §7). */
const privateKeyPrefix = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Whether the signature is valid for this key and message under the rule of protocol §2. Returns false for malformed
 *  keys and signatures; never throws. */
export const verifySignature = createVerification(bySodium)

/** Like `verifySignature`, but always uses OpenSSL. */
export const verifySignatureBySsl = createVerification(bySsl)

function createVerification(equationOf: (key: Buffer) => Equation): (signed: SignedBytes) => boolean {
  const known = new BoundedMap<PublicKey, Equation>(keysMax)
  const remember = (publicKey: PublicKey): Equation | undefined => {
    const bytes = bytesOfGoodKey(publicKey)
    if (bytes === undefined) return undefined
    const equation = equationOf(bytes)
    known.set(publicKey, equation)
    return equation
  }
  return (signed) => {
    const { publicKey, message, signature } = signed
    // The libraries check S too. The rule must not depend on the library, so it is checked here first.
    if (signature.length !== signatureBytes || !isCanonicalScalar(signature, pointBytes)) return false
    if (mayBeSmallOrder(signature) && isSmallOrder(toHex(signature.subarray(0, pointBytes))))
      return verifyByGroup(signed) ?? verifyPortably(signed)

    const holds = known.touch(publicKey) ?? remember(publicKey)
    return holds?.(message, signature) === true
  }
}

/** Evaluates the verification equation for a small-order R, which libsodium's own verification rejects. Anyone can
 *  submit such an R, and the portable code takes 2 ms or more on it; this takes a tenth of that. Undefined if libsodium
 *  cannot decide. */
function verifyByGroup({ publicKey, message, signature }: SignedBytes): boolean | undefined {
  const key = bytesOfGoodKey(publicKey)
  const group = loadGroup()
  if (group === undefined || key === undefined) return undefined
  const encodedR = signature.subarray(0, pointBytes)
  const challenge = createHash('sha512').update(encodedR).update(key).update(message).digest()
  const k = group.reduceScalar(challenge)
  const product = k && group.multiply(key, k)
  const s = signature.subarray(pointBytes)
  // libsodium refuses a multiplication that yields the identity element.
  const sum = s.every((byte) => byte === 0) ? neutral : group.multiplyBase(s)
  const expectedR = product && sum && group.subtract(sum, product)
  return expectedR && equalBytes(expectedR, encodedR)
}

function bySodium(key: Buffer): Equation {
  const verify = loadSodium()?.crypto_sign_verify_detached
  if (verify === undefined) return bySsl(key)
  return (message, signature) =>
    message.length < longMessageBytes ? verify(signature, message, key) : bySsl(key)(message, signature)
}

function bySsl(bytes: Buffer): Equation {
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: bytes.toString('base64url') }
  const key = createPublicKey({ key: jwk, format: 'jwk' })
  return (message, signature) => verifyWith(null, message, key, signature)
}

/** The public key of a 32-byte secret seed (RFC 8032 §5.1.5). @throws RangeError if it has another length. */
export function publicKeyOf(seed: Uint8Array): PublicKey {
  return publicHalfOf(privateKeyOf(seed))
}

/** Signs once. Use `createSigner` to sign often. @throws RangeError unless the seed has 32 bytes. */
export function sign({
  seed,
  message,
}: {
  readonly seed: Uint8Array
  readonly message: Uint8Array
}): Uint8Array {
  return signatureOf(message, privateKeyOf(seed))
}

/** Creates a signer from a 32-byte secret seed. @throws RangeError if the seed has another length. */
export function createSigner(seed: Uint8Array): Signer {
  const key = privateKeyOf(seed)
  const publicKey = publicHalfOf(key)
  const sodium = loadSodium()
  const signShort = sodium && signingBySodium(sodium, seed)
  const sign: Signer['sign'] = (message) =>
    signShort && message.length < longMessageBytes ? signShort(message) : signatureOf(message, key)
  return { publicKey, sign }
}

function signingBySodium(library: Sodium, seed: Uint8Array): Signer['sign'] {
  const secretKey = new Uint8Array(2 * pointBytes)
  library.crypto_sign_seed_keypair(new Uint8Array(pointBytes), secretKey, seed)
  return (message) => {
    const signature = new Uint8Array(signatureBytes)
    library.crypto_sign_detached(signature, message, secretKey)
    return signature
  }
}

/** A fast filter that rules out nearly every R: matches the second and third bytes of the canonical small-order
 *  points. */
function mayBeSmallOrder(signature: Uint8Array): boolean {
  const pair = ((signature[1] ?? 0) << 8) | (signature[2] ?? 0)
  return pair === 0x0000 || pair === 0xffff || pair === 0xe895 || pair === 0x176a
}

/** The key's bytes if it passes all of the rule's checks. Whether y is on the curve is left to the library, which
 *  rejects every signature under a key that is not. */
function bytesOfGoodKey(publicKey: PublicKey): Buffer | undefined {
  if (publicKey.length !== 2 * pointBytes || isSmallOrder(publicKey)) return undefined
  const bytes = Buffer.from(publicKey, 'hex')
  // The round trip rejects upper case and non-hex text, so each key has one text form.
  return bytes.toString('hex') === publicKey && isCanonicalPoint(bytes) ? bytes : undefined
}

function privateKeyOf(seed: Uint8Array): KeyObject {
  assertSeed(seed)
  const encoded = Buffer.concat([privateKeyPrefix, seed])
  const key = createPrivateKey({ key: encoded, format: 'der', type: 'pkcs8' })
  encoded.fill(0)
  return key
}

function publicHalfOf(key: KeyObject): PublicKey {
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' })
  return spki.toString('hex', spki.length - pointBytes) as PublicKey
}

/** Returns a plain Uint8Array, because a Buffer's `slice` and `toString` behave differently. */
function signatureOf(message: Uint8Array, key: KeyObject): Uint8Array {
  return new Uint8Array(signWith(null, message, key))
}
