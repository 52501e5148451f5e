// Summarizes network health in a few sentences, from this node's perspective. `diseq status`, `/v1/status`, the
// explorer and the log all show this text.
import type { HealthView, Readiness, WarningView } from '../../api/index.ts'
import { durationOf } from '../../../core/codec/index.ts'
import { type CoreState, leaderOf } from '../../../core/consensus/index.ts'
import type { Height, ValidatorIndex } from '../../../core/types/index.ts'
import type { Contact } from './presence.ts'

export interface HealthFacts {
  readonly readiness: Readiness
  readonly finalHeight: Height
  readonly warnings: readonly Pick<WarningView, 'code'>[]
  /** Validators with voting power, including this node's. */
  readonly validators: readonly {
    readonly name: string
    readonly power: number
    /** How long the validator has been offline; undefined if online. */
    readonly offlineMs?: number | undefined
    /** Its height, if it is behind and gets no blocks. It then counts as offline. */
    readonly stuckAt?: Height | undefined
    /** Whether it is online but not signing. */
    readonly isSilent?: boolean
    readonly isSlow?: boolean
    /** Whether it reports another final block than this node has at that height. */
    readonly isForked?: boolean
    /** Whether this node denies it, although others may relay its votes. */
    readonly isDenied?: boolean
    /** Whether its node is running, but closes this node's connections. */
    readonly refusesThisNode?: boolean
    /** How this node is linked to the validator; irrelevant if it is offline. Defaults to `connected`. */
    readonly contact?: Contact['kind']
  }[]
  readonly quorum: number
  /** Whether the validators may all have been replaced without this node's knowledge, as after a restore. */
  readonly mayBeOutdated?: boolean
  /** Time to finality of recent blocks: milliseconds from the first commitment until the block is on disk. */
  readonly timesToFinal: readonly number[]
  readonly lastBlockAgeMs: number
  /** How long messages have been pending without a new block; 0 if none are pending. */
  readonly waitingMs: number
  /** What consensus is waiting for. */
  readonly awaited: string
}

/** The chain counts as stalled if pending messages get no block for this long. Blocks take less, even under load and after
 *  a failed view. */
const stalledAfterMs = 10_000

export function healthOf(facts: HealthFacts): HealthView {
  const { state, sentence } = availabilityOf(facts)
  const forked = facts.validators.filter(({ isForked }) => isForked === true)
  if (forked.length > 0)
    return {
      state,
      sentence: `Fork: this node's final blocks differ from those of ${namesOf(forked)}. ${sentence}`,
    }
  const slow = facts.validators.filter(({ isSlow }) => isSlow === true)
  const denied = facts.validators.filter(({ isDenied }) => isDenied === true)
  const notes = [
    ...(slow.length === 0 ? [] : [`${namesOf(slow)} ${slow.length === 1 ? 'is' : 'are'} slow.`]),
    ...(denied.length === 0 ? [] : [`This node denies ${namesOf(denied)}.`]),
  ]
  return { state, sentence: [sentence, ...notes].join(' ') }
}

