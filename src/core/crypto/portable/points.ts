// edwards25519 points based on noble, for ed25519.ts and vrf.ts: strict decoding and little-endian integers.
import { mulAddUnsafe } from '@noble/curves/abstract/curve.js'
import { type EdwardsPoint, edwards } from '@noble/curves/abstract/edwards.js'
import { invert, mod, pow } from '@noble/curves/abstract/modular.js'
import { isCanonicalPoint, isSmallOrder, pointBytes } from './encoding.ts'
import { fromHex, toHex } from './hex.ts'

export type Point = EdwardsPoint
const fieldOrder = 2n ** 255n - 19n
const squareRootOfMinusOne = pow(2n, (fieldOrder - 1n) / 4n, fieldOrder)

/** The curve of RFC 8032 §5.1, defined here because importing noble's `ed25519` would also bundle signing, contexts and
 *  key exchange: 1.5 KiB more for a browser that checks a proof. */
export const Point = edwards(
  {
    p: fieldOrder,
    n: 2n ** 252n + 27742317777372353535851937790883648493n,
    h: 8n,
    a: fieldOrder - 1n,
    d: mod(-121665n * invert(121666n, fieldOrder), fieldOrder),
    Gx: 15112221349535400772501151409588531511454012693041857206046113283949847762202n,
    Gy: mod(4n * invert(5n, fieldOrder), fieldOrder),
  },
  { uvRatio: squareRootOfRatio },
)
/** The order of the base point. */
export const groupOrder: bigint = Point.Fn.ORDER

/** Decodes a point of any order; undefined unless the 32 bytes are its canonical encoding. */
export function decodePoint(bytes: Uint8Array): Point | undefined {
  if (!isCanonicalPoint(bytes)) return undefined
  try {
    return Point.fromBytes(bytes)
  } catch {
    // noble throws if no point has this y.
    return undefined
  }
}

/** Decodes a public key, which is canonical and not of small order; undefined for any other bytes or text. */
export function decodePublicKey(key: string | Uint8Array): Point | undefined {
  const hex = typeof key === 'string' ? key : toHex(key)
  const bytes = typeof key === 'string' ? keyBytesOf(key) : key
  if (bytes === undefined || bytes.length !== pointBytes || isSmallOrder(hex)) return undefined
  return decodePoint(bytes)
}

/** The 32 bytes of a key in hex; undefined for any other text. */
export function keyBytesOf(hex: string): Uint8Array | undefined {
  return /^[0-9a-f]{64}$/.test(hex) ? fromHex(hex) : undefined
}

/** Σ scalarᵢ · pointᵢ. Not constant-time, so all inputs must be public. */
export function sumOfProducts(points: Point[], scalars: bigint[]): Point {
  return mulAddUnsafe(Point, points, scalars)
}

/** Decodes a little-endian integer. */
export function integerOf(bytes: Uint8Array): bigint {
  return BigInt(`0x${toHex(bytes.toReversed())}`)
}

/** Encodes a scalar as 32 little-endian bytes. @param scalar non-negative and below the group order. */
export function scalarBytesOf(scalar: bigint): Uint8Array {
  return Point.Fn.toBytes(scalar)
}

/** √(u/v) in the field, either root, if there is one (RFC 8032 §5.1.3, steps 2 and 3). */
function squareRootOfRatio(u: bigint, v: bigint): { isValid: boolean; value: bigint } {
  const p = fieldOrder
  const v3 = (v * v * v) % p
  const candidate = (u * v3 * pow((u * v3 * v3 * v) % p, (p - 5n) / 8n, p)) % p
  const square = (v * candidate * candidate) % p
  if (square === u) return { isValid: true, value: candidate }
  if (square === (p - u) % p) return { isValid: true, value: (candidate * squareRootOfMinusOne) % p }
  return { isValid: false, value: 0n }
}
