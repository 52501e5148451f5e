// What libp2p tells a real node of its peers, on which its readiness depends: a status when a connection opens, then
// heartbeats, and whether a connection has fallen silent.
import { heartbeatIntervalMs, type Network } from '../../../src/node/network/index.ts'
import type { ChainReplica } from '../../../src/node/replica/index.ts'
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import type { Chain } from './chain.ts'

type Peer = Pick<ReturnType<Network['peers']>[number], 'peer' | 'greeted' | 'isSilent'> & {
  readonly validator: number | undefined
}

/** A node takes up to this long to connect. */
const tickMs = 500
/** Three status intervals, as in node/network/transport/activity.ts. */
const silentMs = 15_000

/** Runs until the replica's process dies. @returns a stand-in for `Network.peers`. */
export function watchPeers(chain: Chain, node: SimulatedNode, replica: ChainReplica): () => Peer[] {
  const heardAtMs = new Map<SimulatedNode, number>()
  const isConnected = (other: SimulatedNode) =>
    chain.links.peersOf(node).some(({ peerId }) => peerId === other.peerId)
  const hear = (other: SimulatedNode, { answers, head }: ChainReplica) => {
    const lastMs = heardAtMs.get(other)
    if (lastMs === undefined) replica.onPeerStatus(other.peerId, answers.status())
    else if (performance.now() - lastMs < heartbeatIntervalMs(replica.sets.members.size)) return
    else if (other.isValidator) replica.onHeartbeat(other.peerId, head.state.height)
    heardAtMs.set(other, performance.now())
  }
  const timer = setInterval(() => {
    if (node.replica !== replica) return clearInterval(timer)
    for (const other of chain.nodes)
      if (other.replica === undefined || !isConnected(other)) heardAtMs.delete(other)
      else if (!chain.conditions.isCut(other.number, node.number)) hear(other, other.replica)
  }, tickMs)
  return () =>
    [...heardAtMs].map(([{ peerId: peer }, atMs]) => ({
      peer,
      validator: replica.sets.members.get(peer),
      greeted: true,
      isSilent: performance.now() - atMs > silentMs,
    }))
}
