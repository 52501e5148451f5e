// Opens a sealed message from the answers that the node returns. Each share is verified, so a node can withhold the
// content but cannot forge it.
import type { SealedAnswer } from '../../core/codec/index.ts'
import type { Trust } from '../../proofs/index.ts'
import { type Misplacement, type Outcome, tallyOf } from '../../client/sealed/tally.ts'
import type { Message } from '../../core/types/index.ts'

export interface OpeningJob {
  readonly message: Message
  /** Of the message's block. */
  readonly height: number
  readonly time: number
  /** From later blocks. */
  readonly answers: readonly SealedAnswer[]
}

export type Opening =
  | (Outcome & {
      /** Names of the validators whose valid answers were used. */
      readonly answered: readonly string[]
    })
  | { readonly verdict: 'void'; readonly cause: Misplacement }

/** @param trust must include the validator set of the message's block. */
export function openSealed(trust: Trust, { message, height, time, answers }: OpeningJob): Opening {
  const tally = tallyOf(trust, message, { height, time })
  if (typeof tally === 'string') return { verdict: 'void', cause: tally }
  for (const answer of answers) tally.add(answer)
  return { ...tally.outcome, answered: tally.answered }
}
