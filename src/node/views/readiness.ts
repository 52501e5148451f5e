// Decides whether a node keeps up with the chain. If not, it gives the reason in words for people and as a code for
// programs.
import type { NotReadyCode, Readiness, WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import { behindMax, type Replica } from '../../replica/index.ts'
import type { Height, ValidatorIndex } from '../../types/index.ts'

interface ReadinessSources {
  /** `sets`: the newest one counts, since a node that is behind may know only validators that have left. */
  readonly replica: Pick<Replica, 'sets' | 'bestKnownHeight' | 'head' | 'synchrony' | 'statusOf'>
  readonly network: Pick<Network, 'peers'>
  readonly validator: ValidatorIndex | undefined
}

export function readinessOf(sources: ReadinessSources): Readiness {
  const { replica, network, validator } = sources
  const fork = replica.synchrony?.fork
  if (fork !== undefined) return notReady('forked', forkedAt(fork.height))
  const outdated = releaseProblem(replica.sets)
  if (outdated !== undefined && replica.sets.isOutdated) return notReady('outdated', outdated.reason)
  const behind = blocksBehind(replica)
  if (behind > 0) return catchingUp(behind)
  // Counts only peers that have reported their heights: without these nobody knows whether this node is behind.
  const peers = network.peers().filter(({ greeted, validator: index }) => greeted && index !== undefined)
  const connected = peers.flatMap(({ validator: index }) => index ?? [])
  const { powers, thresholds } = replica.sets.newest
  const power = powerOf(powers, validator === undefined ? connected : [...connected, validator])
  const { powerTotal, quorum } = thresholds
  if (isQuorum(thresholds, power)) return { isReady: true }
  // A node without a vote has to know the chain, not to make it, so one validator is enough. But so few may be too few
  // to make a height credible, and then the node goes by the highest that any of them tells.
  if (validator === undefined && power > 0) {
    const told = Math.max(...peers.map(({ peer }) => replica.statusOf(peer)?.finalHeight ?? 0))
    const behindTold = blocksBehind({ head: replica.head, bestKnownHeight: told })
    return behindTold > 0 ? catchingUp(behindTold) : { isReady: true }
  }
  const [others, included] = validator === undefined ? ['', ''] : ['other ', ' (including itself)']
  if (connected.length === 0)
    return notReady(
      'no-validators',
      `not connected to any ${others}validator, so it cannot detect new blocks`,
    )
  const reached = `connected to ${power} of ${powerTotal} voting power${included}`
  return notReady('no-quorum', `${reached}; a quorum needs ${quorum}`)
}

/** The sentence for a node that met a fork (protocol X1). */
export function forkedAt(height: Height): string {
  return `fork detected: two blocks are final at height ${height}; stop this node, run "diseq fork" on its home, and coordinate with the other operators`
}

/** Warning of a node whose release does not know the rules that the chain has, or will have (protocol U4). */
export function releaseProblem({ newerRules }: Pick<Replica['sets'], 'newerRules'>): WarningView | undefined {
  if (newerRules === undefined) return undefined
  const { from, protocol, known } = newerRules
  const reason = `the chain uses protocol ${protocol} from height ${from}, but this release supports only up to protocol ${known}; install the latest release and restart this node`
  return { code: 'outdated', reason }
}

/** Blocks by which this node is behind the credible claims of validators; 0 if it keeps up. */
export function blocksBehind(replica: Pick<Replica, 'bestKnownHeight' | 'head'>): number {
  const behind = replica.bestKnownHeight - replica.head.state.height
  return behind > behindMax ? behind : 0
}

function catchingUp(behind: number): Readiness {
  return notReady('catching-up', `catching up: ${behind} blocks behind`)
}

function notReady(code: NotReadyCode, reason: string): Readiness {
  return { isReady: false, code, reason }
}
