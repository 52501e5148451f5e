// A verifier's trusted state: a genesis file or checkpoint, and the validator sets proven since.
import { sha256, verifySignature } from '#crypto'
import {
  type Decoded,
  isBytes,
  type KeyRules,
  parseGenesis,
  type Sha256,
  setOfGenesis,
} from '../core/codec/index.ts'
import { isValidPublicKey, isValidVrfKey, type SignedBytes } from '../core/crypto/portable/index.ts'
import { type Thresholds, thresholdsOf } from '../core/quorum/index.ts'
import type { BlockId, Genesis, Hash, Height, TimeMs, ValidatorSet } from '../core/types/index.ts'

/** A validator set and the height at which it takes effect. */
export interface TrustedSet {
  readonly from: Height
  readonly set: ValidatorSet
  /** By validator index; 0 for former validators. */
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
}

/** The genesis that the user trusts, and what has been derived from it. Everything else must be proven. */
export interface Trust {
  readonly genesis: Genesis
  /** Ascending by height. Each is in effect until the next; the end of the last is not yet known. */
  readonly sets: readonly TrustedSet[]
  /** Powers and thresholds of the newest set. */
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  /** The block at which trust starts, if not genesis. Nothing before its set's term can be verified. */
  readonly checkpoint?: TrustedBlock
  readonly sha256: Sha256
  readonly verifySignature: (signed: SignedBytes) => boolean
}

/** A trusted block, from which a chain of headers continues. */
export interface TrustedBlock {
  readonly height: Height
  readonly id: BlockId
  readonly time: TimeMs
  /** Identifies the block's chain; undefined if the block was stored without it. */
  readonly genesisHash?: Hash
  /** From the block's header: the set that must sign the next block. Without it, a client first fetches the header, and
   *  an offline check accepts the set that `trust` has for that height. */
  readonly nextValidatorsHash?: Hash
}

/** Replacements for the library's cryptography, which is native under Node. They must give identical results. */
export interface TrustOptions {
  /** Replaces the built-in SHA-256. */
  readonly sha256?: Sha256
  /** Replaces the built-in Ed25519 check. It must apply the protocol's strict rule (G2), or its verdicts may differ. */
  readonly verifySignature?: (signed: SignedBytes) => boolean
}

/** Trusts a genesis file, given as text, bytes or parsed JSON, or returns the reason why it is invalid. Never throws on
 *  any text. */
export function trustGenesis(file: string | Uint8Array | object, options: TrustOptions = {}): Decoded<Trust> {
  const primitives = { sha256, verifySignature, ...options }
  const keys: KeyRules = { isValidPublicKey, isValidVrfKey }
  const isText = typeof file === 'string' || isBytes(file)
  const decoded = parseGenesis(isText ? file : JSON.stringify(file), { sha256: primitives.sha256, keys })
  if (!decoded.ok) return decoded
  const genesis = decoded.value
  const first = trustedSet(genesis, 1, setOfGenesis(genesis))
  return { ok: true, value: withSets({ genesis, ...primitives }, [first]) }
}

/** Block 0. */
export function genesisBlock({ genesis }: Trust): TrustedBlock {
  return { height: 0, id: genesis.hash as BlockId, time: genesis.time, genesisHash: genesis.hash }
}

export function trustedSet({ faultModel }: Genesis, from: Height, set: ValidatorSet): TrustedSet {
  const powers = set.validators.map(({ power }) => power)
  return { from, set, powers, thresholds: thresholdsOf(powers, faultModel) }
}

/** Returns the trust with its sets replaced. Requires at least one set. */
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

/** The set in effect at a height, as far as this trust knows; undefined before its checkpoint. */
export function setAt({ sets }: Pick<Trust, 'sets'>, height: Height): TrustedSet | undefined {
  return sets.findLast(({ from }) => from <= height)
}
