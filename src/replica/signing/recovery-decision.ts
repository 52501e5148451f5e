// Decides when a validator whose record has a gap may sign again, and from which height on (protocol D7 to D9). Pure.
import type { NetworkRules } from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'

/** The last answer of another validator, from the time after this one knew of its gap. */
export interface PeerReport {
  readonly askedMs: number
  readonly final: Height
  /** It worked on a height of which this node could take all frames. */
  readonly isComplete: boolean
  /** Its own record is whole, and it has the blocks before its votes. */
  readonly isWitness: boolean
  /** From this height on it has no signature of this validator that it did not tell. Absent if that is any height. */
  readonly reportedFrom?: Height
}

export interface RecoverySituation {
  /** Rules of the next two heights. While they differ, each condition has to hold in both. */
  readonly rules: readonly Pick<NetworkRules, 'powers' | 'thresholds'>[]
  readonly self: ValidatorIndex
  readonly told: ReadonlyMap<ValidatorIndex, PeerReport>
  /** Validators to which this node is connected. */
  readonly reached: ReadonlySet<ValidatorIndex>
  /** Final heights that validators have claimed since this node started, also by heartbeats that others relayed. */
  readonly claimed?: ReadonlyMap<ValidatorIndex, Height>
  /** It reached no other validator, and a node that passes their frames on has answered and was not ahead. */
  readonly hasRelay?: boolean
  /** The height that this node works on. */
  readonly next: Height
  /** Time since this node started or learned of the gap. */
  readonly sinceMs: number
  readonly nowMs: number
  /** The last time that this node got a block, if it got one since. */
  readonly grewMs?: number | undefined
  /** An operator has decided that the reached ones are enough. */
  readonly isDecided: boolean
  /** Distance to the highest height that others work on, above which this validator has signed nothing. */
  readonly above: number
}

export interface RecoveryEnd {
  readonly from: Height
  /** Nobody has signatures of `from` or above. Otherwise those that came have to be recorded. */
  readonly isSure: boolean
}

/** No frame that this validator sent before its record was lost is on its way for so long. */
export const quietMs = 60_000
/** Time to connect to the validators that can be reached directly. */
const connectMs = 5_000
/** The only validator looks for somebody who has more blocks than it. */
const quietAloneMs = 5_000

/** Whether others with whom this validator makes a quorum have answered (D6). Without them no block would come anyway, unless
 *  others relay what they say. Then all that this node reaches are enough: soon if heartbeats show that the rest of a quorum is
 *  not ahead, and otherwise after a quiet time. */
export function hasAsked(situation: RecoverySituation): boolean {
  const { rules, self, told, reached, claimed = [], hasRelay = false, next, sinceMs, nowMs } = situation
  const answered = [...told]
    .filter(([, { final, reportedFrom = 0 }]) => final <= next && reportedFrom <= next)
    .map(([validator]) => validator)
  const isQuorumWith = (validators: readonly ValidatorIndex[]) =>
    rules.every(({ powers, thresholds }) =>
      isQuorum(thresholds, powerOf(powers, new Set([...validators, self]))),
    )
  if (isQuorumWith(answered)) return true
  const others = [...reached].filter((each) => each !== self)
  const areAllReached = (others.length > 0 || hasRelay) && others.every((each) => answered.includes(each))
  const level = [...claimed].filter(([, final]) => final < next).map(([validator]) => validator)
  return areAllReached && nowMs - sinceMs > (isQuorumWith([...answered, ...level]) ? connectMs : quietMs)
}

/** Undefined while the gap has to stay open. */
export function decideRecovery(situation: RecoverySituation): RecoveryEnd | undefined {
  const { rules, self, told, reached, next, sinceMs, nowMs, isDecided, above } = situation
  const recovery = [...told].filter(([, { isWitness, final }]) => isWitness && final < next)
  const isQuorumOfAll = rules.every(({ powers, thresholds }) =>
    isQuorum(thresholds, powerOf(powers, namesOf(recovery))),
  )
  if (isQuorumOfAll) return { from: next + above, isSure: true }
  const others = new Set(rules.flatMap(({ powers }) => othersOf(powers, self)))
  const quietEndMs = sinceMs + (others.size === 0 ? quietAloneMs : quietMs)
  if (nowMs < quietEndMs) return undefined
  const hasAnswered = (validator: ValidatorIndex) => {
    const answer = told.get(validator)
    return answer?.isComplete === true && answer.askedMs >= quietEndMs
  }
  const isNeeded = rules.every((each) => needsAll(each, self))
  const areWitnesses = [...others].every((each) => hasAnswered(each) && told.get(each)?.isWitness)
  const isEnough =
    isDecided &&
    !isUninformed(situation) &&
    [...others].every((each) => !reached.has(each) || hasAnswered(each))
  return (isNeeded && areWitnesses) || isEnough ? { from: next, isSure: false } : undefined
}

/** Whether only an operator can end the gap: too many have lost their records or stay away, or this validator is a quorum
 *  alone, or it is needed although f > 0. */
export function needsDecision(situation: RecoverySituation): boolean {
  const { rules, self, told, sinceMs, nowMs, isDecided } = situation
  if (isDecided || isUninformed(situation)) return false
  const isLost = (validator: ValidatorIndex) =>
    nowMs - sinceMs > 2 * quietMs && told.get(validator)?.isWitness !== true
  return !rules.every((each) => {
    const others = othersOf(each.powers, self)
    const able = others.filter((other) => !isLost(other))
    const isAble = isQuorum(each.thresholds, powerOf(each.powers, able))
    return isAble || (needsAll(each, self) && able.length === others.length)
  })
}

/** Whether this node may lack blocks that are to be had, so that it is too early for an operator's decision. A validator that
 *  is a quorum alone signed every block that comes, and more may follow. Any other one has to reach somebody. */
function isUninformed({ rules, self, reached, hasRelay, grewMs, nowMs }: RecoverySituation): boolean {
  const isAlone = rules.every(({ powers, thresholds }) => isQuorum(thresholds, powers[self] ?? 0))
  if (isAlone) return grewMs !== undefined && nowMs - grewMs < quietAloneMs
  return hasRelay !== true && [...reached].every((each) => each === self)
}

/** Whether every block needs every validator (f = 0), and this one is not the only one. Where f > 0 a block may be final
 *  without some validators, and those that voted for it may have lost it since. */
export function needsAll(
  { powers, thresholds }: RecoverySituation['rules'][number],
  self: ValidatorIndex,
): boolean {
  const others = powerOf(powers, othersOf(powers, self))
  const isAlone = isQuorum(thresholds, powers[self] ?? 0)
  return thresholds.faultyMax === 0 && !isAlone && !isQuorum(thresholds, others)
}

function othersOf(powers: readonly number[], self: ValidatorIndex): ValidatorIndex[] {
  return [...powers.keys()].filter((each) => each !== self && (powers[each] ?? 0) > 0)
}

function namesOf(told: readonly (readonly [ValidatorIndex, PeerReport])[]): ValidatorIndex[] {
  return told.map(([validator]) => validator)
}
