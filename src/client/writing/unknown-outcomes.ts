// The errors for messages whose outcome is unknown (protocol CL13). After pruning, or with a faulty node, a sender cannot know
// that a stored message will never be final, so it never says so.
import type { MessageId } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'

/** Why the client cannot deliver a message: a node's refusal, or the expiry. */
export type Reason = Pick<ClientError, 'node' | 'message'> &
  Partial<Pick<ClientError, 'status' | 'problemCode' | 'index'>>

export function expiryAt(node: string, index: number | undefined): Reason {
  return { node, index, problemCode: 'expired', message: 'the expiry has passed' }
}

/** For a call that sends or awaits the messages. */
export function outcomeUnknown(reason: Reason, ids: readonly MessageId[]): ClientError {
  const { message, node, status, problemCode, index } = reason
  const sentence = `the outcome is unknown (${message}); a message may be final all the same, so do not sign it again unless checkDelivery says never`
  return new ClientError('outcome-unknown', sentence, { node, status, problemCode, index, ids })
}

/** For a later call, which must not overtake the messages. */
export function namespaceStopped(cause: ClientError, ids: readonly MessageId[]): ClientError {
  const sentence = `the namespace is stopped, because the outcome of ${ids.length} of its earlier messages is unknown (${cause.message}); find out whether they are final, then connect again`
  return new ClientError('outcome-unknown', sentence, { node: cause.node, cause, ids })
}

export function isOutcomeUnknown(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'outcome-unknown'
}
