// The context in which the pool validates a request to change the validator set: the next block, as far as this node
// can predict it.
import { type checkReservedMessage, takesRequests } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Genesis, Height } from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Clock } from '../ports.ts'

export interface AdmissionContext {
  readonly genesis: Genesis
  readonly head: ChainHead
  readonly clock: Pick<Clock, 'nowMs'>
  readonly store: Pick<ChainStore, 'blockIdAt'>
  readonly fewestEraBlocks?: number | undefined
}

export function nextBlockOf({
  genesis,
  head,
  clock,
  store,
  fewestEraBlocks,
}: AdmissionContext): Pick<Parameters<typeof checkReservedMessage>[0], 'genesis' | 'changeContext'> {
  const { height, nextSet } = head.state
  const { faultModel } = genesis
  const roll = { validators: nextSet.validators, faultModel }
  if (!takesRequests(faultModel)) return { genesis: roll }
  const changeContext = {
    set: nextSet,
    faultModel,
    height: height + 1,
    time: clock.nowMs(),
    blockIdAt: (at: Height) => store.blockIdAt(at),
    fewestEraBlocks,
  }
  return { genesis: roll, changeContext }
}
