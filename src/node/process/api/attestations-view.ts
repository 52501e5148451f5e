// Implements the API's port for the attestations that Ethereum contracts verify.
import type { ApiPorts } from '../../api/index.ts'
import { type AttestSubject, attestingThreshold, encodeHeader } from '../../../core/codec/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'

export function attestationPorts({
  replica,
  store,
}: {
  readonly replica: ChainReplica
  readonly store: ChainStore
}): Pick<ApiPorts, 'attestations' | 'rangeAttestations' | 'attesters'> {
  const attested = async <Facts>(subject: AttestSubject, facts: Facts) => {
    if (!replica.attesting.reachesValidator) return 'no-validator' as const
    const reply = await replica.attesting.all(subject)
    if (reply === undefined) return 'busy' as const
    const rules = replica.sets.newest
    const attestations = reply.attestations.map((each) => ({
      ...each,
      power: rules.powers[each.validator] ?? 0,
    }))
    const signed = new Set(attestations.map(({ validator }) => validator))
    const missing = rules.powers.flatMap((power, at) => (power > 0 && !signed.has(at) ? [at] : []))
    return {
      ...facts,
      threshold: attestingThreshold(rules),
      attestations,
      declined: missing.filter((at) => reply.declined.includes(at)),
      silent: missing.filter((at) => !reply.declined.includes(at)),
    }
  }
  return {
    attestations: async (height) => {
      const block = height > replica.head.state.height ? undefined : await store.readHeader(height)
      return (
        block && attested({ kind: 'block', height }, { id: block.id, header: encodeHeader(block.header) })
      )
    },
    rangeAttestations: async (blocks, inTurn) => {
      const range = await inTurn((pace) => replica.attesting.ranges.of(blocks, pace))
      return range === undefined || range === 'busy'
        ? range
        : attested({ kind: 'batch', ...blocks, to: range.to }, { range })
    },
    attesters: async () => {
      const kept = await replica.attesting.lists.current()
      return kept.lists.length > 0 || replica.attesting.reachesValidator ? kept : 'no-validator'
    },
  }
}
