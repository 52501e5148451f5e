// Notices an attester list that is weaker than the chain: the loss of one validator would strand contracts for good.
import type { AttesterList } from '../../codec/index.ts'
import { indispensable } from '../../quorum/index.ts'
import type { PeerId, Validator } from '../../types/index.ts'

/** Undefined if the list has spare power, or if every validator attests and so nothing can be done.
 *  @param attests whether a node says that it attests; a validator stays listed after it turns that off. */
export function attesterProblem(
  { attesters, threshold }: Pick<AttesterList, 'attesters' | 'threshold'>,
  validators: readonly Validator[],
  attests: (peer: PeerId) => boolean | undefined,
): string | undefined {
  const signing = attesters.filter(({ validator }) => {
    const current = validators[validator]
    return current !== undefined && current.power > 0 && attests(current.peerId) !== false
  })
  const missing = validators.flatMap(({ name, power }, index) =>
    power === 0 || signing.some(({ validator }) => validator === index) ? [] : name || `validator ${index}`,
  )
  const hasSpare = signing.length > 0 && indispensable(signing, threshold).length === 0
  if (hasSpare || missing.length === 0) return undefined
  return `the attester list has no spare power, so one lost validator can strand contracts; not attesting: ${missing.join(', ')}`
}
