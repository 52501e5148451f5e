// Reports on validator sets: the set at a height, the height at which this node joins or leaves, and when an outgoing
// validator can be shut down (protocol S12).
import type { MembershipView, ValidatorSetView } from '../../api/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import type { Height } from '../../types/index.ts'

export interface MembershipSources {
  readonly sets: Pick<ChainReplica['sets'], 'newest' | 'newestFrom' | 'indexOf' | 'leftAt'>
  readonly votingKey: Parameters<ChainReplica['sets']['indexOf']>[0]
  /** Whether it is a validator at the next height. */
  readonly isValidator: boolean
  readonly finalHeight: Height
  readonly leaving: ChainReplica['leaving']
  /** Set while Ethereum contracts still need this node's signature. */
  readonly handover?: ChainReplica['attesting']['lists']['handover']
}

/** Returns undefined if the node remains a validator, or never was one. */
export function membershipOf(sources: MembershipSources): MembershipView | undefined {
  const { sets, votingKey, isValidator, finalHeight, leaving, handover } = sources
  const index = sets.indexOf(votingKey)
  if (index === undefined) return undefined
  const { powers } = sets.newest
  if ((powers[index] ?? 0) > 0) {
    if (isValidator) return undefined
    const from = sets.newestFrom
    return { state: 'joins', from, mayStop: false, reason: `becomes a validator at height ${from}` }
  }
  const from = sets.leftAt(votingKey) ?? finalHeight + 1
  if (leaving === undefined) {
    const reason = `is a validator until height ${from - 1}; keep it running`
    return { state: 'leaves', from, mayStop: false, reason }
  }
  if (leaving.mayStop && handover !== undefined) {
    const names = handover.notAttesting.map((at) => sets.newest.set.validators[at]?.name || `validator ${at}`)
    const who = names.length === 0 ? '' : ` (not attesting: ${names.join(', ')})`
    const reason = `is no longer a validator; keep it running until the new validators have stored the attester list that Ethereum contracts need for the handover${who}`
    return { state: 'left', from, mayStop: false, reason }
  }
  return { state: 'left', from, mayStop: leaving.mayStop, reason: reasonOf(leaving) }
}

function reasonOf({ from, power, needed, waiting, mayStop }: NonNullable<ChainReplica['leaving']>): string {
  const left = 'is no longer a validator'
  if (mayStop) return `${left} and can be shut down`
  if (power < needed) return `${left}; keep it running until enough validators have block ${from - 1}`
  if (waiting > 0)
    return `${left}; keep it running until the messages it accepted are final, and send new ones to other nodes`
  return `${left}, unless newer blocks change that; keep it running until it has caught up`
}

/** The validator set at a height, and from which height this node can verify that the set was in force. */
export async function validatorSetView(
  store: Pick<ChainStore, 'genesisSet' | 'readSets' | 'readServedSets'>,
  height: Height,
): Promise<ValidatorSetView> {
  const served = (await store.readServedSets()).findLast(({ from }) => from <= height)
  if (served === undefined) return { from: 1, verifiedFrom: 1, set: store.genesisSet }
  const tied = (await store.readSets()).find(({ set }) => set.hash === served.set.hash)
  return { ...served, verifiedFrom: tied?.from ?? null }
}
