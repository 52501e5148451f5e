// Derives voting powers, quorum thresholds and limits from a validator set, identically on every node.
import { type Thresholds, thresholdsOf } from '../quorum/index.ts'
import type { FaultModel, Genesis, ProtocolLimits, ValidatorSet } from '../types/index.ts'
import { highestLimits } from './genesis.ts'
import { commitmentEntriesMax } from './limits.ts'

export interface NetworkRules {
  /** Voting power by validator index; 0 for former validators. */
  readonly powers: readonly number[]
  readonly thresholds: Thresholds
  readonly limits: ProtocolLimits
  /** M, the maximum entries in a pool commitment. */
  readonly entriesMax: number
  /** The delay bound D; synchronous model only. */
  readonly deltaMs?: number
}

/** A validator set with its derived rules. */
export interface SetRules extends NetworkRules {
  readonly set: ValidatorSet
}

/** @throws RangeError if the fault model does not allow these powers. */
export function rulesOf({
  validators,
  faultModel,
  limits,
  deltaMs,
}: Pick<Genesis, 'validators' | 'faultModel' | 'limits' | 'deltaMs'>): NetworkRules {
  const powers = validators.map(({ power }) => power)
  const memberCount = powers.filter((power) => power > 0).length
  const entriesMax = commitmentEntriesMax(limits, memberCount)
  const thresholds = thresholdsOf(powers, faultModel)
  return { powers, thresholds, limits, entriesMax, ...(deltaMs === undefined ? {} : { deltaMs }) }
}

export function rulesOfSet(set: ValidatorSet, faultModel: FaultModel): SetRules {
  return { ...rulesOf({ ...set, faultModel }), set }
}

/** The limits used to decode a chain's frames and blocks. The actual limits depend on the height's set, which is
 *  unknown while decoding, so these are the highest that any set can have. Callers that know the height enforce the
 *  actual ones. In the synchronous model the set never changes. */
export function decodingLimits({
  limits,
  faultModel,
}: Pick<Genesis, 'limits' | 'faultModel'>): Pick<NetworkRules, 'limits' | 'entriesMax'> {
  const highest = faultModel === 'synchronous' ? limits : highestLimits
  return { limits: highest, entriesMax: commitmentEntriesMax(highest, 1) }
}
