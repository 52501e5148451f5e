// edwards25519 group operations from libsodium; OpenSSL offers none. If libsodium cannot be loaded, there is no
// group, and callers use the portable code. Every function returns undefined if libsodium rejects its arguments.
// That does not mean they are invalid: for example, libsodium multiplies only points in the prime-order subgroup.
// Callers that need a definite answer fall back to the portable code.
import { isCanonicalPoint, pointBytes } from '../portable/encoding.ts'
import { loadSodium, type Sodium } from './sodium.ts'

/** Points are 32 bytes, canonical; scalars are 32 bytes, little-endian, below the group order. Multiplication is
 *  constant-time in the scalar. */
export interface Group {
  /** scalar · base point. */
  multiplyBase(scalar: Uint8Array): Uint8Array | undefined
  multiply(point: Uint8Array, scalar: Uint8Array): Uint8Array | undefined
  subtract(point: Uint8Array, other: Uint8Array): Uint8Array | undefined
  /** 8 · point, for a point of any order. */
  clearCofactor(point: Uint8Array): Uint8Array | undefined
  /** Reduces a 64-byte integer modulo the group order. */
  reduceScalar(wide: Uint8Array): Uint8Array | undefined
}

const doublings = 3

let group: Group | undefined

/** Undefined if libsodium cannot be loaded. */
export function loadGroup(): Group | undefined {
  group ??= createGroup(loadSodium())
  return group
}

function createGroup(library: Sodium | undefined): Group | undefined {
  if (library === undefined) return undefined
  const made = (make: (out: Uint8Array) => void): Uint8Array | undefined => {
    const out = new Uint8Array(pointBytes)
    try {
      make(out)
      return out
    } catch {
      // The binding throws when libsodium refuses the arguments.
      return undefined
    }
  }
  return {
    multiplyBase: (scalar) => made((out) => library.crypto_scalarmult_ed25519_base_noclamp(out, scalar)),
    multiply: (point, scalar) => made((out) => library.crypto_scalarmult_ed25519_noclamp(out, scalar, point)),
    subtract: (point, other) => made((out) => library.crypto_core_ed25519_sub(out, point, other)),
    clearCofactor: (point) => {
      if (!isCanonicalPoint(point)) return undefined
      let multiple: Uint8Array | undefined = point
      for (let done = 0; done < doublings && multiple !== undefined; done += 1) {
        const half: Uint8Array = multiple
        multiple = made((out) => library.crypto_core_ed25519_add(out, half, half))
      }
      return multiple
    },
    reduceScalar: (wide) => made((out) => library.crypto_core_ed25519_scalar_reduce(out, wide)),
  }
}
