// Validates submitted messages before batching: fields, size, expiry, reserved namespaces, and the constraints on
// groups (messages that a block includes atomically). `Submissions` runs these checks for every client request.
import {
  batchOverheadBytes,
  decodeEnvelope,
  messageIdsOf,
  signedLifeBlocks,
  sizeInBatch,
  trailerBytes,
} from '../../../core/codec/index.ts'
import { sha256OfAll } from '../../../core/crypto/native/index.ts'
import { checkReservedMessage, isInItsTime, isReserved } from '../../../core/sequencing/index.ts'
import type {
  Batch,
  Height,
  Message,
  MessageId,
  ProtocolLimits,
  SequencedMessage,
} from '../../../core/types/index.ts'
import { looksLikeUnixTime } from '../../../util/unix-time.ts'
import type { Clock } from '../ports.ts'
import { expiring } from './expiry.ts'
import { type AdmissionContext, nextBlockOf } from './next-block.ts'

export type SubmitRefusal = {
  readonly kind: 'refused'
  readonly code:
    | 'pool-full'
    | 'too-large'
    | 'invalid-namespace'
    | 'reserved-namespace-invalid'
    | 'expired'
    | 'pruned'
    | 'not-a-group'
    | 'not-ready'
  readonly reason: string
  readonly index?: number
  readonly retryAfterSeconds?: number
  /** For `pool-full`: indexes of new messages that were stored before the pool filled up. They will be sequenced. */
  readonly stored?: readonly number[]
  /** For a resend that is too old: the lowest `since` that the node accepts. */
  readonly minSince?: Height
  /** For a message that expires too far ahead: the limit on its lifetime. */
  readonly lifetimeBlocks?: number
}
export interface Accepted {
  readonly kind: 'accepted'
  readonly ids: readonly MessageId[]
  /** Indexes of messages that repeat an earlier one in this request or are already known to the node. Absent if there
   *  are none. */
  readonly duplicates?: readonly number[]
}
export type Submission = Accepted | SubmitRefusal

export interface Sender {
  /** As in `Pending`. */
  readonly client?: string | undefined
  /** No earlier block contains the messages (protocol CL8). */
  readonly since?: Height | undefined
}

/** A validated message. */
export interface Pending {
  readonly id: MessageId
  readonly message: Message
  readonly sizeBytes: number
  /** Set instead of validating a message that is final, or that this node has accepted. It must not enter a batch. */
  readonly isHeld?: true
  /** Shared by all messages of a group, which get their own batch. */
  readonly group?: { readonly size: number }
  /** The client's address; absent for local clients, since many may be behind one proxy. */
  readonly client?: string | undefined
}

/** Encoded size of a message's last height (protocol E3). */
const lastHeightBytes = 8
/** Anybody may submit reserved messages for free, and each takes signature checks, during which the node cannot vote. */
const reservedPerRequestMax = 4

/** The messages of a signed batch, without reserved ones such as its trailer. */
export function itemsOf({ messages, messageIds }: Batch): Pending[] {
  return messageIds.flatMap((id, at) => {
    const message = messages[at]
    if (message === undefined || isReserved(message)) return []
    return pendingOf({ id, message })
  })
}

export function pendingOf({ id, message }: SequencedMessage): Pending {
  return { id, message, sizeBytes: sizeInBatch(message) }
}

