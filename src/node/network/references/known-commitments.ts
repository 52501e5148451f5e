// The verified pool commitments of recent heights, and the fingerprints by which a reference names them.
import { ByteWriter, bytesToHex, hashBytes, type Sha256, signatureBytes } from '../../../core/codec/index.ts'
import type { BlockId, Height, PoolCommitment, ValidatorIndex } from '../../../core/types/index.ts'
import { equalBytes } from '../../../util/bytes.ts'
import { fingerprintBytes } from './records.ts'

/** As many as admission accepts unasked. A proposal with a further version costs a request. */
const versionsMax = 2

/** A commitment's size in a block: validator, length, signed bytes, signature. */
export function sizeOf({ bytes }: PoolCommitment): number {
  return 2 + 4 + bytes.length + signatureBytes
}

export class KnownCommitments {
  readonly #sha256: Sha256
  readonly #byHeight = new Map<Height, Map<ValidatorIndex, PoolCommitment[]>>()
  readonly #digests = new WeakMap<PoolCommitment, Uint8Array>()

  constructor(sha256: Sha256) {
    this.#sha256 = sha256
  }

  /** Call only with a commitment within the height window, which bounds the heights. Drops those up to `final`. */
  add(commitment: PoolCommitment, final: Height): void {
    const { height, validator, signature } = commitment
    for (const known of this.#byHeight.keys()) if (known <= final) this.#byHeight.delete(known)
    const ofHeight = this.#byHeight.get(height) ?? new Map<ValidatorIndex, PoolCommitment[]>()
    const versions = ofHeight.get(validator) ?? []
    if (versions.length === versionsMax || versions.some((each) => equalBytes(each.signature, signature)))
      return
    this.#byHeight.set(height, ofHeight.set(validator, [...versions, commitment]))
  }

  versionsOf(height: Height, validator: ValidatorIndex): readonly PoolCommitment[] {
    return this.#byHeight.get(height)?.get(validator) ?? []
  }

  /** Salted with the block's id, which depends on the commitment. An equivocating validator therefore cannot prepare
   *  two versions with one fingerprint, which would make an honest leader's proposal look invalid. */
  fingerprintOf(commitment: PoolCommitment, blockId: BlockId): string {
    const digest = this.#digests.get(commitment) ?? this.#sha256(commitment.bytes)
    this.#digests.set(commitment, digest)
    const salted = new ByteWriter(128).hex(blockId, hashBytes).raw(digest).raw(commitment.signature)
    return bytesToHex(this.#sha256(salted.finish()).subarray(0, fingerprintBytes))
  }
}
