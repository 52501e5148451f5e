// The rules of access of a simulated process: the real ones of a closed node, or those of a former validator that wants
// to get back in.
import type { Ask, PeerStatus } from '../../../src/core/codec/index.ts'
import { PeerAccess } from '../../../src/node/network/peers/access.ts'
import type { PeerAddress } from '../../../src/state/home/peer-address.ts'
import { Confirmation } from '../../../src/node/network/peers/confirmation.ts'
import { Search } from '../../../src/node/network/peers/search.ts'
import { SetQueries } from '../../../src/node/network/peers/set-queries.ts'
import type { PeerPolicy } from '../../../src/node/network/ports.ts'
import { withholdingAnswers, withholdingRequester } from '../../../src/node/network/requests/withholding.ts'
import type { ValidatorSets } from '../../../src/node/replica/index.ts'
import type { SimulatedNode } from '../../../src/simulation/node.ts'
import type { Guard } from '../../../src/simulation/world/guard.ts'
import type { PeerId } from '../../../src/core/types/index.ts'

export interface Surroundings {
  readonly now: () => number
  readonly policy: () => PeerPolicy
  readonly reaches: (peer: PeerId) => boolean
  readonly connected: () => readonly SimulatedNode[]
  readonly bootstrap: () => readonly PeerAddress[]
  readonly peerAt: (address: string) => PeerId | undefined
}

export interface TickingGuard extends Guard {
  tick(): void
}

export function closedGuard(node: SimulatedNode, sets: ValidatorSets, around: Surroundings): TickingGuard {
  const { now } = around
  const wallClock = () => node.nowMs()
  const handler = {
    heightWindow: () => node.replica?.heightWindow() ?? { final: 0 },
    lastBlockTime: () => (node.replica?.head.state.height ? node.replica.head.state.time : undefined),
    status: () => node.replica?.answers.status() ?? ({ holding: { height: 0 } } as PeerStatus),
  }
  const confirmation = new Confirmation({ self: node.peerId, sets, handler, wallClock })
  const access = new PeerAccess({ isPermissioned: true, ...around.policy() }, sets, wallClock, confirmation)
  const search = new Search({ access, addresses: around.bootstrap, now })
  let queries: SetQueries | undefined
  let connected = new Set<PeerId>()
  return {
    access,
    allows: (peer) => around.reaches(peer) && access.allows(peer),
    isListed: (peer) => access.listed.has(peer),
    onHeartbeat: (...report) => confirmation.noteHeight(...report),
    requesterOf: (ask) => {
      queries = new SetQueries({ ask, confirmation, sets, handler, now })
      return withholdingRequester(ask, access, queries)
    },
    answersOf: (answers) => ({
      ...withholdingAnswers(answers, access),
      status: (status, from) => {
        access.noteHeight(from, status.finalHeight)
        node.replica?.onPeerStatus(from, status)
        confirmation.noteHeight(from, status.finalHeight)
        queries?.onStatus(from)
        return handler.status()
      },
    }),
    tick: () => {
      const { allowlist, denylist } = around.policy()
      access.update(allowlist, denylist)
      const before = connected
      connected = new Set(around.connected().map(({ peerId }) => peerId))
      for (const peer of before) if (!connected.has(peer)) access.forget(peer)
      const address = search.takeDue(connected)
      const found = address === undefined ? undefined : around.peerAt(address)
      if (address !== undefined && found !== undefined) search.noteAnswer(address, found)
    },
  }
}

/** It vouches for every outdated set, asks every peer for its last block, and keeps writing. */
export function intruderGuard(node: SimulatedNode, around: Surroundings): TickingGuard {
  let request: Ask | undefined
  const probe = async ({ peerId, replica }: SimulatedNode) => {
    if (request === undefined || replica === undefined || node.replica === undefined) return
    await request(peerId, 'status', { ...node.replica.answers.status(), finalHeight: 0 })
    await Array.fromAsync(
      await request(peerId, 'blocks', { from: Math.max(1, replica.head.state.height - 3), count: 4 }),
    )
  }
  return {
    access: { withholdsFrom: () => false, isUnconfirmed: () => false, isOutsider: () => false },
    allows: () => true,
    isListed: () => true,
    onHeartbeat: () => {},
    requesterOf: (ask) => {
      request = ask
      return ((peer, name, ...rest) =>
        name === 'sets' ? new Promise(() => {}) : ask(peer, name, ...rest)) as Ask
    },
    answersOf: (answers) => ({ ...answers, sets: async () => ({ firstBlock: 1, links: [] }) }),
    tick: () => {
      const peers = around.connected()
      if (peers.length === 0) return
      // Its failures are the expected result.
      void Promise.allSettled([
        ...peers.map(probe),
        node.submit([{ timestamp: node.nowMs(), data: Buffer.from('intrusion') }]),
      ])
    },
  }
}
