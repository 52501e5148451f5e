// Loads libsodium if it is available on this platform.
import { createRequire } from 'node:module'

/** The sodium-native functions used here; the package ships no types. They throw when libsodium returns an error,
 *  except verification, which returns whether the signature is valid. */
export interface Sodium {
  crypto_core_ed25519_add(out: Uint8Array, p: Uint8Array, q: Uint8Array): void
  crypto_core_ed25519_sub(out: Uint8Array, p: Uint8Array, q: Uint8Array): void
  crypto_scalarmult(out: Uint8Array, scalar: Uint8Array, p: Uint8Array): void
  crypto_scalarmult_ed25519_noclamp(out: Uint8Array, scalar: Uint8Array, p: Uint8Array): void
  crypto_scalarmult_ed25519_base_noclamp(out: Uint8Array, scalar: Uint8Array): void
  crypto_core_ed25519_scalar_reduce(out: Uint8Array, scalar: Uint8Array): void
  crypto_sign_seed_keypair(publicKey: Uint8Array, secretKey: Uint8Array, seed: Uint8Array): void
  crypto_sign_detached(signature: Uint8Array, message: Uint8Array, secretKey: Uint8Array): void
  crypto_sign_verify_detached(signature: Uint8Array, message: Uint8Array, publicKey: Uint8Array): boolean
}

/** Undefined if libsodium cannot be loaded. */
export const sodium = loadSodium()

/** Logs a warning if libsodium cannot be loaded. */
export function warnWithoutSodium(log: { warn(fields: object, text: string): void }): void {
  if (sodium !== undefined) return
  log.warn(
    {},
    'cannot load libsodium, which on Linux needs glibc 2.33 or newer; signatures and X25519 use OpenSSL, and the VRF runs in JavaScript, which is slower and may not take constant time',
  )
}

/** Returns undefined if the package has no binary for this platform. Callers then fall back to slower code. */
function loadSodium(): Sodium | undefined {
  try {
    return createRequire(import.meta.url)('sodium-native') as Sodium
  } catch {
    return undefined
  }
}
