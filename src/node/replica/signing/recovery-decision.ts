// Decides when, and from which height, a validator with a gap in its signing record may sign again (protocol D7 to D9).
// The record is the file of the validator's latest signatures. It has a gap if it may lack some of them, for example
// because the file was lost. The gap stays open until the recovery ends. Pure functions.
import { type NetworkRules, rulesOf } from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { Genesis, Height, ValidatorIndex, ValidatorSet } from '../../../core/types/index.ts'

/** Voting powers and thresholds of the next two heights. If they differ, every condition must hold under both. */
type NextRules = readonly Pick<NetworkRules, 'powers' | 'thresholds'>[]

export function nextRulesOf(
  { faultModel }: Pick<Genesis, 'faultModel'>,
  { set, nextSet }: { readonly set: ValidatorSet; readonly nextSet: ValidatorSet },
): NextRules {
  return [set, nextSet].map((each) => rulesOf({ ...each, faultModel }))
}

/** Another validator's latest reply, obtained after this validator detected its gap. */
export interface PeerReport {
  readonly askedMs: number
  readonly final: Height
  /** The peer was not ahead of this node, so this node could accept everything in the reply. */
  readonly isComplete: boolean
  /** The peer is a witness: its own signing record has no gap, and it has the blocks that precede its votes. */
  readonly isWitness: boolean
  /** From this height on, the peer has reported all the signatures that it holds from this validator. If absent, the
   *  peer has done so for all heights. */
  readonly reportedFrom?: Height
}

export interface RecoverySituation {
  readonly rules: NextRules
  readonly self: ValidatorIndex
  readonly reports: ReadonlyMap<ValidatorIndex, PeerReport>
  /** Validators to which this node is connected. */
  readonly reached: ReadonlySet<ValidatorIndex>
  /** Final heights that validators have claimed since this node started, including in relayed heartbeats. */
  readonly claimed?: ReadonlyMap<ValidatorIndex, Height>
  /** True if a relay has replied for lack of other validators, and was not ahead of this node. A relay is a node that
   *  forwards the validators' messages. */
  readonly hasRelay?: boolean
  /** When a peer first replied. Before that, this node may have been cut off from the blocks that it lacks. */
  readonly firstReplyMs?: number | undefined
  /** Whether a block that this node lacks is final in every quorum, so that a connected quorum will bring it. */
  readonly isBehind?: boolean
  /** Whether a connected peer claims a block that this node lacks, or has not reported its height yet. */
  readonly hasOpenClaim?: boolean
  /** This node's current height. */
  readonly next: Height
  /** When this node started or detected the gap. */
  readonly sinceMs: number
  readonly nowMs: number
  /** When this node last appended a block; undefined if it has appended none since it started. */
  readonly grewMs?: number | undefined
  /** When it last appended a block whose time is before `sinceMs`, and which it may therefore have voted on. */
  readonly oldBlockMs?: number | undefined
  /** An operator has confirmed that the reachable validators suffice. */
  readonly isDecided: boolean
  /** Safety margin in heights. Add it to the highest height that the other validators are working on: this validator
   *  cannot have signed at the resulting height or above. */
  readonly above: number
}

export interface RecoveryEnd {
  readonly from: Height
  /** True if no one holds signatures by this validator at `from` or above. If false, the signatures that peers sent
   *  must be added to the record. */
  readonly isSure: boolean
}

/** Quiet period: no message sent before the signing record was lost is still in flight after this long. */
export const quietMs = 60_000
/** Time allowed for connecting to directly reachable validators. */
export const connectMs = 5_000
/** How long a sole validator looks for a peer with more blocks. Its followers redial it every five seconds, and other
 *  peers every ten. */
const quietAloneMs = 15_000
/** Blocks are still arriving if the last one came within this time. */
const growingMs = 5_000
/** How long after the quiet period a peer may take to prove its claim. No peer can move this deadline. */
const proofMs = 30_000

/** Whether enough validators have replied to form a quorum with this one (D6). Waiting for them normally costs nothing,
 *  because no block can be finalized without them.
 *
 *  Some validators may be reachable only through relays, and so cannot reply. Replies from all connected validators
 *  then suffice, once the quiet period has passed. The wait is only `connectMs` if heartbeats show that enough other
 *  validators to complete a quorum are not ahead of this node.
 *
 *  A connected validator may be faulty, and never reply or always claim to be ahead. So one reply suffices once peers
 *  have brought no old block for the quiet period and no block is known to be missing, as if that validator had
 *  disconnected. New blocks do not prolong the wait, or it would never end on a busy chain. */