export function sizeOfAll(items: readonly Pending[]): number {
  return items.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

/** A message's size once it has a last height. Enabling eras adds one to every pending message. */
export function leasedSizeOf({ message, sizeBytes }: Pending): number {
  return sizeBytes + (message.lastHeight === undefined ? lastHeightBytes : 0)
}

export interface CheckOptions extends AdmissionContext {
  readonly verifySigned: Parameters<typeof checkReservedMessage>[0]['verify']
  readonly clock: Pick<Clock, 'nowMs'>
}

/** Returns the messages with their ids and last heights, or the first validation error.
 *  @param areHeld by index: whether the node has the message already, which is then not validated. */
export function prepare(
  messages: readonly Message[],
  options: CheckOptions,
  areHeld: readonly boolean[] = [],
): Pending[] | SubmitRefusal {
  const { set, height } = options.head.state
  const { maxMessageBytes } = set.limits
  const leased = expiring(messages, { plan: set, nextHeight: height + 1 })
  let reservedCount = 0
  for (const [index, message] of leased.entries()) {
    if (areHeld[index] === true) continue
    if (isReserved(message) && ++reservedCount > reservedPerRequestMax) {
      const reason = `a request may have at most ${reservedPerRequestMax} messages in reserved namespaces`
      return refused('reserved-namespace-invalid', reason, index)
    }
    const refusal = refusalOf(message, index, options)
    if (refusal !== undefined) return refusal
    if (sizeInBatch(message) > maxMessageBytes)
      return refused('too-large', `a message may be at most ${maxMessageBytes} bytes when encoded`, index)
  }
  return messageIdsOf(leased, sha256OfAll).map((id, index) => {
    const item = pendingOf({ id, message: leased[index] as Message })
    return areHeld[index] === true ? { ...item, isHeld: true } : item
  })
}

function refusalOf(message: Message, index: number, options: CheckOptions): SubmitRefusal | undefined {
  const { head, verifySigned } = options
  if (!hasGoodNamespace(message)) {
    return refused('invalid-namespace', 'a namespace must be 1 to 64 bytes of UTF-8', index)
  }
  const { set, height } = head.state
  const { expiresAt = 0 } = message
  if (looksLikeUnixTime(expiresAt, height, options.clock.nowMs()))
    return refused(
      'expired',
      `expiresAt ${expiresAt} is a time, but must be a block height: the next height is ${height + 1}`,
      index,
    )
  const uncounted = signedExpiryRefusal(message, index, height + 1)
  if (uncounted !== undefined) return uncounted
  if (!isInItsTime(set, message, height + 1)) {
    const reason =
      expiresAt > height
        ? `expiresAt ${expiresAt} is too far ahead: the next height is ${height + 1}, and messages must expire in less than ${set.eraBlocks} blocks`
        : `expiresAt ${expiresAt} has passed: the next height is ${height + 1}`
    return {
      ...refused('expired', reason, index),
      ...(expiresAt > height && { lifetimeBlocks: set.eraBlocks }),
    }
  }
  if (!isReserved(message)) return undefined
  const isConvicted = (validator: number) => head.state.convicted.has(validator)
  const reason = checkReservedMessage({
    message,
    isConvicted,
    verify: verifySigned,
    ...nextBlockOf(options),
  })
  return reason === undefined ? undefined : refused('reserved-namespace-invalid', reason, index)
}

/** Refuses a signed message that would become final, but whose signature every reader would ignore because of its expiry.
 *  This is the node's own policy: a block may contain such a message. */
function signedExpiryRefusal(
  { data, expiresAt }: Message,
  index: number,
  nextHeight: Height,
): SubmitRefusal | undefined {
  if (expiresAt !== undefined && expiresAt - nextHeight < signedLifeBlocks) return undefined
  if (decodeEnvelope(data) === undefined) return undefined
  const problem = expiresAt === undefined ? 'expiresAt is missing' : `expiresAt ${expiresAt} is too far ahead`
  const reason = `${problem}: the next height is ${nextHeight}, and readers ignore the signature of a message that does not expire in less than ${signedLifeBlocks} blocks`
  return { ...refused('expired', reason, index), lifetimeBlocks: signedLifeBlocks }
}

/** Whether these messages fit in one batch, together with its trailer: a last message that names the batches that must
 *  be ordered first.
 *  @param predecessors number of batches that the trailer names. */
export function fitsBatch(items: readonly Pending[], limits: ProtocolLimits, predecessors = 0): boolean {
  const trailer = predecessors === 0 ? 0 : trailerBytes(predecessors)
  const sizeBytes = batchOverheadBytes + sizeOfAll(items) + trailer
  const count = items.length + Math.sign(predecessors)
  return (
    count <= limits.maxBatchMessages && sizeBytes <= limits.maxBatchBytes && trailer <= limits.maxMessageBytes
  )
}

/** Returns why the messages cannot form a group; undefined if they can. A block includes a batch whole, but skips
 *  messages that are duplicates, expired, or invalid in a reserved namespace. These checks prevent a block from
 *  skipping only part of a group. */
export function groupRefusal(items: readonly Pending[], limits: ProtocolLimits): SubmitRefusal | undefined {
  const { maxBatchBytes, maxBatchMessages } = limits
  if (!fitsBatch(items, limits)) {
    const most = `${maxBatchMessages} messages and ${maxBatchBytes} bytes when encoded`
    return refused('too-large', `a group may have at most ${most}`)
  }
  const seen = new Set<MessageId>()
  for (const [index, { id, message }] of items.entries()) {
    if (seen.has(id))
      return refused('not-a-group', 'an identical message appears earlier in the group', index)
    seen.add(id)
    if (isReserved(message))
      return refused('not-a-group', 'messages in reserved namespaces cannot be in a group', index)
    if (message.expiresAt !== items[0]?.message.expiresAt)
      return refused('not-a-group', 'all messages in a group must have the same expiresAt', index)
  }
  return undefined
}

export function accepted(ids: readonly MessageId[], known: ReadonlySet<MessageId>): Accepted {
  if (ids.length === 1 && known.size === 0) return { kind: 'accepted', ids }
  const seen = new Set(known)
  const duplicates: number[] = []
  for (const [index, id] of ids.entries()) {
    if (seen.has(id)) duplicates.push(index)
    else seen.add(id)
  }
  return duplicates.length === 0 ? { kind: 'accepted', ids } : { kind: 'accepted', ids, duplicates }
}

/** @param use what is used of which limit, with the numbers. */
export function poolFull(use: string): SubmitRefusal {
  return { ...refused('pool-full', `the pool is full (${use}); retry shortly`), retryAfterSeconds: 1 }
}

export const outdated: SubmitRefusal = {
  kind: 'refused',
  code: 'not-ready',
  reason: 'the chain uses a newer protocol than this node supports; send messages to another node',
}

export function refused(code: SubmitRefusal['code'], reason: string, index?: number): SubmitRefusal {
  return { kind: 'refused', code, reason, ...(index === undefined ? {} : { index }) }
}

export function hasGoodNamespace({ namespace }: Message): boolean {
  if (namespace === undefined) return true
  return namespace.length > 0 && namespace.isWellFormed() && Buffer.byteLength(namespace) <= 64
}
