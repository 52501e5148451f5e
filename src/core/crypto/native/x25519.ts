// X25519 (RFC 7748) using libsodium, or else OpenSSL. A validator multiplies points that any sender chooses by its
// voting key, so this must take constant time, which JavaScript cannot guarantee.
import { createPrivateKey, createPublicKey, diffieHellman } from 'node:crypto'
import { loadSodium } from './sodium.ts'

/** The PKCS #8 prefix that precedes an X25519 scalar (RFC 8410 §7). */
const privateKeyPrefix = Buffer.from('302e020100300506032b656e04220420', 'hex')

/** @throws Error if the point has small order. */
export function x25519(scalar: Uint8Array, point: Uint8Array): Uint8Array {
  const sodium = loadSodium()
  if (sodium === undefined) return x25519BySsl(scalar, point)
  const product = new Uint8Array(32)
  sodium.crypto_scalarmult(product, scalar, point)
  return product
}

function x25519BySsl(scalar: Uint8Array, point: Uint8Array): Uint8Array {
  const encoded = Buffer.concat([privateKeyPrefix, scalar])
  const privateKey = createPrivateKey({ key: encoded, format: 'der', type: 'pkcs8' })
  encoded.fill(0)
  const jwk = { kty: 'OKP', crv: 'X25519', x: Buffer.from(point).toString('base64url') }
  return new Uint8Array(
    diffieHellman({ privateKey, publicKey: createPublicKey({ key: jwk, format: 'jwk' }) }),
  )
}
