// The step of a message's life that names the validators who sign its block for contracts on Ethereum.
import type { AttestationsReply } from '../../client/index.ts'
import { getJson } from '../node/api.ts'
import { useLoaded, validatorName } from './common.tsx'

export function Attesters({ id, height }: { id: string; height: number }) {
  const { value } = useLoaded(() => getJson<AttestationsReply>(`/v1/attestations/${height}`), [height])
  const signed = value?.attestations.filter(({ power }) => power > 0) ?? []
  // Most networks do not attest, and nothing is missing there.
  if (value === undefined || signed.length === 0) return null
  const { threshold, declined, silent } = value
  const power = signed.reduce((sum, each) => sum + each.power, 0)
  const isEnough = power >= threshold
  return (
    <li class={isEnough ? 'done' : 'bad'}>
      Attested for Ethereum by {namesOf(signed.map(({ validator }) => validator))}, as this node reports
      <ul>
        <li>
          {isEnough ? 'Enough' : 'Too few'} for a contract: power {power}, and it needs {threshold}
        </li>
        {declined.length > 0 && <li>Not attesting: {namesOf(declined)}</li>}
        {silent.length > 0 && <li>No answer: {namesOf(silent)}</li>}
        {isEnough && (
          <li>
            The contract’s call: <code class="whole">diseq attest {id}</code>
          </li>
        )}
      </ul>
    </li>
  )
}

function namesOf(validators: readonly number[]): string {
  return validators.map(validatorName).join(', ')
}
