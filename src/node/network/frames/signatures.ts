// Verifies signatures and caches the valid ones, so that none is verified twice. Votes reappear inside certificates,
// and pool commitments inside proposals.
import { type Sha256OfAll, signatureBytes } from '../../../core/codec/index.ts'
import { type SigningKind, signingInput } from '../../../core/crypto/domain.ts'
import type { Hash, PublicKey } from '../../../core/types/index.ts'
import { type Fault, fault } from './faults.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'

/** Interface to the native implementations in the crypto module. */
export interface VerifierCrypto {
  /** SHA-256. */
  readonly sha256: (bytes: Uint8Array) => Uint8Array
  readonly sha256Hex: (bytes: Uint8Array) => Hash
  /** Computes a batch's message ids faster than `sha256` does. */
  readonly sha256OfAll?: Sha256OfAll
  /** Ed25519 with the validation rule of protocol §2. Returns false for malformed signatures and keys; never throws. */
  readonly verifySignature: (signed: {
    readonly publicKey: PublicKey
    readonly message: Uint8Array
    readonly signature: Uint8Array
  }) => boolean
}

/** A signature that is not in the cache. */
export interface UnverifiedSignature {
  /** Cache key of the signature. */
  readonly key: string
  readonly signed: Parameters<VerifierCrypto['verifySignature']>[0]
}

export interface Signed {
  readonly kind: SigningKind
  readonly publicKey: PublicKey
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
  /** SHA-256 of `bytes`, if it is known. */
  readonly digest?: string
}

/** Cache capacity. At about 250 bytes each, 5 MB in total. */
const rememberedSignatures = 20_000
/** Payloads up to this size go into the cache key unhashed. They cannot be mistaken for a hex digest, which has 64
 *  characters. */
const shortBytes = 63

/** Creates an empty cache of valid signatures. */
export function goodSignatures(): BoundedSet {
  return new BoundedSet(rememberedSignatures)
}

export class SignatureChecks {
  readonly #options: {
    readonly genesisHash: Hash
    readonly crypto: VerifierCrypto
    readonly good: BoundedSet
  }
  #verifications = 0
  /** Set while signatures are being collected instead of verified. */
  #collecting: UnverifiedSignature[] | undefined

  constructor(options: { genesisHash: Hash; crypto: VerifierCrypto; good: BoundedSet }) {
    this.#options = options
  }

  /** Number of signature verifications, excluding cache hits. */
  get verifications(): number {
    return this.#verifications
  }

  /** Signatures that `check` would verify; empty if `check` returns false. */
  listed(check: () => boolean): readonly UnverifiedSignature[] {
    const wanted: UnverifiedSignature[] = []
    this.#collecting = wanted
    try {
      return check() ? wanted : []
    } finally {
      this.#collecting = undefined
    }
  }

  /** Caches signatures that another thread has verified. */
  remember(good: readonly UnverifiedSignature[]): void {
    this.#verifications += good.length
    for (const { key } of good) this.#options.good.add(key)
  }

  /** Caches the signatures that `check` would verify, without verifying them. */
  trust(check: () => boolean): void {
    for (const { key } of this.listed(check)) this.#options.good.add(key)
  }

  faultOf(signed: Signed): Fault | undefined {
    const { genesisHash, crypto, good } = this.#options
    const { kind, publicKey, bytes, signature } = signed
    // The fixed length makes cache keys unambiguous.
    if (signature.length !== signatureBytes) return fault('bad-signature', `of ${kind}`)
    const key = `${kind}/${publicKey}/${latin1(signature)}/${this.#textOf(signed)}`
    if (good.has(key)) return undefined

    if (this.#collecting !== undefined) {
      const message = signingInput({ kind, genesisHash, bytes })
      this.#collecting.push({ key, signed: { publicKey, message, signature } })
      return undefined
    }
    this.#verifications += 1
    const message = signingInput({ kind, genesisHash, bytes }, scratchOf)
    if (!crypto.verifySignature({ publicKey, message, signature }))
      return fault('bad-signature', `of ${kind}`)
    good.add(key)
    return undefined
  }

  #textOf({ bytes, digest }: Signed): string {
    if (digest !== undefined) return digest
    return bytes.length <= shortBytes ? latin1(bytes) : this.#options.crypto.sha256Hex(bytes)
  }
}

/** Reused for each signing input, which for a batch is a copy of the whole batch. Bounded by the size of a frame. */
let scratch = new Uint8Array(0)

function scratchOf(length: number): Uint8Array {
  if (length > scratch.length) scratch = new Uint8Array(2 * length)
  return scratch.subarray(0, length)
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
