// Finds the reserved messages that no future block can include, each with a reason for the client. Reserved messages
// are those in the `diseq/` namespaces, such as double-sign evidence and requests to change the validator set. A block
// skips those that are invalid at its height. A block that includes evidence also makes all other evidence against that
// validator obsolete. Likewise, an included request makes all other requests for the same validator set obsolete.
import { decodeRequestHead, isReserved, isTrailer } from '../../../core/codec/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import {
  evidenceNamespace,
  evidenceOfMessage,
  readyWindowMs,
  readyWindowOf,
  signedRequestOfMessage,
  validatorsNamespace,
} from '../../../core/sequencing/index.ts'
import type { Message, MessageId, ValidatorIndex, ValidatorSet } from '../../../core/types/index.ts'
import type { Executed } from './execution.ts'

interface Refused {
  readonly id: MessageId
  readonly reason: string
}

/** Returns the messages that become useless with this block.
 *  @param effects all validators convicted of double-signing, those that this block convicts, and the newest validator
 *  set after and before the block. */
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
  // Search the pool after an empty block too, because a useless message that only this node still holds may have
  // triggered the block. That can be an expired request, or a message that entered the pool while the block that made
  // it obsolete was being written.
  const searchesPool = newlyConvicted.length > 0 || set.number !== previousSet.number || batches.length === 0
  const invalid = skipped.flatMap(({ batch, message }) => {
    const id = batches[batch]?.messageIds[message]
    const body = batches[batch]?.messages[message]
    return id === undefined || body === undefined || !isReserved(body) || isTrailer(body) ? [] : { id, body }
  })
  if (invalid.length === 0 && !searchesPool) return []
  const uselessReason = (message: Message) =>
    evidenceAgainst(message, convicted) ?? outdatedRequest(message, set, header)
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

/** The reason for refusal if the message is evidence against a `convicted` validator; undefined for any other
 *  message. */
function evidenceAgainst(message: Message, convicted: readonly ValidatorIndex[]): string | undefined {
  if (message.namespace !== evidenceNamespace) return undefined
  const evidence = evidenceOfMessage(message)
  if (!evidence.ok || !convicted.includes(evidence.value.validator)) return undefined
  return `evidence against validator ${evidence.value.validator} is already in the chain`
}

/** The reason for refusal if the message is a change request that no future block can include; undefined for any other
 *  message. */
function outdatedRequest(
  message: Message,
  set: ValidatorSet,
  { height, time }: Executed['header'],
): string | undefined {
  if (message.namespace !== validatorsNamespace) return undefined
  const { number } = set
  const change = signedRequestOfMessage(message)
  const head = change.ok ? decodeRequestHead(change.value.requestBytes) : change
  if (!change.ok || !head.ok) return undefined
  if (head.value.number > number) {
    if (time > head.value.until) return 'the request has expired'
    const isStale = change.value.ready.some(
      (ready) => ready.height <= height - readyWindowOf(set) || ready.time < time - readyWindowMs,
    )
    return isStale ? 'a ready confirmation is too old; submit the request again' : undefined
  }
  return `the chain has moved on to validator set ${number}; propose and sign a new request`
}

function skippedReason({ namespace }: Message): string {
  return namespace === validatorsNamespace
    ? 'the block could not include this request; resend it with another timestamp'
    : 'not valid in its reserved namespace'
}
