// Finds messages in reserved namespaces that no later block can include, each with a reason for the client. A block
// skips those that are invalid at that point. Once it includes evidence or a change request, all other evidence
// against the same validator, or all other requests for the same set, become obsolete.
import { decodeRequestHead, isReserved, isTrailer } from '../../codec/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import {
  evidenceNamespace,
  evidenceOfMessage,
  signedRequestOfMessage,
  validatorsNamespace,
} from '../../sequencing/index.ts'
import type { Message, MessageId, TimeMs, ValidatorIndex, ValidatorSet } from '../../types/index.ts'
import type { Executed } from './execution.ts'

interface Refused {
  readonly id: MessageId
  readonly reason: string
}

/** @param effects the state after the block: all and newly convicted validators, and the newest and previous sets. */
export function refusedWith(
  { content, header }: Pick<Executed, 'content' | 'header'>,
  effects: {
    readonly convicted: readonly ValidatorIndex[]
    readonly newlyConvicted: readonly ValidatorIndex[]
    readonly set: ValidatorSet
    readonly previousSet: ValidatorSet
  },
  mempool: Pick<Mempool, 'oldest'>,
): Refused[] {
  const { batches, messages, skipped } = content
  const { convicted, newlyConvicted, set, previousSet } = effects
  // The pool is also searched after an empty block, which may have been triggered by a message that only this node
  // still holds: an expired request, or a message admitted while the block that made it obsolete was being written.
  const searchesPool = newlyConvicted.length > 0 || set.number !== previousSet.number || batches.length === 0
  const invalid = skipped.flatMap(({ batch, message }) => {
    const id = batches[batch]?.messageIds[message]
    const body = batches[batch]?.messages[message]
    return id === undefined || body === undefined || !isReserved(body) || isTrailer(body) ? [] : { id, body }
  })
  if (invalid.length === 0 && !searchesPool) return []
  const uselessReason = (message: Message) =>
    evidenceAgainst(message, convicted) ?? outdatedRequest(message, set, header.time)
  const taken = new Set(messages.map(({ id }) => id))
  const refused: Refused[] = invalid
    .filter(({ id }) => !taken.has(id))
    .map(({ id, body }) => ({
      id,
      reason: uselessReason(body) ?? skippedReason(body),
    }))
  if (!searchesPool) return refused
  for (const { batch } of mempool.oldest(Number.MAX_SAFE_INTEGER)) {
    for (const [at, message] of batch.messages.entries()) {
      const id = batch.messageIds[at]
      const reason = uselessReason(message)
      if (id !== undefined && reason !== undefined && !taken.has(id)) refused.push({ id, reason })
    }
  }
  return refused
}

/** Undefined unless the message is evidence against one of these validators. */
function evidenceAgainst(message: Message, convicted: readonly ValidatorIndex[]): string | undefined {
  if (message.namespace !== evidenceNamespace) return undefined
  const evidence = evidenceOfMessage(message)
  if (!evidence.ok || !convicted.includes(evidence.value.validator)) return undefined
  return `evidence against validator ${evidence.value.validator} is already in the chain`
}

/** Undefined unless the message is a change request that no later block can include. */
function outdatedRequest(message: Message, { number }: ValidatorSet, time: TimeMs): string | undefined {
  if (message.namespace !== validatorsNamespace) return undefined
  const change = signedRequestOfMessage(message)
  const head = change.ok ? decodeRequestHead(change.value.requestBytes) : change
  if (!head.ok) return undefined
  if (head.value.number > number) return time > head.value.until ? 'the request has expired' : undefined
  return `the chain has moved on to validator set ${number}; propose and sign a new request`
}

function skippedReason({ namespace }: Message): string {
  return namespace === validatorsNamespace
    ? 'the block could not include this request; resend it with another timestamp'
    : 'not valid in its reserved namespace'
}