export function hasAsked(situation: RecoverySituation): boolean {
  const { rules, self, reports, reached, claimed = [], hasRelay = false, next, sinceMs, nowMs } = situation
  const answered = [...reports]
    .filter(([, { final, reportedFrom = 0 }]) => final <= next && reportedFrom <= next)
    .map(([validator]) => validator)
  const isQuorumWith = (validators: readonly ValidatorIndex[]) => areQuorum(rules, [...validators, self])
  if (isQuorumWith(answered)) return true
  const { isBehind = false, oldBlockMs = sinceMs, firstReplyMs = nowMs } = situation
  const hasCaughtUp = !isBehind && nowMs - Math.max(firstReplyMs, oldBlockMs) > quietMs
  if (hasCaughtUp && (answered.length > 0 || hasRelay)) return true
  const others = [...reached].filter((each) => each !== self)
  const areAllReached = (others.length > 0 || hasRelay) && others.every((each) => answered.includes(each))
  const level = [...claimed].filter(([, final]) => final < next).map(([validator]) => validator)
  return areAllReached && nowMs - sinceMs > (isQuorumWith([...answered, ...level]) ? connectMs : quietMs)
}

/** Returns the height from which this validator may sign again; undefined while the gap must stay open. */
export function decideRecovery(situation: RecoverySituation): RecoveryEnd | undefined {
  const { rules, self, reports, reached, next, nowMs, isDecided, above } = situation
  const recovery = [...reports].filter(([, { isWitness, final }]) => isWitness && final < next)
  if (areQuorum(rules, namesOf(recovery))) return { from: next + above, isSure: true }
  const others = othersOf(rules, self)
  const quietEndMs = quietEndOf(situation)
  if (nowMs < quietEndMs || awaitsProof(situation)) return undefined
  const hasAnswered = (validator: ValidatorIndex) => {
    const answer = reports.get(validator)
    return answer?.isComplete === true && answer.askedMs >= quietEndMs
  }
  const isNeeded = needsAll(rules, self)
  const areWitnesses = others.every((each) => hasAnswered(each) && reports.get(each)?.isWitness)
  const isEnough =
    isDecided && !isUninformed(situation) && others.every((each) => !reached.has(each) || hasAnswered(each))
  return (isNeeded && areWitnesses) || isEnough ? { from: next, isSure: false } : undefined
}

function quietEndOf({ rules, self, sinceMs }: RecoverySituation): number {
  return sinceMs + (othersOf(rules, self).length === 0 ? quietAloneMs : quietMs)
}

/** Whether a peer's unproven claim still delays the end of the recovery (D9). */
export function awaitsProof(situation: RecoverySituation): boolean {
  return situation.hasOpenClaim === true && situation.nowMs < quietEndOf(situation) + proofMs
}

/** Whether only an operator can close the gap. That is so in three cases:
 *  - Too many validators have lost their records or are offline.
 *  - This validator is a quorum by itself.
 *  - The network tolerates faults (f > 0), but the others cannot form a quorum without this validator. */
export function needsDecision(situation: RecoverySituation): boolean {
  const { rules, self, reports, sinceMs, nowMs, isDecided } = situation
  if (isDecided || isUninformed(situation) || awaitsProof(situation)) return false
  const isLost = (validator: ValidatorIndex) =>
    nowMs - sinceMs > 2 * quietMs && reports.get(validator)?.isWitness !== true
  const others = othersOf(rules, self)
  const able = others.filter((other) => !isLost(other))
  return !areQuorum(rules, able) && !(needsAll(rules, self) && able.length === others.length)
}

/** Whether peers may still have blocks that this node lacks, which makes an operator's decision premature. If this
 *  validator is a quorum by itself, every block that arrives is one that it signed earlier, so it waits until its
 *  peers have had time to connect and blocks stop arriving. Any other validator must first reach another validator or a
 *  relay. */
function isUninformed(situation: RecoverySituation): boolean {
  const { rules, self, reached, hasRelay, grewMs, sinceMs, nowMs } = situation
  const isGrowing = nowMs - sinceMs < quietAloneMs || (grewMs !== undefined && nowMs - grewMs < growingMs)
  const isCutOff = hasRelay !== true && [...reached].every((each) => each === self)
  return rules.some((each) => (areQuorum([each], [self]) ? isGrowing : isCutOff))
}

/** Whether every block needs every validator (f = 0), and this validator is not the only one. With f > 0, a block may
 *  be finalized without some validators, and the validators that voted for the block may since have lost it. */
export function needsAll(rules: NextRules, self: ValidatorIndex): boolean {
  return rules.every(({ powers, thresholds }) => {
    const power = powers[self] ?? 0
    return thresholds.faultyMax === 0 && power > 0 && power < thresholds.powerTotal
  })
}

/** Whether these validators are a quorum of both sets. */
export function areQuorum(rules: NextRules, validators: readonly ValidatorIndex[]): boolean {
  return rules.every(({ powers, thresholds }) => isQuorum(thresholds, powerOf(powers, new Set(validators))))
}

/** The other validators that have power in either set. */
export function othersOf(rules: NextRules, self: ValidatorIndex): ValidatorIndex[] {
  const all = rules.flatMap(({ powers }) => [...powers.keys()].filter((each) => (powers[each] ?? 0) > 0))
  return [...new Set(all)].filter((each) => each !== self)
}

function namesOf(reports: readonly (readonly [ValidatorIndex, PeerReport])[]): ValidatorIndex[] {
  return reports.map(([validator]) => validator)
}
