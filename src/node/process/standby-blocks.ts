// Keeps an idle, closed chain's last block recent while its quorum depends on a standby (protocol C7). A standby sends
// no heartbeats, so only a block can then confirm the validators to a follower, which holds its messages until one does.
import { type Network, outgoingGraceMs } from '../network/index.ts'
import { isQuorum, powerOf } from '../../core/quorum/index.ts'
import type { ChainReplica } from '../replica/index.ts'
import type { Clock } from '../replica/ports.ts'
import type { Presence } from './health/presence.ts'

interface Chain {
  readonly network: Pick<Network, 'peerId' | 'peers' | 'confirmsValidators'>
  readonly replica: Pick<ChainReplica, 'head' | 'sets' | 'validator' | 'requestBlock'>
  readonly presence: Pick<Presence, 'relayed'>
}

const pollMs = 5_000

/** Returns a function that stops it. */
export function keepLastBlockRecent(chain: Chain, clock: Pick<Clock, 'nowMs' | 'schedule'>): () => void {
  const { network, replica } = chain
  if (!network.confirmsValidators) return () => undefined
  const poll = () => {
    const { height, time } = replica.head.state
    const isDue = height === 0 || clock.nowMs() - time >= outgoingGraceMs / 2
    if (isDue && dependsOnStandby(chain)) replica.requestBlock()
    cancel = clock.schedule(pollMs, poll)
  }
  let cancel = clock.schedule(pollMs, poll)
  return () => cancel()
}

/** Whether the online validators are a quorum, but not without their standbys. */
function dependsOnStandby({ network, replica, presence }: Chain): boolean {
  const { sets, validator } = replica
  if (validator === undefined) return false
  const { powers, thresholds } = sets.next
  const online = [{ peer: network.peerId, validator }, ...network.peers().filter(({ isSilent }) => !isSilent)]
  const areQuorum = (nodes: typeof online) => {
    const connected = nodes.flatMap((node) => node.validator ?? [])
    return isQuorum(thresholds, powerOf(powers, [...connected, ...presence.relayed()]))
  }
  return areQuorum(online) && !areQuorum(online.filter(({ peer }) => sets.validatorPeers.next.has(peer)))
}
