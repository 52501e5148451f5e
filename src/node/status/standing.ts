// Answers "is this node behind?" (protocol CL7). Routes, headers, refusals, the status and the alarms all read this one result.
import type { NotReadyCode, Readiness } from '../../api/index.ts'
import { durationOf } from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { behindMax, type Replica } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'

export type NotReady = Extract<Readiness, { isReady: false }>

export interface Facts extends Pick<Replica['sets']['newest'], 'powers' | 'thresholds'> {
  readonly height: Height
  readonly bestKnownHeight: Height
  /** 0 on a chain without eras. */
  readonly eraBlocks: number
  /** The other validators that are online, each with the final height that it claims. */
  readonly claims: ReadonlyMap<ValidatorIndex, Height>
  /** Undefined on a follower. */
  readonly validator: ValidatorIndex | undefined
  /** Whether its signing record may lack votes, as after a restore. */
  readonly isRecovering: boolean
  /** Whether too few validators respond within the delay bound of the synchronous model. */
  readonly isCutOff: boolean
  /** For how long the block after `height` has been final without arriving. */
  readonly stuckMs: number
  /** What keeps the node from following the chain, whatever its peers say. */
  readonly fault: NotReady | undefined
}

export interface Standing {
  readonly readiness: Readiness
  /** Whether every quorum includes a validator that is online, and at most a quarter of an era ahead of this node. A ready
   *  node need not be: a follower that is cut off together with one validator is ready, however far the chain has moved on. */
  readonly isNearTip: boolean
}

const stuckMaxMs = 30_000

export function standingOf(facts: Facts): Standing {
  const problem = facts.fault ?? lagOf(facts) ?? isolationOf(facts)
  const isBehind = problem?.code === 'catching-up' || facts.bestKnownHeight > facts.height
  return {
    readiness: problem === undefined ? { isReady: true } : { ...problem, isBehind },
    isNearTip: facts.fault?.code !== 'catching-up' && isNearTip(facts),
  }
}

export function notReady(code: NotReadyCode, reason: string): NotReady {
  return { isReady: false, code, reason }
}

type Heights = Omit<Facts, 'stuckMs'>

/** The height that the node should have. A follower only tracks the chain, so one validator's claim is enough if those that it
 *  hears have too little voting power to raise `bestKnownHeight`. */
export function tipOf(facts: Heights): Height {
  const isFollowingFew = facts.validator === undefined && !isQuorum(facts.thresholds, onlinePower(facts))
  return Math.max(
    facts.bestKnownHeight,
    ...(isFollowingFew && onlinePower(facts) > 0 ? facts.claims.values() : []),
  )
}

function onlinePower({ powers, claims, validator }: Heights): number {
  return powerOf(powers, new Set([...claims.keys(), ...(validator === undefined ? [] : [validator])]))
}

function lagOf(facts: Facts): NotReady | undefined {
  const { height, stuckMs } = facts
  if (stuckMs > stuckMaxMs)
    return notReady(
      'catching-up',
      `behind: block ${height + 1} is final, but has not arrived for ${durationOf(stuckMs)}`,
    )
  const behind = tipOf(facts) - height
  return behind > behindMax ? notReady('catching-up', `catching up: ${behind} blocks behind`) : undefined
}

function isolationOf(facts: Facts): NotReady | undefined {
  const { thresholds, validator, claims, isCutOff } = facts
  const power = onlinePower(facts)
  const hasQuorum = isQuorum(thresholds, power)
  if (hasQuorum && validator !== undefined && isCutOff)
    return notReady(
      'no-quorum',
      'too few validators respond within the delay bound, so voting is paused; check their links, or create a chain with a larger --delta-ms',
    )
  if (hasQuorum || (validator === undefined && power > 0)) return undefined
  const [others, included] = validator === undefined ? ['', ''] : ['other ', ' (including itself)']
  if (claims.size === 0)
    return notReady(
      'no-validators',
      `not connected to any ${others}validator, directly or through peers, so it cannot detect new blocks`,
    )
  const reached = `connected to ${power} of ${thresholds.powerTotal} voting power${included}`
  return notReady('no-quorum', `${reached}; a quorum needs ${thresholds.quorum}`)
}

/** The highest height of the chain at which a node is still near the tip. */
export function nearMaxOf(height: Height, eraBlocks: number): Height {
  return height + Math.max(behindMax, eraBlocks / 4)
}

function isNearTip(facts: Facts): boolean {
  const { height, bestKnownHeight, eraBlocks, claims, validator, isRecovering, powers, thresholds } = facts
  const nearMax = nearMaxOf(height, eraBlocks)
  if (bestKnownHeight > nearMax) return false
  const witnesses = [...claims].flatMap(([each, claim]) => (claim <= nearMax ? each : []))
  const own = validator === undefined || isRecovering ? [] : [validator]
  const power = powerOf(powers, new Set([...witnesses, ...own]))
  // A snapshot may have been restored without a recovery, so a validator needs another witness unless it decides alone.
  return witnesses.length === 0
    ? isQuorum(thresholds, power)
    : !isQuorum(thresholds, thresholds.powerTotal - power)
}
