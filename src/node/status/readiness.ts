// Collects the facts from which standing.ts decides whether the node is keeping up with the chain.
import type { WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import { type AnySigning, behindMax, type Replica } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'
import type { DiskStall } from './disk-stall.ts'
import type { LagWatch } from './lag-watch.ts'
import type { LostBlocks } from './lost-blocks.ts'
import type { Presence } from './presence.ts'
import { type Facts, type NotReady, notReady, tipOf } from './standing.ts'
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
  readonly signing?: Pick<AnySigning, 'gap'> | undefined
}

export function factsOf(sources: ReadinessSources): Facts {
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
    // A greeting and a heartbeat both claim a height. A validator without either has voted for one of this node's blocks.
    claims: new Map(heardValidators(sources).map((each) => [each, claimedHeights.get(each) ?? 0])),
    validator,
    isRecovering: signing?.gap !== undefined,
    isCutOff: replica.synchrony?.away?.isCutOff === true,
    fault: faultOf(sources),
  }
  const isFollowing = facts.fault === undefined && facts.claims.size > 0
  return { ...facts, stuckMs: lag.stuckMs(height, isFollowing ? tipOf(facts) : undefined) }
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
function anchorProblem({ anchor, head }: Pick<Replica, 'anchor' | 'head'>): string | undefined {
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
