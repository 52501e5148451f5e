// Makes a request for other validators or limits out of what an operator wants changed.
import { decodeSetRequest, encodeSetRequest, maxRegistrySize, maxValidators } from '../codec/index.ts'
import { HomeError } from '../home/home-error.ts'
import type { SetRequest, TimeMs, Validator, ValidatorIndex, ValidatorSet } from '../types/index.ts'
import { changedParameters, parametersFrom, type WantedParameter } from './parameters.ts'

/** A wanted power of a validator, by its name or index. */
export interface WantedPower {
  /** An index, or a name that one validator has. */
  readonly who: string
  /** 0: it leaves. */
  readonly power: number
}

/** The request for the set after `set`. @throws HomeError 'contradiction' if it cannot be made. */
export function proposeChange({
  set,
  added,
  powers,
  parameters = [],
  until,
}: {
  readonly set: ValidatorSet
  /** Newcomers, and former validators who come back. */
  readonly added: readonly Validator[]
  readonly powers: readonly WantedPower[]
  readonly parameters?: readonly WantedParameter[]
  readonly until: TimeMs
}): SetRequest {
  const validators = [...set.validators]
  const changed = new Set<ValidatorIndex>()
  const change = (index: ValidatorIndex, validator: Validator) => {
    if (changed.has(index)) throw contradiction(`${nameOf(validator, index)}: listed more than once`)
    changed.add(index)
    validators[index] = validator
  }
  for (const { who, power } of powers) {
    const index = findValidator(set.validators, who)
    const known = validators[index]
    if (known !== undefined) change(index, { ...known, power })
  }
  for (const newcomer of added) {
    const index = indexOf(newcomer, validators)
    const known = validators[index]
    if ((known?.power ?? 0) > 0 && !changed.has(index))
      throw contradiction(
        `${nameOf(newcomer, index)}: already a validator; use --power to change its voting power`,
      )
    // Name and keys at a place stay for ever.
    change(index, known === undefined ? newcomer : { ...known, power: newcomer.power })
  }
  const plan = parametersFrom(set, parameters)
  const isSame = validators.every(({ power }, index) => power === (set.validators[index]?.power ?? 0))
  if (isSame && changedParameters(set, plan).length === 0)
    throw contradiction('the request would change nothing')
  const memberCount = validators.filter(({ power }) => power > 0).length
  if (memberCount === 0) throw contradiction('no validators would remain')
  if (memberCount > maxValidators)
    throw contradiction(`there would be ${memberCount} validators, but the maximum is ${maxValidators}`)
  if (validators.length > maxRegistrySize)
    throw contradiction(
      `the chain has had ${set.validators.length} validators, and its lifetime maximum is ${maxRegistrySize}`,
    )
  const request = { number: set.number + 1, until, ...plan, validators }
  // The bounds of limits are those of genesis, and the decoder knows them.
  const read = decodeSetRequest(encodeSetRequest(request))
  if (!read.ok) throw contradiction(read.reason)
  return request
}

/** Place of a validator that is named by its index, or by a name that only one with power has. */
export function findValidator(validators: readonly Validator[], who: string): ValidatorIndex {
  const wanted = who.trim().normalize('NFC')
  if (/^\d{1,4}$/.test(wanted)) {
    if (Number(wanted) < validators.length) return Number(wanted)
    throw contradiction(`validator ${wanted}: the highest index is ${validators.length - 1}`)
  }
  const found = validators.flatMap(({ name, power }, index) => (name === wanted && power > 0 ? [index] : []))
  const [first] = found
  if (first !== undefined && found.length === 1) return first
  if (first !== undefined)
    throw contradiction(`${wanted}: validators ${found.join(' and ')} share this name; use the index`)
  throw contradiction(`${wanted}: no validator has this name; see "diseq validators list"`)
}

/** Its former place, or the next free one. @throws HomeError if only some of the keys are known. */
function indexOf(newcomer: Validator, validators: readonly Validator[]): ValidatorIndex {
  const keys = ['votingKey', 'vrfKey', 'nodeKey'] as const
  const index = validators.findIndex((known) => keys.some((key) => known[key] === newcomer[key]))
  const known = validators[index]
  if (known === undefined) return validators.length
  const other = keys.find((key) => known[key] !== newcomer[key])
  if (other === undefined) return index
  throw contradiction(
    `${nameOf(newcomer, validators.length)}: shares a key with ${nameOf(known, index)}; generate new keys in a new home`,
  )
}

function nameOf({ name }: Validator, index: ValidatorIndex): string {
  return name === '' ? `validator ${index}` : name
}

function contradiction(why: string): HomeError {
  return new HomeError('contradiction', why)
}
