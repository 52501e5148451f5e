// Verifies signatures and remembers the good ones. A known vote then costs nothing inside a certificate, and a known
// commitment nothing inside a proposal.
import { signatureBytes } from '../../codec/index.ts'
import { type SigningKind, signingInput } from '../../crypto/domain.ts'
import type { Hash, PublicKey } from '../../types/index.ts'
import { type Fault, fault } from './faults.ts'
import { RecentSet } from '../../util/recent-set.ts'

/** The native half of the crypto room, as a port. */
export interface VerifierCrypto {
  /** SHA-256. */
  readonly sha256: (bytes: Uint8Array) => Uint8Array
  readonly sha256Hex: (bytes: Uint8Array) => Hash
  /** Ed25519 under the one rule of protocol §2. Returns false, and never throws, for signatures and keys of any
   *  form. */
  readonly verifySignature: (signed: {
    readonly publicKey: PublicKey
    readonly message: Uint8Array
    readonly signature: Uint8Array
  }) => boolean
}

/** A signature that is not remembered as good. */
export interface UnverifiedSignature {
  /** Identifies the signature. */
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

/** Most signatures remembered as good, about 250 bytes each: 5 MB. */
const rememberedSignatures = 20_000
/** Digests in hex have 64 characters. Shorter bytes are used as they are. */
const shortBytes = 63

/** An empty memory of good signatures. */
export function goodSignatures(): RecentSet {
  return new RecentSet(rememberedSignatures)
}

export class SignatureChecks {
  readonly #options: {
    readonly genesisHash: Hash
    readonly crypto: VerifierCrypto
    readonly good: RecentSet
  }
  #verifications = 0
  /** Set while signatures are listed instead of verified. */
  #collecting: UnverifiedSignature[] | undefined

  constructor(options: { genesisHash: Hash; crypto: VerifierCrypto; good: RecentSet }) {
    this.#options = options
  }

  /** Number of verified signatures, without remembered ones. */
  get verifications(): number {
    return this.#verifications
  }

  /** Signatures that `check` would verify; empty if it returns false. */
  listed(check: () => boolean): readonly UnverifiedSignature[] {
    const wanted: UnverifiedSignature[] = []
    this.#collecting = wanted
    try {
      return check() ? wanted : []
    } finally {
      this.#collecting = undefined
    }
  }

  /** Remembers signatures that another thread found good. */
  remember(good: readonly UnverifiedSignature[]): void {
    this.#verifications += good.length
    for (const { key } of good) this.#options.good.add(key)
  }

  /** Takes the signatures that `check` would verify for good ones. */
  trust(check: () => boolean): void {
    for (const { key } of this.listed(check)) this.#options.good.add(key)
  }

  faultOf(signed: Signed): Fault | undefined {
    const { genesisHash, crypto, good } = this.#options
    const { kind, publicKey, bytes, signature } = signed
    // The fixed length ensures that no two signatures have the same key.
    if (signature.length !== signatureBytes) return fault('bad-signature', `of ${kind}`)
    const key = `${kind}/${publicKey}/${latin1(signature)}/${this.#textOf(signed)}`
    if (good.has(key)) return undefined

    const message = signingInput({ kind, genesisHash, bytes })
    if (this.#collecting !== undefined) {
      this.#collecting.push({ key, signed: { publicKey, message, signature } })
      return undefined
    }
    this.#verifications += 1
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

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
