// The timeline step that lists the validators who attest a message's block for Ethereum contracts.
import type { AttestationsReply } from '../../client/index.ts'
import { getJson } from '../data/api.ts'
import { validatorNames } from './common.tsx'
import { useAsync } from './hooks.ts'

export function Attesters({ id, height }: { id: string; height: number }) {
  const { value } = useAsync(() => getJson<AttestationsReply>(`/v1/attestations/${height}`), [height], {
    isSettled: (reply) => reply?.silent.length === 0,
  })
  const signed = value?.attestations.filter(({ power }) => power > 0) ?? []
  // Most networks do not attest.
  if (value === undefined || signed.length === 0) return null
  const { threshold, declined, silent } = value
  const power = signed.reduce((sum, each) => sum + each.power, 0)
  const isEnough = power >= threshold
  return (
    <li class={isEnough ? 'done' : 'bad'}>
      Attested for Ethereum by {validatorNames(signed.map(({ validator }) => validator))} (as reported by this
      node)
      <ul>
        <li>
          Threshold {isEnough ? 'met' : 'not met'}: voting power {power}, {threshold} required
        </li>
        {declined.length > 0 && <li>Not attesting: {validatorNames(declined)}</li>}
        {silent.length > 0 && <li>No response: {validatorNames(silent)}</li>}
        {isEnough && (
          <li>
            Get the calldata with <code class="whole">diseq attest {id}</code>
          </li>
        )}
      </ul>
    </li>
  )
}
