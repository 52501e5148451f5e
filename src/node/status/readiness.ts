// Readiness check: decides whether the node is keeping up with the chain, and if not, returns a human-readable reason
// and a machine-readable code.
import type { NotReadyCode, Readiness, WarningView } from '../../api/index.ts'
import { durationOf } from '../../codec/index.ts'
import type { Network } from '../../network/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { behindMax, type Replica } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'
import type { DiskStall } from './disk-stall.ts'
import type { LagWatch } from './lag-watch.ts'
import type { LostBlocks } from './lost-blocks.ts'
import type { Presence } from './presence.ts'
import type { Stranding } from './stranding.ts'

interface ReadinessSources {
  /** `sets`: the newest set is used, since a lagging node's current set may contain only former validators. */
  readonly replica: Pick<
    Replica,
    'sets' | 'anchor' | 'bestKnownHeight' | 'head' | 'synchrony' | 'claimedHeights'
  >
  readonly network: Pick<Network, 'peers'>
  readonly presence: Pick<Presence, 'relayed'>
  readonly lost?: Pick<LostBlocks, 'reason'>
  readonly stall?: Pick<DiskStall, 'reason'>
  readonly stranding?: Pick<Stranding, 'readiness'>
  readonly lag: Pick<LagWatch, 'stuckMs'>
  readonly validator: ValidatorIndex | undefined
}

const stuckMaxMs = 30_000

export function readinessOf(sources: ReadinessSources): Readiness {
  const { replica, lag, validator } = sources
  const fork = replica.synchrony?.fork
  if (fork !== undefined) return notReady('forked', forkedAt(fork.height))
  const outdated = releaseProblem(replica.sets)
  if (outdated !== undefined && replica.sets.isOutdated) return notReady('outdated', outdated.reason)
  const stalled = sources.stall?.reason
  if (stalled !== undefined) return notReady('disk-stalled', stalled)
  const stranded = sources.stranding?.readiness
  if (stranded !== undefined) return stranded
  const lacking = sources.lost?.reason() ?? anchorProblem(replica)
  if (lacking !== undefined) return notReady('catching-up', lacking)
  const heard = heardValidators(sources)
  const { powers, thresholds } = replica.sets.newest
  const power = powerOf(powers, new Set(validator === undefined ? heard : [...heard, validator]))
  const hasQuorum = isQuorum(thresholds, power)
  // A follower only tracks the chain, so hearing from one validator is enough. The validators that it hears may have
  // too little voting power to raise `bestKnownHeight`, so it then uses the highest height that any of them claims.
  const isFollowingFew = validator === undefined && !hasQuorum && power > 0
  const claims = isFollowingFew ? replica.claimedHeights : undefined
  const tip = Math.max(replica.bestKnownHeight, ...heard.map((each) => claims?.get(each) ?? 0))
  const { height } = replica.head.state
  const stuckMs = lag.stuckMs(height, heard.length > 0 ? tip : undefined)
  const behind = blocksBehind({ head: replica.head, bestKnownHeight: tip })
  if (stuckMs > stuckMaxMs)
    return notReady(
      'catching-up',
      `behind: block ${height + 1} is final, but has not arrived for ${durationOf(stuckMs)}`,
    )
  if (behind > 0) return notReady('catching-up', `catching up: ${behind} blocks behind`)
  if (hasQuorum && validator !== undefined && replica.synchrony?.away?.isCutOff === true)
    return notReady(
      'no-quorum',
      'too few validators respond within the delay bound, so voting is paused; check their links, or create a chain with a larger --delta-ms',
    )
  if (hasQuorum || isFollowingFew) return { isReady: true }
  const [others, included] = validator === undefined ? ['', ''] : ['other ', ' (including itself)']
  if (heard.length === 0)
    return notReady(
      'no-validators',
      `not connected to any ${others}validator, directly or through peers, so it cannot detect new blocks`,
    )
  const reached = `connected to ${power} of ${thresholds.powerTotal} voting power${included}`
  return notReady('no-quorum', `${reached}; a quorum needs ${thresholds.quorum}`)
}

/** Defined while the node follows the hash links from its anchor, the block that it trusts (protocol R2). */
function anchorProblem({ anchor, head }: Pick<Replica, 'anchor' | 'head'>): string | undefined {
  if (anchor.isTied && anchor.reachedHeight <= head.state.height + 1) return undefined
  return `catching up: needs a peer that has the chain of its trusted block ${anchor.height}, to verify the headers from block ${anchor.reachedHeight} down`
}

/** Online validators whose heights this node learns, directly or through its peers. */
export function heardValidators({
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
export function releaseProblem({ newerRules }: Pick<Replica['sets'], 'newerRules'>): WarningView | undefined {
  if (newerRules === undefined) return undefined
  const { from, protocol, known } = newerRules
  const reason = `the chain uses protocol ${protocol} from height ${from}, but this release supports only up to protocol ${known}; install the latest release and restart this node`
  return { code: 'outdated', reason }
}

/** Number of blocks by which this node lags `bestKnownHeight`; 0 if it is keeping up. */
export function blocksBehind(replica: Pick<Replica, 'bestKnownHeight' | 'head'>): number {
  const behind = replica.bestKnownHeight - replica.head.state.height
  return behind > behindMax ? behind : 0
}

function notReady(code: NotReadyCode, reason: string): Readiness {
  return { isReady: false, code, reason }
}
