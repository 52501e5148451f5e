// Decides whether this node is keeping up with the chain (protocol CL7). Routes, headers, refusals, the status and the
// alarms all read this one result.
import type { NotReadyCode, Readiness, WarningView } from '../../api/index.ts'
import { durationOf } from '../../../core/codec/index.ts'
import type { Network } from '../../network/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import { type AnySigning, behindMax, type ChainReplica } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../../core/types/index.ts'
import { Progress } from '../../../util/progress.ts'
import type { DiskStall } from './disk-stall.ts'
import type { LostBlocks } from './lost-blocks.ts'
import type { Presence } from './presence.ts'

type NotReady = Extract<Readiness, { isReady: false }>

interface SyncFacts extends Pick<ChainReplica['sets']['newest'], 'powers' | 'thresholds'> {
  readonly height: Height
  readonly bestKnownHeight: Height
  /** The length of an era; 0 on a chain without eras. */
  readonly eraBlocks: number
  /** The other validators that are online, each with the final height that it claims. */
  readonly claims: ReadonlyMap<ValidatorIndex, Height>
  /** This node's index; undefined on a follower. */
  readonly validator: ValidatorIndex | undefined
  /** Whether this node's signing record may lack votes, as after a restore. */
  readonly isRecovering: boolean
  /** Whether too few validators respond within the delay bound of the synchronous model. */
  readonly isCutOff: boolean
  /** For how long the block after `height` has been final without arriving. */
  readonly stuckMs: number
  /** What keeps the node from following the chain, whatever its peers say. */
  readonly fault: NotReady | undefined
}

export interface SyncStatus {
  readonly readiness: Readiness
  /** Whether every quorum includes a validator that is online, and at most a quarter of an era ahead of this node. A ready
   *  node need not be: a follower that is cut off together with one validator is ready, however far the chain has moved on. */
  readonly isNearTip: boolean
}

/** A node that has waited this long for a final block is not ready, even if it lacks only that one. */
const stuckMaxMs = 30_000

export function syncStatusOf(facts: SyncFacts): SyncStatus {
  const problem = facts.fault ?? lagProblemOf(facts) ?? connectionProblemOf(facts)
  const isBehind = problem?.code === 'catching-up' || facts.bestKnownHeight > facts.height
  const isAtTip = () => !isBehind && (isInEveryQuorum(facts) || isChainAtMost(facts.height, facts))
  return {
    readiness: problem === undefined ? { isReady: true } : { ...problem, isBehind, isAtTip: isAtTip() },
    isNearTip:
      facts.fault?.code !== 'catching-up' &&
      isChainAtMost(nearTipMaxOf(facts.height, facts.eraBlocks), facts),
  }
}

function notReady(code: NotReadyCode, reason: string): NotReady {
  return { isReady: false, code, reason }
}

type Heights = Omit<SyncFacts, 'stuckMs'>

/** The height that the node should have. A follower only tracks the chain, so one validator's claim is enough if those that it
 *  hears have too little voting power to raise `bestKnownHeight`. */
function expectedHeightOf(facts: Heights): Height {
  const isFollowingFew = facts.validator === undefined && !isQuorum(facts.thresholds, onlinePower(facts))
  return Math.max(
    facts.bestKnownHeight,
    ...(isFollowingFew && onlinePower(facts) > 0 ? facts.claims.values() : []),
  )
}

function onlinePower({ powers, claims, validator }: Heights): number {
  return powerOf(powers, new Set([...claims.keys(), ...(validator === undefined ? [] : [validator])]))
}

function lagProblemOf(facts: SyncFacts): NotReady | undefined {
  const { height, stuckMs } = facts
  if (stuckMs > stuckMaxMs)
    return notReady(
      'catching-up',
      `behind: block ${height + 1} is final, but has not arrived for ${durationOf(stuckMs)}`,
    )
  const behind = expectedHeightOf(facts) - height
  return behind > behindMax ? notReady('catching-up', `catching up: ${behind} blocks behind`) : undefined
}

