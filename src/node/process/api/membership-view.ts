// Reports on validator sets: the set at a height, the height at which this node joins or leaves, and when an outgoing
// validator can be shut down (protocol S12).
import type { MembershipView, RetiredKeyView, ValidatorSetView } from '../../api/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { Unopened } from '../unopened-messages.ts'

export interface MembershipSources {
  readonly sets: Pick<ChainReplica['sets'], 'newest' | 'newestFrom' | 'indexOf' | 'leftAt'>
  readonly votingKey: Parameters<ChainReplica['sets']['indexOf']>[0]
  /** Whether it is a validator at the next height. */
  readonly isValidator: boolean
  readonly finalHeight: Height
  readonly leaving: ChainReplica['leaving']
  /** Set while Ethereum contracts still need this node's signature. */
  readonly handover?: ChainReplica['attesting']['lists']['handover']
  /** Set while sealed messages may need this node's key. */
  readonly unopened?: Unopened | undefined
}

/** Returns undefined if the node remains a validator, or never was one. */
export function membershipOf(sources: MembershipSources): MembershipView | undefined {
  const { sets, votingKey, isValidator, finalHeight, leaving } = sources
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
  const awaited = leaving.mayStop ? awaitedBy(sources) : undefined
  if (awaited !== undefined)
    return {
      state: 'left',
      from,
      mayStop: false,
      reason: `is no longer a validator; keep it running until ${awaited}`,
    }
  return { state: 'left', from, mayStop: leaving.mayStop, reason: reasonOf(leaving) }
}

/** Whether a key that a rotation has replaced can be deleted.
 *  @param sources those of the retired key; undefined if it cannot be read. `isSynced`: the node knows the newest set. */
export function retiredKeyOf(
  name: string,
  sources:
    | (Pick<MembershipSources, 'sets' | 'votingKey' | 'handover' | 'unopened'> & {
        readonly isSynced: boolean
      })
    | undefined,
): RetiredKeyView {
  if (sources === undefined)
    return { name, mayDelete: false, reason: 'cannot be read, so it opens no sealed messages; see the log' }
  const { sets, votingKey, isSynced } = sources
  const hasPower = sets.indexOf(votingKey) !== undefined && sets.leftAt(votingKey) === undefined
  const awaited = hasPower
    ? 'the change request has taken effect'
    : (awaitedBy(sources) ?? (isSynced ? undefined : 'this node has caught up'))
  return {
    name,
    mayDelete: awaited === undefined,
    reason: awaited ? `keep it until ${awaited}` : 'can be deleted',
  }
}

/** What a former validator's key still has to see through. */
function awaitedBy({
  sets,
  handover,
  unopened,
}: Pick<MembershipSources, 'sets' | 'handover' | 'unopened'>): string | undefined {
  if (handover !== undefined) {
    const names = handover.notAttesting.map((at) => sets.newest.set.validators[at]?.name || `validator ${at}`)
    const who = names.length === 0 ? '' : ` (not attesting: ${names.join(', ')})`
    const remedy = handover.isOff ? ', which may need "attest: on" here' : ''
    return `the new validators have stored the attester list that Ethereum contracts need for the handover${who}${remedy}`
  }
  if (unopened === undefined) return undefined
  if ('searchedPercent' in unopened)
    return `its blocks have been searched for sealed messages (${unopened.searchedPercent}% done)`
  // A sender chooses the deadline, which may be beyond the range of a date.
  const deadline = new Date(unopened.lastDeadline).toJSON() ?? 'never'
  return `the messages that were sealed for it are opened (${unopened.count}${unopened.isPartial ? ' or more' : ''} unopened, last deadline ${deadline})`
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