function availabilityOf(facts: HealthFacts): HealthView {
  const { readiness, validators, quorum, waitingMs } = facts
  const offline = validators.filter(
    ({ offlineMs, stuckAt }) => offlineMs !== undefined || stuckAt !== undefined,
  )
  const silent = validators.filter((each) => !offline.includes(each) && each.isSilent === true)
  if (!readiness.isReady && readiness.code === 'forked')
    return { state: 'halted', sentence: `Halted: ${readiness.reason}.` }
  const present = powerOf(validators) - powerOf(offline)
  if (present < quorum) {
    const needs = `a quorum needs ${quorum} of ${powerOf(validators)} voting power`
    // A validator that refuses this node is not offline, and may well be finalizing blocks with the others.
    const refusing = offline.filter(({ refusesThisNode }) => refusesThisNode === true)
    if (present + powerOf(refusing) >= quorum) {
      const cause = `it is refused by ${namesOf(refusing)}, so it may have been denied or removed`
      return { state: 'behind', sentence: `This node cannot tell whether the chain is running: ${cause}.` }
    }
    if (facts.mayBeOutdated === true) {
      const cause = `it does not reach ${namesOf(offline)}, and ${needs}`
      return { state: 'behind', sentence: `This node cannot tell whether the chain is running: ${cause}.` }
    }
    return {
      state: 'halted',
      sentence: `Halted: ${describeAbsent(offline)}; ${needs}.`,
    }
  }
  if (!readiness.isReady) return { state: 'behind', sentence: `This node is not ready: ${readiness.reason}.` }
  const missing = [
    ...(offline.length === 0 ? [] : [`${describeAbsent(offline)}.`]),
    ...(silent.length === 0 ? [] : [describeNotSigning(silent)]),
  ]
  if (waitingMs > stalledAfterMs) {
    const since = `Stalled: messages are pending, but no block has been finalized for ${durationOf(waitingMs)}.`
    return { state: 'halted', sentence: [since, `Waiting for ${facts.awaited}.`, ...missing].join(' ') }
  }
  const pace = describeProgress(facts)
  // The synchronous model is safe only while the delay bound holds.
  if (facts.warnings.some(({ code }) => code === 'delays-above-bound')) {
    const late = "Delays exceed this network's bound; do not rely on new blocks until they recover."
    return { state: 'weak', sentence: `${pace} ${late}` }
  }
  const unseen = validators.filter(
    ({ offlineMs, isSilent, contact }) =>
      offlineMs === undefined && isSilent !== true && contact === 'unseen',
  )
  // A follower need not be connected to every validator, so it cannot tell how many are online.
  if (unseen.length > 0) {
    const sentence = [pace, ...missing, `This node has not heard from ${namesOf(unseen)}.`].join(' ')
    return { state: missing.length === 0 ? 'well' : 'weak', sentence }
  }
  if (missing.length === 0) {
    const spare = present === quorum && validators.length > 1 ? '; one failure halts the chain' : ''
    if (validators.some(({ isDenied }) => isDenied === true)) return { state: 'weak', sentence: pace }
    return { state: 'well', sentence: `${pace} All validators online${spare}.` }
  }
  const spare = present - powerOf(silent) - quorum
  // Omit the recent finality time, which would suggest that blocks are still coming.
  if (spare < 0)
    return {
      state: 'weak',
      sentence: [...missing, 'Too few validators are signing to reach a quorum.'].join(' '),
    }
  return { state: 'weak', sentence: [pace, ...missing, describeTolerance(validators, spare)].join(' ') }
}

function describeProgress({ finalHeight, timesToFinal, lastBlockAgeMs, waitingMs }: HealthFacts): string {
  if (finalHeight === 0) return 'No blocks yet; the first message creates one.'
  if (waitingMs === 0 && lastBlockAgeMs > stalledAfterMs)
    return `Idle. Last block ${durationOf(lastBlockAgeMs)} ago.`
  const sorted = [...timesToFinal].sort((a, b) => a - b)
  const median = sorted[Math.floor(sorted.length / 2)]
  return median === undefined ? 'Finalizing blocks.' : `Finality ${durationOf(median)}.`
}

function describeAbsent(absent: HealthFacts['validators']): string {
  const offline = absent.filter(({ stuckAt }) => stuckAt === undefined)
  const stuck = absent.filter(({ stuckAt }) => stuckAt !== undefined)
  const where = stuck.length === 1 ? `is stuck at block ${stuck[0]?.stuckAt}` : 'are stuck at earlier blocks'
  return [
    ...(offline.length === 0 ? [] : [describeOffline(offline)]),
    ...(stuck.length === 0 ? [] : [`${namesOf(stuck)} ${where}`]),
  ].join(', and ')
}

