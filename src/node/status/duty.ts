// Implements the option `validatorName`: a node that stands in for a validator is ready only while it signs for it.
import type { SigningView } from '../../api/index.ts'
import type { Validator, ValidatorIndex } from '../../types/index.ts'

interface DutySources {
  readonly validators: readonly Pick<Validator, 'name' | 'power'>[]
  /** This node's index. */
  readonly validator: ValidatorIndex | undefined
  readonly signing: Pick<SigningView, 'isSigning' | 'reason'>
}

/** Why the node does not sign for the validator of this name; undefined if it does, or there is no such validator. */
export function missedDuty(
  name: string,
  { validators, validator, signing }: DutySources,
): string | undefined {
  const named = validators.flatMap((each, index) => (each.name === name && each.power > 0 ? index : []))
  if (name === '' || named.length === 0) return undefined
  if (validator === undefined || !named.includes(validator))
    return `${name} is a validator, but this node does not have its keys; restore them, or replace the validator`
  return signing.isSigning ? undefined : `${name} is a validator, but does not vote: ${signing.reason}`
}
