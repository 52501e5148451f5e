// Adapters between the network and the replica. Each adapter
// implements the interface that one side needs from the other.
import type { Network, NetworkHandler, VerifiedFrame } from '../network/index.ts'
import type { ChainReplica, ValidatorSets } from '../replica/index.ts'
import type { Log, Transport } from '../replica/ports.ts'
import type { ChainStore, PeerFile } from '../../state/storage/index.ts'
import type { PeerId } from '../../core/types/index.ts'
import type { ClockWatch } from './clock-watch.ts'
import type { Presence } from './health/presence.ts'
import type { ValidatorDelays } from './health/validator-delays.ts'

/** Creates the handler for network events.
 *  @param options.replica returns undefined until the replica exists: the network is created before the replica and
 *  started after it. */
export function createNetworkHandler(options: {
  readonly sets: Pick<ValidatorSets, 'members'>
  readonly store: ChainStore
  readonly peerFile: PeerFile
  readonly log: Log
  readonly replica: () => ChainReplica | undefined
  readonly clocks: Pick<ClockWatch, 'onCommitment' | 'onHeartbeat'>
  readonly presence: Pick<Presence, 'noteHeartbeat'>
  readonly delays: Pick<ValidatorDelays, 'onLateFrame' | 'onHeartbeat'>
}): NetworkHandler {
  const { sets, store, peerFile, log, clocks, presence, delays } = options
  const replica = () => {
    const known = options.replica()
    if (known === undefined) throw new Error('the network called the replica before it was created')
    return known
  }
  const take = (frames: readonly VerifiedFrame[], from: PeerId) => {
    const peer = { peerId: from, validator: sets.members.get(from) ?? null }
    for (const frame of frames) replica().onFrame(frame, peer)
  }
  return {
    log,
    onFrame: (frame, from) => {
      if (frame.kind === 'pool-commitment') clocks.onCommitment(frame.commitment)
      // Followers see commitments only inside proposals.
      if (frame.kind === 'proposal')
        for (const commitment of frame.proposal.block?.commitments ?? []) clocks.onCommitment(commitment)
      take([frame], from)
      if (lacksBlockBefore(frame, replica().core)) replica().onAhead()
    },
    onLateFrame: (frame, sender) => delays.onLateFrame(frame, sender),
    onAhead: () => replica().onAhead(),
    heightWindow: () => options.replica()?.heightWindow() ?? { final: store.tip.height },
    lastBlockTime: () => {
      const { height, time } = replica().head.state
      return height === 0 ? undefined : time
    },
    status: () => replica().answers.status(),
    get answers() {
      return replica().answers
    },
    onPushed: take,
    onInheritedPermissioning: () => options.replica()?.dropRelayedBatches(),
    onPeerStatus: (peer, status) => replica().onPeerStatus(peer, status),
    onHeartbeat: (heartbeat) => {
      replica().onHeartbeat(heartbeat.peer, heartbeat.finalHeight)
      clocks.onHeartbeat(heartbeat)
      presence.noteHeartbeat(heartbeat.validator)
      delays.onHeartbeat(heartbeat)
    },
    ...peerStorage(peerFile),
  }
}

export function peerStorage(peerFile: PeerFile): Pick<NetworkHandler, 'loadPeers' | 'savePeers'> {
  return {
    loadPeers: async () => {
      const known = (await peerFile.load()) ?? []
      return known.map(({ peerId, addresses }) => ({ peer: peerId, addresses }))
    },
    savePeers: (peers) => peerFile.save(peers.map(({ peer, addresses }) => ({ peerId: peer, addresses }))),
  }
}

/** Whether this node is a follower that missed a block. Each block is announced to followers only once, so a
 *  finalization beyond the current height means that the current height's announcement was missed. */
function lacksBlockBefore(frame: VerifiedFrame, { context, finalization }: ChainReplica['core']): boolean {
  if (frame.kind !== 'certificate' || frame.certificate.kind !== 'finalization') return false
  return (
    frame.certificate.height > context.height &&
    finalization === undefined &&
    context.voters.self === undefined
  )
}

/** Adapts the network to the replica's transport port. */
export function createTransport(network: Network): Transport {
  return {
    publish: (frame, withinMs) => network.publish(frame, withinMs),
    peers: () => {
      const ready = new Set(network.chainPeers())
      return network
        .peers()
        .filter(({ peer }) => ready.has(peer))
        .map(({ peer, validator }) => ({ peerId: peer, validator: validator ?? null }))
    },
    ask: network.ask,
    roundTripMs: (peer) => network.roundTripMs(peer),
    reportPeer: (peer, reason) => network.reportPeer(peer, reason),
  }
}
