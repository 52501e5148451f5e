// Builds a change request from the validator and parameter changes that an operator specifies.
import { decodeSetRequest, encodeSetRequest, maxRegistrySize, maxValidators } from '../../core/codec/index.ts'
import type { SetRequest, TimeMs, Validator, ValidatorIndex, ValidatorSet } from '../../core/types/index.ts'
import { changedValidators } from './difference.ts'
import { isReservedName, nameText, reservedNameReason } from './names.ts'
import { changedParameters, contradiction, parametersFrom, type ParameterSetting } from './parameters.ts'

/** A requested voting power for a validator. */
export interface PowerChange {
  /** An index, or a unique validator name. */
  readonly who: string
  /** 0 removes the validator. */
  readonly power: number
}

/** Builds the request for the set that follows `set`. @throws HomeError 'contradiction' if it is invalid. */
export function proposeChange({
  set,
  added,
  powers,
  parameters = [],
  until,
}: {
  readonly set: ValidatorSet
  /** Incoming validators, new or returning. */
  readonly added: readonly Validator[]
  readonly powers: readonly PowerChange[]
  readonly parameters?: readonly ParameterSetting[]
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
  for (const incoming of added) {
    const index = registryIndexOf(incoming, validators)
    const known = validators[index]
    if ((known?.power ?? 0) > 0 && !changed.has(index))
      throw contradiction(
        `${nameOf(incoming, index)}: already a validator; use --power to change its voting power`,
      )
    // A validator that has such a name from an earlier release keeps it when it rotates its keys.
    if (isReservedName(incoming.name) && !set.validators.some(({ name }) => name === incoming.name))
      throw contradiction(`${nameText(incoming.name)}: ${reservedNameReason}`)
    // The name and keys at an index never change.
    change(index, known === undefined ? incoming : { ...known, power: incoming.power })
  }
  const plan = parametersFrom(set, parameters)
  if (changedValidators(set, { validators }).length + changedParameters(set, plan).length === 0)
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
  // Round-trip through the decoder, which enforces the same bounds on limits as for genesis.
  const read = decodeSetRequest(encodeSetRequest(request))
  if (!read.ok) throw contradiction(read.reason)
  return request
}

/** Resolves an index, a peer id, or a name that is unique among the validators with voting power, to an index. */
export function findValidator(validators: readonly Validator[], who: string): ValidatorIndex {
  const wanted = who.trim().normalize('NFC')
  const byId = validators.findIndex(({ peerId }) => peerId === wanted)
  if (byId >= 0) return byId
  const found = validators.flatMap(({ name, power }, index) => (name === wanted && power > 0 ? [index] : []))
  if (/^\d{1,4}$/.test(wanted)) {
    if (found.some((index) => index !== Number(wanted)))
      throw contradiction(`${wanted}: both an index and the name of another validator; use the peer id`)
    if (Number(wanted) < validators.length) return Number(wanted)
    throw contradiction(`validator ${wanted}: the highest index is ${validators.length - 1}`)
  }
  const [first] = found
  if (first !== undefined && found.length === 1) return first
  if (first !== undefined)
    throw contradiction(`${wanted}: validators ${found.join(' and ')} share this name; use the index`)
  throw contradiction(`${wanted}: no validator has this name; see "diseq validators list"`)
}

/** Returns an incoming validator's former index, or the next free one.
 *  @throws HomeError if only some of its keys are known. */
function registryIndexOf(incoming: Validator, validators: readonly Validator[]): ValidatorIndex {
  const keys = ['votingKey', 'vrfKey', 'nodeKey'] as const
  const index = validators.findIndex((known) => keys.some((key) => known[key] === incoming[key]))
  const known = validators[index]
  if (known === undefined) return validators.length
  const other = keys.find((key) => known[key] !== incoming[key])
  if (other === undefined) return index
  throw contradiction(
    `${nameOf(incoming, validators.length)}: shares a key with ${nameOf(known, index)}; generate new keys in a new home`,
  )
}

function nameOf({ name }: Validator, index: ValidatorIndex): string {
  return name === '' ? `validator ${index}` : nameText(name)
}
