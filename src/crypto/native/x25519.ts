// X25519 (RFC 7748) using libsodium, with a slower portable fallback.
import { x25519 as portable } from '@noble/curves/ed25519.js'
import { sodium } from './sodium.ts'

/** @throws Error if the point has small order. */
export function x25519(scalar: Uint8Array, point: Uint8Array): Uint8Array {
  if (sodium === undefined) return portable.scalarMult(scalar, point)
  const product = new Uint8Array(32)
  sodium.crypto_scalarmult(product, scalar, point)
  return product
}
