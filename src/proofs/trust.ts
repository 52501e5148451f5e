// The trust of a verifier: a genesis file or a checkpoint, and the validator sets that it has seen proven since.
import {
  type Decoded,
  isBytes,
  type KeyRules,
  parseGenesis,
  type Sha256,
  setOfGenesis,
} from '../codec/index.ts'
import {
  isValidPublicKey,
  isValidVrfKey,
  type SignedBytes,
  sha256,
  verifySignature,
} from '../crypto/portable/index.ts'
import { type Thresholds, thresholdsOf } from '../quorum/index.ts'
import type { BlockId, Genesis, Hash, Height, TimeMs, ValidatorSet } from '../types/index.ts'

/** A validator set, and the height from which it is in force. */
export interface TrustedSet {
  readonly from: Height
  readonly set: ValidatorSet
  /** By validator index; 0 for those who have left. */
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
}

/** A genesis that the verifier's user trusts, and what follows from it. Proofs show everything else. */
export interface Trust {
  readonly genesis: Genesis
  /** By rising height. Each is in force until the next; blocks after the last one's end are not known yet. */
  readonly sets: readonly TrustedSet[]
  /** Powers and thresholds of the newest of the sets. */
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  /** Block at which this trust begins, if that is not genesis. Nothing before it can be verified. */
  readonly checkpoint?: TrustedBlock
  readonly sha256: Sha256
  readonly verifySignature: (signed: SignedBytes) => boolean
}

/** A trusted block, from which a chain of headers continues. */
export interface TrustedBlock {
  readonly height: Height
  readonly id: BlockId
  readonly time: TimeMs
  /** The chain of the block; undefined if it was stored without one. */
  readonly genesisHash?: Hash
}

/** Faster implementations that a Node program may bring. They have to give the same answers. */
export interface TrustOptions {
  readonly sha256?: Sha256
  readonly verifySignature?: (signed: SignedBytes) => boolean
}

/** Trusts a genesis file, given as text, bytes or parsed JSON, or returns the reason why it is invalid. Never throws on
 *  any text. */
export function trustGenesis(file: string | Uint8Array | object, options: TrustOptions = {}): Decoded<Trust> {
  const hands = { sha256, verifySignature, ...options }
  const keys: KeyRules = { isValidPublicKey, isValidVrfKey }
  const isText = typeof file === 'string' || isBytes(file)
  const decoded = parseGenesis(isText ? file : JSON.stringify(file), { sha256: hands.sha256, keys })
  if (!decoded.ok) return decoded
  const genesis = decoded.value
  const first = trustedSet(genesis, 1, setOfGenesis(genesis))
  return { ok: true, value: withSets({ genesis, ...hands }, [first]) }
}

/** Block 0. */
export function genesisBlock({ genesis }: Trust): TrustedBlock {
  return { height: 0, id: genesis.hash as BlockId, time: genesis.time, genesisHash: genesis.hash }
}

export function trustedSet({ faultModel }: Genesis, from: Height, set: ValidatorSet): TrustedSet {
  const powers = set.validators.map(({ power }) => power)
  return { from, set, powers, thresholds: thresholdsOf(powers, faultModel) }
}

/** The same trust with other sets, at least one. */
export function withSets(
  trust: Omit<Trust, 'sets' | 'powers' | 'thresholds'>,
  sets: readonly TrustedSet[],
): Trust {
  const { powers, thresholds } = newestOf({ sets })
  return { ...trust, sets, powers, thresholds }
}

export function newestOf({ sets }: Pick<Trust, 'sets'>): TrustedSet {
  const newest = sets.at(-1)
  if (newest === undefined) throw new RangeError('no validator set is trusted')
  return newest
}

/** The set in force at a height, as far as this trust knows; undefined before its checkpoint. */
export function setAt({ sets }: Pick<Trust, 'sets'>, height: Height): TrustedSet | undefined {
  return sets.findLast(({ from }) => from <= height)
}
