// Opens a sealed message, or finds it invalid, from the validators' answers in later blocks (docs/protocol.md, Z7).
import type { SealedAnswer } from '../../core/codec/index.ts'
import type { Trust } from '../../proofs/index.ts'
import type { Header, Message, ValidatorIndex, ValidatorSet } from '../../core/types/index.ts'
import {
  type Committee,
  complaintInput,
  contentOf,
  isShare,
  pointsOf,
  type Sealed,
  type SealingTrust,
  verifySealed,
} from './scheme.ts'
import { committeeAt, placementIn } from './seal.ts'
import { secretOf } from './shamir.ts'

/** `invalid`: the sender dealt its key shares wrongly. No other answers could have opened it. */
export type Outcome =
  { readonly verdict: 'opened'; readonly content: Uint8Array } | { readonly verdict: 'invalid' | 'pending' }

export type Misplacement = Exclude<ReturnType<typeof placementIn>, 'placed'>

/** The empty tally of a message in the block with this header, or the reason why it is not a bid there. */
export function tallyOf(
  trust: Trust & SealingTrust,
  message: Message,
  header: Pick<Header, 'height' | 'time'>,
): Tally | Misplacement {
  const sealed = verifySealed(trust, message)
  if (sealed === undefined) return 'invalid'
  const committee = committeeAt(trust, header.height)
  if (typeof committee === 'string') return 'other-validators'
  const placement = placementIn(committee, sealed, header)
  return placement === 'placed' ? new Tally(trust, committee, sealed) : placement
}

export class Tally {
  outcome: Outcome = { verdict: 'pending' }
  readonly #trust: SealingTrust
  readonly #committee: Committee
  readonly #sealed: Sealed
  /** By point. */
  readonly #shares = new Map<number, Uint8Array>()
  readonly #complainers = new Set<ValidatorIndex>()
  #complainingPower = 0

  constructor(trust: SealingTrust, committee: Committee, sealed: Sealed) {
    this.#trust = trust
    this.#committee = committee
    this.#sealed = sealed
  }

  /** Of the sealed message, as encoded. */
  get sizeBytes(): number {
    return this.#sealed.sizeBytes
  }

  /** Names of the validators without a valid answer so far. */
  get silent(): string[] {
    return this.#names(false)
  }

  /** Those of `silent` that have no power in a later set. */
  silentOutside(later: ValidatorSet): string[] {
    return this.#names(false, (index) => !later.validators[index]?.power)
  }

  /** Names of the validators whose valid answers were counted. */
  get answered(): string[] {
    return this.#names(true)
  }

  #names(haveAnswered: boolean, isWanted = (_: ValidatorIndex) => true): string[] {
    const { set, members } = this.#committee
    const hasAnswered = (index: ValidatorIndex) =>
      this.#complainers.has(index) || this.#shares.has(members[index]?.first ?? 0)
    return set.validators.flatMap(({ name, power }, index) =>
      power > 0 && hasAnswered(index) === haveAnswered && isWanted(index) ? name : [],
    )
  }

  /** Counts an answer for this message. Anyone may have submitted it, so its shares or signature are verified. */
  add(answer: SealedAnswer): void {
    const { members, faultyMax, lyingMax } = this.#committee
    const member = members[answer.validator]
    if (member === undefined || member.count === 0 || this.outcome.verdict !== 'pending') return
    if ('complaint' in answer) {
      if (this.#complainers.has(answer.validator)) return
      const message = complaintInput(this.#trust, this.#sealed.id)
      if (!this.#trust.verifySignature({ publicKey: member.votingKey, message, signature: answer.complaint }))
        return
      this.#complainers.add(answer.validator)
      this.#complainingPower += member.count
      if (this.#complainingPower > lyingMax) this.outcome = { verdict: 'invalid' }
      return
    }
    if (answer.shares.length !== 32 * member.count) return
    for (const [at, point] of pointsOf(member).entries()) {
      const share = answer.shares.subarray(32 * at, 32 * at + 32)
      if (isShare(this.#trust, this.#sealed, point, share)) this.#shares.set(point, share)
    }
    if (this.#shares.size <= faultyMax) return
    const content = contentOf(this.#trust, this.#committee, {
      sealed: this.#sealed,
      secret: secretOf(this.#shares),
    })
    this.outcome = content === undefined ? { verdict: 'invalid' } : { verdict: 'opened', content }
  }
}