function connectionProblemOf(facts: SyncFacts): NotReady | undefined {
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
export function nearTipMaxOf(height: Height, eraBlocks: number): Height {
  return height + Math.max(behindMax, eraBlocks / 4)
}

/** Whether no block can have become final without this node's vote, as in a chain of two or three validators. */
function isInEveryQuorum({ validator, isRecovering, powers, thresholds }: SyncFacts): boolean {
  if (validator === undefined || isRecovering) return false
  return !isQuorum(thresholds, thresholds.powerTotal - powerOf(powers, new Set([validator])))
}

/** Whether every quorum includes an online validator that has no final block above this height. */
function isChainAtMost(heightMax: Height, facts: SyncFacts): boolean {
  const { bestKnownHeight, claims, validator, isRecovering, powers, thresholds } = facts
  if (bestKnownHeight > heightMax) return false
  const witnesses = [...claims].flatMap(([each, claim]) => (claim <= heightMax ? each : []))
  const own = validator === undefined || isRecovering ? [] : [validator]
  const power = powerOf(powers, new Set([...witnesses, ...own]))
  // A validator that was restored from a snapshot does not know that its height is old. Its own height therefore counts
  // only if another validator confirms it, or if it is a quorum by itself.
  return witnesses.length === 0
    ? isQuorum(thresholds, power)
    : !isQuorum(thresholds, thresholds.powerTotal - power)
}

interface ReadinessSources {
  /** `sets`: the newest set is used, since a lagging node's current set may contain only former validators. */
  readonly replica: Pick<
    ChainReplica,
    'sets' | 'anchor' | 'bestKnownHeight' | 'head' | 'synchrony' | 'claimedHeights'
  >
  readonly network: Pick<Network, 'peers'>
  readonly presence: Pick<Presence, 'relayed'>
  readonly lost?: Pick<LostBlocks, 'reason'>
  readonly stall?: Pick<DiskStall, 'reason'>
  /** Its `readiness` is defined if the peers have pruned this node's next block. */
  readonly stranding?: { readonly readiness: NotReady | undefined }
  readonly lag: Pick<LagWatch, 'stuckMs'>
  readonly validator: ValidatorIndex | undefined
  readonly signing?: Pick<AnySigning, 'gap'> | undefined
}

/** Collects the facts for `syncStatusOf` from a running node. */
export function factsOf(sources: ReadinessSources): SyncFacts {
  const { replica, lag, validator, signing } = sources
  const { powers, thresholds, set } = replica.sets.newest
  const { claimedHeights, bestKnownHeight } = replica
  const { height } = replica.head.state
  const facts = {
    height,
    bestKnownHeight,
    powers,
    thresholds,
    eraBlocks: set.eraBlocks,
    // Validators report their heights in greetings and heartbeats. One that has sent neither is known only by its vote for
    // a block that this node has, so it is not counted as ahead.
    claims: new Map(heardValidators(sources).map((each) => [each, claimedHeights.get(each) ?? 0])),
    validator,
    isRecovering: signing?.gap !== undefined,
    isCutOff: replica.synchrony?.away?.isCutOff === true,
    fault: faultOf(sources),
  }
  const isFollowing = facts.fault === undefined && facts.claims.size > 0
  return { ...facts, stuckMs: lag.stuckMs(height, isFollowing ? expectedHeightOf(facts) : undefined) }
}

function faultOf({ replica, stall, stranding, lost }: ReadinessSources): NotReady | undefined {
  const fork = replica.synchrony?.fork
  if (fork !== undefined) return notReady('forked', forkedAt(fork.height))
  const outdated = releaseProblem(replica.sets)
  if (outdated !== undefined && replica.sets.isOutdated) return notReady('outdated', outdated.reason)
  const stalled = stall?.reason
  if (stalled !== undefined) return notReady('disk-stalled', stalled)
  const lacking = lost?.reason() ?? anchorProblem(replica)
  return stranding?.readiness ?? (lacking === undefined ? undefined : notReady('catching-up', lacking))
}

/** Defined while the node follows the hash links from its anchor, the block that it trusts (protocol R2). */
function anchorProblem({ anchor, head }: Pick<ChainReplica, 'anchor' | 'head'>): string | undefined {
  if (anchor.isTied && anchor.reachedHeight <= head.state.height + 1) return undefined
  return `catching up: needs a peer that has the chain of its trusted block ${anchor.height}, to verify the headers from block ${anchor.reachedHeight} down`
}

/** Online validators whose heights this node learns, directly or through its peers. */
function heardValidators({
  network,
  presence,
}: Pick<ReadinessSources, 'network' | 'presence'>): ValidatorIndex[] {
  const peers = network.peers().filter(({ greeted, isSilent }) => greeted && !isSilent)
  if (peers.length === 0) return []
  return [...peers.flatMap(({ validator }) => validator ?? []), ...presence.relayed()]
}

/** The message for a node that has detected a fork (protocol X1). */
export function forkedAt(height: Height): string {
  return `fork detected: two blocks are final at height ${height}; stop this node, run "diseq fork" on its home, and coordinate with the other operators`
}

/** Warns if this release does not support the chain's current or scheduled protocol (protocol U4). */
export function releaseProblem({
  newerRules,
}: Pick<ChainReplica['sets'], 'newerRules'>): WarningView | undefined {
  if (newerRules === undefined) return undefined
  const { from, protocol, known } = newerRules
  const reason = `the chain uses protocol ${protocol} from height ${from}, but this release supports only up to protocol ${known}; install the latest release and restart this node`
  return { code: 'outdated', reason }
}

/** Number of blocks by which this node lags `bestKnownHeight`; 0 if it is keeping up. */
export function blocksBehind(replica: Pick<ChainReplica, 'bestKnownHeight' | 'head'>): number {
  const behind = replica.bestKnownHeight - replica.head.state.height
  return behind > behindMax ? behind : 0
}

/** Measures how long this node has lacked the next block while validators have it. A brief one-block lag is normal; a
 *  lasting one suggests that the path to the peers drops large packets or is too slow for the chain. */
export class LagWatch {
  readonly #elapsedMs: () => number
  #missing: { readonly after: Height; readonly sinceMs: number } | undefined

  /** @param elapsedMs monotonic time. */
  constructor(elapsedMs: () => number) {
    this.#elapsedMs = elapsedMs
  }

  /** Call about once per second, as the operator log does. Returns 0 if no block is missing.
   *  @param tip undefined while no validator is reachable. The timer keeps running, because a broken path also drops
   *  connections. */
  stuckMs(final: Height, tip: Height | undefined): number {
    const nowMs = this.#elapsedMs()
    if (this.#missing?.after !== final || (tip !== undefined && tip <= final)) this.#missing = undefined
    if (tip !== undefined && tip > final) this.#missing ??= { after: final, sinceMs: nowMs }
    return nowMs - (this.#missing?.sinceMs ?? nowMs)
  }
}

interface ProgressSources {
  readonly replica: Pick<ChainReplica, 'anchor' | 'bestKnownHeight' | 'head'>
  readonly lost: Pick<LostBlocks, 'height'>
}

/** Adds the progress and the time left to the readiness of a node that is catching up or rebuilding its database. */
export class SyncProgress {
  readonly #sources: ProgressSources
  readonly #elapsedMs: () => number
  /** Defined while the node is catching up. */
  #sync: { readonly from: Height; readonly headers: Progress; readonly blocks: Progress } | undefined

  constructor(sources: ProgressSources, elapsedMs: () => number) {
    this.#sources = sources
    this.#elapsedMs = elapsedMs
  }

  /** Call about once per second, as the operator log does. */
  describe(readiness: Readiness): Readiness {
    if (readiness.isReady || readiness.code !== 'catching-up') {
      this.#sync = undefined
      return readiness
    }
    const { leftMs, text } = this.#measure()
    return leftMs === undefined ? readiness : { ...readiness, reason: `${readiness.reason} (${text})` }
  }

  #measure(): Progress {
    const { anchor, head, bestKnownHeight } = this.#sources.replica
    const { height } = head.state
    this.#sync ??= {
      from: height,
      headers: new Progress(this.#elapsedMs),
      blocks: new Progress(this.#elapsedMs),
    }
    const { from, headers, blocks } = this.#sync
    // Before its first block, a node follows the headers down from its checkpoint.
    if (height === from && anchor.reachedHeight > height + 1) {
      headers.update(anchor.height - anchor.reachedHeight, anchor.height - height)
      return headers
    }
    blocks.update(height, Math.max(bestKnownHeight, anchor.height, this.#sources.lost.height))
    return blocks
  }
}

export function isBehind({ readiness }: SyncStatus): boolean {
  return !readiness.isReady && readiness.isBehind === true
}
