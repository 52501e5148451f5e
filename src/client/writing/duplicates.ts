// The error for messages that repeat earlier ones. The chain includes equal messages only once. Only the application
// knows whether a repeat is a retry or a new event, so the client reports the repeat instead of dropping it (protocol
// CL12).
import type { MessageId } from '../../core/types/index.ts'
import { ClientError } from '../transport/errors.ts'

const namedMax = 5

interface Outcome {
  /** Indexes in the call's input, ascending. */
  readonly duplicates: readonly number[]
  readonly stored: readonly number[]
  /** The ids of the messages in `stored`. */
  readonly ids: readonly MessageId[]
  /** Whether a repeat may still become final, because a node that has pruned the original may have accepted it as new. */
  readonly mayBecomeFinal?: boolean | undefined
}

export function duplicateError(node: string, outcome: Outcome): ClientError {
  const { duplicates, stored, ids } = outcome
  const mayBecomeFinal = stored.length > 0 || outcome.mayBecomeFinal === true
  const repeats = `${listed(duplicates)} ${duplicates.length === 1 ? 'repeats an earlier one' : 'repeat earlier ones'}`
  const others =
    stored.length === 0
      ? `nothing ${mayBecomeFinal ? 'new ' : ''}was stored`
      : `only ${listed(stored)} got stored`
  const remedies =
    'if they are separate events, give each event an id in its data; if repeats are retries, set the option repeatsAreRetries'
  const details = { node, duplicates, stored, ids, index: duplicates[0], mayBecomeFinal }
  return new ClientError('duplicate', `${repeats}, so ${others}: ${remedies}`, details)
}

export function isDuplicateError(error: unknown): error is ClientError & Outcome {
  return error instanceof ClientError && error.code === 'duplicate'
}

function listed(indexes: readonly number[]): string {
  const more = indexes.length > namedMax ? ` and ${indexes.length - namedMax} more` : ''
  return `message${indexes.length === 1 ? '' : 's'} ${indexes.slice(0, namedMax).join(', ')}${more}`
}
