// The errors for messages whose outcome is unknown (protocol CL13). Nodes may have pruned blocks or be faulty, so a
// client cannot be sure that a message that may be stored will never become final. These errors therefore never claim
// that.
import type { MessageId } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'

/** Why the client cannot deliver a message: a node's refusal, or the expiry. */
export type Reason = Pick<ClientError, 'node' | 'message'> &
  Partial<Pick<ClientError, 'status' | 'problemCode' | 'index'>>

export function expiryAt(node: string, index: number | undefined): Reason {
  return { node, index, problemCode: 'expired', message: 'the expiry has passed' }
}

/** The error for a call that sent, or waits for, messages whose outcome is unknown. */
export function outcomeUnknown(reason: Reason, ids: readonly MessageId[]): ClientError {
  const { message, node, status, problemCode, index } = reason
  const sentence = `the outcome is unknown (${message}); a message may be final all the same, so do not sign it again unless checkDelivery says never`
  return new ClientError('outcome-unknown', sentence, { node, status, problemCode, index, ids })
}

/** The error for a later call in the same namespace. Its messages must not overtake the unknown ones. */
export function namespaceStopped(cause: ClientError, ids: readonly MessageId[]): ClientError {
  const sentence = `the namespace is stopped, because the outcome of ${ids.length} of its earlier messages is unknown (${cause.message}); find out whether they are final, then connect again`
  return new ClientError('outcome-unknown', sentence, { node: cause.node, cause, ids })
}

export function isOutcomeUnknown(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'outcome-unknown'
}
