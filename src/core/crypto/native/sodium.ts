// Loads libsodium on first use, if it is available on this platform.
import { locate } from './location.ts'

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

const functions = [
  'crypto_core_ed25519_add',
  'crypto_core_ed25519_sub',
  'crypto_scalarmult',
  'crypto_scalarmult_ed25519_noclamp',
  'crypto_scalarmult_ed25519_base_noclamp',
  'crypto_core_ed25519_scalar_reduce',
  'crypto_sign_seed_keypair',
  'crypto_sign_detached',
  'crypto_sign_verify_detached',
] as const satisfies readonly (keyof Sodium)[]

let loaded: { readonly sodium: Sodium | undefined } | undefined

/** Undefined if libsodium cannot be loaded. Callers then fall back to slower code. */
export function loadSodium(): Sodium | undefined {
  loaded ??= { sodium: requireSodium() }
  return loaded.sodium
}

/** Logs a warning if libsodium cannot be loaded. */
export function warnWithoutSodium(log: { warn(fields: object, text: string): void }): void {
  if (loadSodium() !== undefined) return
  log.warn(
    {},
    'cannot load libsodium, which on Linux needs glibc 2.33 or newer; signatures and X25519 use OpenSSL, and the VRF runs in JavaScript, which is slower and may not take constant time',
  )
}

/** The package may be missing, have no binary for this platform, or be replaced by a stub. A bundle does not look for it:
 *  it would find whichever version the program has, and Bun would download one. */
function requireSodium(): Sodium | undefined {
  const here = locate('sodium')
  if (here === undefined) return undefined
  try {
    // Bundlers follow an imported `createRequire`, and then fail on the binary.
    const library: Sodium = process.getBuiltinModule('node:module').createRequire(here)('sodium-native')
    return functions.every((name) => typeof library[name] === 'function') ? library : undefined
  } catch {
    return undefined
  }
}
