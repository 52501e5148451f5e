// Describes the effect of a change request, for the operators who sign it.
import { rulesOf } from '../../core/codec/index.ts'
import type { FaultModel, SetPlan, Validator, ValidatorIndex } from '../../core/types/index.ts'
import { atCurrentRate } from '../../util/rate-text.ts'
import type { PowerChange } from './denials.ts'
import { type ChangedParameter, changedParameters } from './parameters.ts'

export { indispensable } from '../../core/quorum/index.ts'

type Registry = Pick<SetPlan, 'validators'>

interface ChangedValidator {
  readonly index: ValidatorIndex
  readonly validator: Validator
  readonly kind: 'joins' | 'comes back' | 'leaves' | 'more power' | 'less power'
  readonly powerBefore: number
}

/** A set's size, total voting power and thresholds. */
export interface SetThresholds {
  readonly memberCount: number
  readonly powerTotal: number
  readonly quorum: number
  readonly faultyMax: number
}

export interface Difference {
  readonly changed: readonly ChangedValidator[]
  readonly parameters: readonly ChangedParameter[]
  /** The thresholds of the current set, and those of the requested set. */
  readonly before: SetThresholds
  readonly after: SetThresholds
  /** Warnings to consider before signing. */
  readonly warnings: readonly string[]
}

/** Compares the current set with a requested one. @param blocksPerDay the block rate, to state an era's length as a time. */
export function differenceOf(
  before: SetPlan,
  after: SetPlan,
  faultModel: FaultModel,
  blocksPerDay?: number,
): Difference {
  const changed = changedValidators(before, after)
  const thresholds = {
    before: setThresholdsOf(before, faultModel),
    after: setThresholdsOf(after, faultModel),
  }
  const parameters = changedParameters(before, after)
  const warnings = [
    ...faultToleranceWarnings(changed, thresholds),
    ...parameters.flatMap((each) => parameterWarnings(each, blocksPerDay)),
  ]
  return { changed, parameters, ...thresholds, warnings }
}

/** Lists the validators whose voting power differs between two sets. */
export function changedValidators(before: Registry, after: Registry): ChangedValidator[] {
  return after.validators.flatMap((validator, index) => {
    const known = before.validators[index]
    const powerBefore = known?.power ?? 0
    if (validator.power === powerBefore) return []
    return { index, validator, powerBefore, kind: kindOf(known, validator) }
  })
}

/** Lists the validators that have voting power after a change, and had none before it. */
export function incomingOf(before: Registry, after: Registry): ChangedValidator[] {
  return changedValidators(before, after).filter(({ powerBefore }) => powerBefore === 0)
}

export function powerChangeOf(before: Registry, after: Registry): PowerChange {
  return {
    beneficiaries: after.validators.flatMap(({ name, peerId, power }, index) =>
      power > (before.validators[index]?.power ?? 0) ? { name, peerId } : [],
    ),
    outgoing: before.validators.flatMap(({ power, peerId }, index) =>
      power > 0 && !after.validators[index]?.power ? peerId : [],
    ),
  }
}

function kindOf(known: Validator | undefined, { power }: Validator): ChangedValidator['kind'] {
  if (known === undefined) return 'joins'
  if (known.power === 0) return 'comes back'
  if (power === 0) return 'leaves'
  return power > known.power ? 'more power' : 'less power'
}

export function setThresholdsOf(
  set: Pick<SetPlan, 'validators' | 'limits'>,
  faultModel: FaultModel,
): SetThresholds {
  const { powers, thresholds } = rulesOf({ ...set, faultModel })
  const { powerTotal, quorum, faultyMax } = thresholds
  return { memberCount: powers.filter((power) => power > 0).length, powerTotal, quorum, faultyMax }
}

/** Returns a warning if a parameter's change cannot be undone. */
function parameterWarnings({ name, after }: ChangedParameter, blocksPerDay: number | undefined): string[] {
  if (name === 'protocol')
    return [`nodes whose release does not support protocol ${after} will halt until they are upgraded`]
  if (name === 'eraBlocks')
    return [
      `eras cannot be disabled: messages will expire in less than ${after} blocks${atCurrentRate(after, blocksPerDay)}, and the trie will hold only one era's data`,
    ]
  return []
}

function faultToleranceWarnings(
  changed: readonly ChangedValidator[],
  { before, after }: Pick<Difference, 'before' | 'after'>,
): string[] {
  const newPower = changed.reduce(
    (sum, { powerBefore, validator }) => sum + (powerBefore === 0 ? validator.power : 0),
    0,
  )
  const warnings: string[] = []
  if (after.faultyMax < before.faultyMax)
    warnings.push(`the tolerated faulty voting power drops from ${before.faultyMax} to ${after.faultyMax}`)
  if (newPower > after.faultyMax)
    warnings.push(
      `incoming validators have voting power ${newPower}, more than the tolerated ${after.faultyMax}: if they all fail, the chain halts`,
    )
  return warnings
}
