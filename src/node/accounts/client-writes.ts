// Charges clients' messages to their accounts. Every route that submits passes through here.
import type { Account, Accounts } from '../../accounts/index.ts'
import type { ApiPorts, Submission, SubmitRefusal } from '../../api/index.ts'
import { messageIdOf } from '../../codec/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import type { Replica } from '../../replica/index.ts'
import { isReserved, oldestThatCounts } from '../../sequencing/index.ts'
import type { Message } from '../../types/index.ts'

type Ports = Pick<ApiPorts, 'submitMessages' | 'messageStates'>
type Head = Pick<Replica['head'], 'state'>

/** Wraps `ports.submitMessages`. Reserved messages are exempt: the node accepts only valid ones, which validators have
 *  signed. */
export function chargeWrites(ports: Ports, accounts: Accounts, head: Head): Ports['submitMessages'] {
  return async (messages, context) => {
    if (accounts.file === undefined) return ports.submitMessages(messages, context)
    const { caller = accounts.callerOf(undefined) } = context
    const { account } = caller
    const index = messages.findIndex(
      (message) => !isReserved(message) && !caller.mayWriteTo(message.namespace),
    )
    if (index >= 0) return { kind: 'refused', index, ...caller.deny({ writeTo: messages[index]?.namespace }) }
    if (account === undefined) return ports.submitMessages(messages, context)
    let cost = account.costOf(writeOf(messages))
    if (account.waitMs(cost) > 0) cost = account.costOf(writeOf(await newAmong(messages, ports, head)))
    const waitMs = account.waitMs(cost)
    if (waitMs > 0) return overQuota(account, waitMs)
    const release = account.reserve(cost)
    let submission: Submission
    try {
      submission = await ports.submitMessages(messages, context)
    } finally {
      // In the same turn as the charge, so that no other request finds the quota unused.
      release()
    }
    account.charge(writeOf(storedAmong(messages, submission)))
    return submission
  }
}

function storedAmong(messages: readonly Message[], submission: Submission): readonly Message[] {
  if (submission.kind === 'refused') return (submission.stored ?? []).flatMap((at) => messages[at] ?? [])
  const duplicates = new Set(submission.duplicates)
  return messages.filter((_, at) => !duplicates.has(at))
}

function writeOf(messages: readonly Message[]) {
  const charged = messages.filter((message) => !isReserved(message))
  const bytes = charged.reduce(
    (sum, { data, namespace = '' }) => sum + data.length + Buffer.byteLength(namespace),
    0,
  )
  return { messages: charged.length, bytes }
}

/** The messages that are no duplicates. A client that has used up its quota must still be able to repeat a request. */
async function newAmong(messages: readonly Message[], ports: Ports, head: Head): Promise<readonly Message[]> {
  const ids = messages.map((message) => messageIdOf(message, sha256))
  const states = await ports.messageStates(ids)
  // A message of an earlier era would be sequenced again.
  const oldest = oldestThatCounts(head.state.set, head.state.height + 1)
  return messages.filter((_, at) => {
    const found = states[at]
    return found?.state === 'final' ? found.height < oldest : found?.state !== 'pending'
  })
}

function overQuota(account: Account, waitMs: number): SubmitRefusal {
  account.usage.refusals['over-quota'] += 1
  const retryAfterSeconds = Math.ceil(Math.min(waitMs / 1000, 2 ** 31))
  const whose = account.isAnonymous ? 'clients without a token' : `account ${account.name}`
  const reason = `the quota of ${whose} is used up; it allows this write in ${retryAfterSeconds} s`
  return { kind: 'refused', code: 'over-quota', reason, retryAfterSeconds }
}
