// Describes why verification failed.
import { refusalSentences } from '../../proofs/refusal-sentences.ts'

export interface Rejection {
  readonly ok: false
  /** A verifier's refusal code, or a clause. */
  readonly reason: string
  readonly detail?: string
}

/** Returns a clause without a full stop. */
export function describeRejection({ reason, detail = '' }: Rejection): string {
  const sentence = Object.hasOwn(refusalSentences, reason)
    ? refusalSentences[reason as keyof typeof refusalSentences]
    : reason
  return detail === '' ? sentence : `${sentence} (${detail})`
}
