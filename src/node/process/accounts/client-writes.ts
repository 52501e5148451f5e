// Charges clients' messages to their accounts. Every route that submits passes through here.
import type { Accounts, Write } from '../../../state/accounts/index.ts'
import type { ApiPorts, Submission } from '../../api/index.ts'
import { messageIdOf } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import type { ChainReplica } from '../../replica/index.ts'
import { isReserved } from '../../../core/sequencing/index.ts'
import type { Message } from '../../../core/types/index.ts'

type Ports = Pick<ApiPorts, 'submitMessages' | 'messageStates'>
type Head = Pick<ChainReplica['head'], 'state'>

/** Wraps `ports.submitMessages`. Reserved messages are exempt: the node accepts only valid ones, which validators have
 *  signed. */
export function chargeWrites(ports: Ports, accounts: Accounts, head: Head): Ports['submitMessages'] {
  const charge: Ports['submitMessages'] = async (messages, context) => {
    const { caller = accounts.callerOf(undefined) } = context
    const { account } = caller
    const index = messages.findIndex(
      (message) => !isReserved(message) && !caller.mayWriteTo(message.namespace),
    )
    if (index >= 0) return { kind: 'refused', index, ...caller.deny({ writeTo: messages[index]?.namespace }) }
    if (account === undefined) return ports.submitMessages(messages, context)
    const all = writeOf(messages)
    const admission =
      context.admission ?? account.admit(account.admits(all) ? all : writeOf(await newAmong(messages, ports)))
    if (admission.kind === 'refused') return admission
    const { height } = head.state
    try {
      const submission = await ports.submitMessages(messages, context)
      admission.charge(writeOf(storedAmong(messages, submission)), height)
      return submission
    } finally {
      if (admission !== context.admission) admission.end()
    }
  }
  return (messages, context) =>
    (accounts.file === undefined ? ports.submitMessages : charge)(messages, context)
}

function storedAmong(messages: readonly Message[], submission: Submission): readonly Message[] {
  if (submission.kind === 'refused') return (submission.stored ?? []).flatMap((at) => messages[at] ?? [])
  const duplicates = new Set(submission.duplicates)
  return messages.filter((_, at) => !duplicates.has(at))
}

function writeOf(messages: readonly Message[]): Write {
  const charged = messages.filter((message) => !isReserved(message))
  const bytes = charged.reduce(
    (sum, { data, namespace = '' }) => sum + data.length + Buffer.byteLength(namespace),
    0,
  )
  return { messages: charged.length, bytes }
}

/** The messages that are no duplicates. A client that has used up its quota must still be able to repeat a request. */
async function newAmong(messages: readonly Message[], ports: Ports): Promise<readonly Message[]> {
  const ids = messages.map((message) => messageIdOf(message, sha256))
  const states = await ports.messageStates(ids)
  return messages.filter((_, at) => states[at]?.state !== 'final' && states[at]?.state !== 'pending')
}
