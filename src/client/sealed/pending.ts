// Says why an auction is not decided. Validators are named only if a final call has asked them to answer.
import type { ClientError } from '../index.ts'
import type { Trust } from '../../proofs/index.ts'
import type { Auctions, Round } from './auctions.ts'

/** An auction was not decided within `waitTimeoutMs`. Its bids remain binding, and a later reader can still open them. */
export class PendingError extends Error {
  override readonly name = 'PendingError'
  readonly code = 'pending'
  /** The bids so far. More may follow if no block has reached the deadline yet. */
  readonly round: Round
  /** Names of the validators that have not answered a final call. */
  readonly validators: readonly string[]

  constructor(
    round: Round,
    validators: readonly string[],
    why: ErrorOptions & { reason?: string | undefined } = {},
  ) {
    const count = round.bids.filter(({ verdict }) => verdict === 'pending').length
    super(
      count === 0
        ? `no final block has reached the deadline yet: ${why.reason ?? stalled}`
        : `${count} of ${round.bids.length} bids are still sealed: ${why.reason ?? silenceOf(validators)}`,
      why,
    )
    this.round = round
    this.validators = validators
  }
}

const stalled = 'the chain is halted, the nodes are behind, or this clock is ahead'

/** The errors of a reader's latest read and of its latest call. */
export interface Failures {
  read?: ClientError | undefined
  call?: ClientError | undefined
}

/** The error for the earliest auction. */
export function pendingOf(auctions: Auctions, trust: Trust, failures: Failures | 'offline'): PendingError {
  const { first, unanswered } = auctions
  const round = { opensAt: first?.opensAt ?? 0, bids: first?.bids ?? [] }
  const silent = [...new Set(unanswered.flatMap((tally) => tally.silent))]
  if (failures === 'offline') return new PendingError(round, silent, { reason: 'the proofs end too early' })
  const { read, call } = failures
  if (read !== undefined)
    return new PendingError(round, [], {
      reason: `this reader gets no further blocks: ${read.message}`,
      cause: read,
    })
  const latest = trust.sets.at(-1)?.set
  const former = [...new Set(latest && unanswered.flatMap((tally) => tally.silentOutside(latest)))]
  const reasons = [
    call && `this reader's call failed: ${call.message}`,
    silent.length > 0 && silenceOf(silent),
    former.length > 0 &&
      `${former.join(', ')} left the validator set, and can answer only while running and, on a permissioned network, on the validators' allowlist`,
  ]
  const reason = reasons.filter(Boolean).join('; ') || undefined
  return new PendingError(round, silent, { reason, ...(call && { cause: call }) })
}

function silenceOf(validators: readonly string[]): string {
  return validators.length > 0
    ? `no answer from ${validators.join(', ')}`
    : `no block after the deadline has a call for them: ${stalled}`
}