function describeOffline(offline: HealthFacts['validators']): string {
  const [only] = offline
  if (offline.length === 1 && only?.offlineMs !== undefined)
    return `${namesOf(offline)} has been offline for ${durationOf(only.offlineMs)}`
  return `${namesOf(offline)} are offline`
}

function describeNotSigning(silent: HealthFacts['validators']): string {
  if (silent.some(({ contact = 'connected' }) => contact !== 'connected'))
    return `Signatures from ${namesOf(silent)} are missing.`
  const [are, their] = silent.length === 1 ? ['is', 'its'] : ['are', 'their']
  return `${namesOf(silent)} ${are} connected, but ${their} signatures are missing.`
}

/** Describes the remaining fault tolerance: in validators if all have equal voting power, otherwise in power. */
function describeTolerance(validators: HealthFacts['validators'], spare: number): string {
  const [first] = validators
  if (spare === 0) return 'One more failure halts the chain.'
  if (first === undefined || validators.some(({ power }) => power !== first.power))
    return `The chain tolerates losing ${spare} more voting power.`
  const count = Math.floor(spare / first.power)
  if (count === 0) return 'One more failure halts the chain.'
  return count === 1 ? 'The chain tolerates 1 more failure.' : `The chain tolerates ${count} more failures.`
}

function namesOf(validators: readonly { readonly name: string }[]): string {
  const names = validators.slice(0, 3).map(({ name }) => name)
  if (validators.length > 3) return `${names.join(', ')} and ${validators.length - 3} more`
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}

function powerOf(validators: readonly { readonly power: number }[]): number {
  return validators.reduce((sum, { power }) => sum + power, 0)
}

interface AwaitedFacts {
  readonly core: Pick<CoreState, 'view' | 'views' | 'commitments' | 'finalization'> & {
    readonly context: Pick<CoreState['context'], 'leaders'>
  }
  /** By index. */
  readonly validators: readonly { readonly name: string; readonly power: number }[]
  readonly quorum: number
  /** Batches that this node is fetching. */
  readonly wantedBatches: number
}

type Signers = Pick<ReadonlyMap<ValidatorIndex, unknown>, 'has'>

/** Says what consensus at the current height is waiting for, as a phrase that follows "waiting for". */
export function awaitedOf(facts: AwaitedFacts): string {
  const { core, wantedBatches } = facts
  const batches = `${wantedBatches} ${wantedBatches === 1 ? 'batch' : 'batches'} from peers`
  if (core.finalization !== undefined)
    return wantedBatches > 0 ? batches : 'the final block to be fetched and stored'
  const step = awaitedStepOf(facts)
  return wantedBatches > 0 ? `${step}, and for ${batches}` : step
}

function awaitedStepOf({ core, validators, quorum }: AwaitedFacts): string {
  const missing = (what: string, signers: Signers): string | undefined => {
    const absent = validators.filter(({ power }, index) => power > 0 && !signers.has(index))
    const power = validators.reduce((sum, { power }, index) => sum + (signers.has(index) ? power : 0), 0)
    return power < quorum ? `${what} from ${namesOf(absent)}` : undefined
  }
  const view = core.views.get(core.view)
  const votes = (signers: Signers): string =>
    `${missing('votes', signers) ?? 'a quorum of matching votes'} in view ${core.view}`
  // A proposal carries its own commitments.
  const commitments = view?.proposal === undefined ? missing('pool commitments', core.commitments) : undefined
  if (commitments !== undefined) return commitments
  if (view?.timedOut === true) return votes(view.nullifies)
  if (view?.notarization !== undefined) return votes(view.finalizes)
  if (view?.proposal !== undefined) return votes(view.notarizes)
  const { leaders } = core.context
  const leader = leaders.length === 0 ? undefined : validators[leaderOf(leaders, core.view)]
  return `a proposal${leader === undefined ? '' : ` from ${leader.name}`} in view ${core.view}`
}
