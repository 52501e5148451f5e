// Decides whether the node takes a write. Every route that submits messages passes through here.
import type { Accounts } from '../../../state/accounts/index.ts'
import { type ApiPorts, isLoopback, type Submission, type SubmitRefusal } from '../../api/index.ts'
import { requestsNamespace } from '../../../state/membership/board.ts'
import { validatorsNamespace } from '../../../state/membership/collect.ts'
import type { ChainReplica } from '../../replica/index.ts'
import type { Message } from '../../../core/types/index.ts'
import { atCurrentRate } from '../../../util/rate-text.ts'
import { chargeWrites } from '../accounts/client-writes.ts'
import type { WriteWatch } from '../accounts/write-watch.ts'
import type { DiskStall } from '../health/disk-stall.ts'
import { isBehind, type SyncStatus } from '../health/sync-status.ts'

type Submit = ApiPorts['submitMessages']

interface Refuser {
  readonly refusal: SubmitRefusal | undefined
}

export interface WriteSources {
  readonly replica: Pick<ChainReplica, 'head' | 'bestKnownHeight' | 'submit'>
  readonly accounts: Accounts
  readonly stranding: Refuser
  readonly lost: Refuser
  readonly writeWatch: Pick<WriteWatch, 'refusalOf'>
  readonly stall: Pick<DiskStall, 'unlessStalled'>
  /** Whether the node may skip blocks (protocol E8). */
  readonly usesStateSync: boolean
  readonly growth?: () => { readonly blocksPerDay?: number | undefined }
}

interface NodeState extends Required<Pick<ApiPorts, 'messageStates' | 'isNearTip'>> {
  readonly syncStatus: () => SyncStatus
}

const removed: SubmitRefusal = {
  kind: 'refused',
  code: 'no-validator',
  reason: "this node's validator has been removed; send messages to another node",
}

/** Returns the port for submissions. A write gets the first of these refusals that applies:
 *  1. the node's validator has been removed, or no peer has the node's next block;
 *  2. the node lacks a block that its validator has signed;
 *  3. no validator accepts the node's batches in one of the write's namespaces;
 *  4. its disk has stalled, also while the write is in progress;
 *  5. the account lacks the right to a namespace, or the quota;
 *  6. the node may have to skip blocks, which would drop the messages;
 *  7. the replica finds a message invalid or too old, or its pool is full. If later blocks may overturn that, the client
 *     is sent to another node instead (protocol CL7). */
export function admitWrites(
  sources: WriteSources,
  { messageStates, isNearTip, syncStatus }: NodeState,
): Submit {
  const { replica, accounts, stranding, lost, writeWatch, stall, usesStateSync } = sources
  const store: Submit = async (messages, { isGroup, since, address }) => {
    if (usesStateSync && !isNearTip())
      return refusalWhileBehind('it would drop the messages if it had to skip blocks')
    const client = isLoopback(address) ? undefined : address
    const submission = withLifetimeDuration(
      await replica.submit(messages, { isGroup, since, client }),
      sources,
    )
    if (submission.kind !== 'refused' || !mayBeValidAtTip(submission, messages, replica, syncStatus))
      return submission
    return { ...submission, ...refusalWhileBehind(`by its own blocks, ${submission.reason}`) }
  }
  // A write that outlasts a stall is still stored, so it is charged inside the wait for the disk.
  const chargeAndStore = chargeWrites({ submitMessages: store, messageStates }, accounts, replica.head)
  return (messages, context) => {
    // A removed validator can still sign and submit a request that lets it return. Only its operator may publish signatures,
    // because their namespace takes any data, whereas the replica verifies a submitted request.
    const isForReturn = ({ namespace }: Message) =>
      namespace === validatorsNamespace || (namespace === requestsNamespace && context.caller?.hasHomeToken)
    if (accounts.isOutgoing && !messages.every(isForReturn)) return Promise.resolve(removed)
    const refusal = stranding.refusal ?? lost.refusal ?? writeWatch.refusalOf(messages)
    if (refusal !== undefined) return Promise.resolve(refusal)
    return stall.unlessStalled(() => chargeAndStore(messages, context))
  }
}

/** Returns the refusal of a node that may be behind. Its code is `no-validator`, because clients of every release try
 *  another node after that code, whereas they retry `not-ready` at the same one. */
function refusalWhileBehind(detail: string): SubmitRefusal {
  const reason = `this node may be behind the chain, so try another; ${detail}`
  return { kind: 'refused', code: 'no-validator', reasonCode: 'catching-up', reason }
}

/** Whether the refused message may be valid after all, because of blocks that this node lacks. */
function mayBeValidAtTip(
  { code, index = 0, lifetimeBlocks }: SubmitRefusal,
  messages: readonly Message[],
  { head, bestKnownHeight }: WriteSources['replica'],
  syncStatus: () => SyncStatus,
): boolean {
  if (code === 'too-large' || code === 'reserved-namespace-invalid') return isBehind(syncStatus())
  const { expiresAt = 0 } = messages[index] ?? {}
  const { set, height } = head.state
  const aheadMax = lifetimeBlocks ?? set.eraBlocks
  if (code !== 'expired' || expiresAt <= height || aheadMax === 0) return false
  const { readiness, isNearTip } = syncStatus()
  return !readiness.isReady || !isNearTip || expiresAt <= bestKnownHeight + aheadMax
}

/** If a message expires too far ahead, adds to the refusal how long the permitted number of blocks takes. */
function withLifetimeDuration(submission: Submission, { growth }: WriteSources): Submission {
  if (submission.kind !== 'refused' || submission.lifetimeBlocks === undefined) return submission
  const duration = atCurrentRate(submission.lifetimeBlocks, growth?.().blocksPerDay)
  return { ...submission, reason: submission.reason + duration }
}
