// Describes why verification failed.
import { refusalMessages } from '../../proofs/refusal-messages.ts'

export interface Rejection {
  readonly ok: false
  /** A verifier's refusal code, or a clause. */
  readonly reason: string
  readonly detail?: string
}

/** Returns a clause without a full stop. */
export function describeRejection({ reason, detail = '' }: Rejection): string {
  const sentence = Object.hasOwn(refusalMessages, reason)
    ? refusalMessages[reason as keyof typeof refusalMessages]
    : reason
  return detail === '' ? sentence : `${sentence} (${detail})`
}
