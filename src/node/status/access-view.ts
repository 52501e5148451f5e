// Who can read or write through this node, and why. The rights come from the functions that enforce them.
import { type Accounts, grants, homeAccount, type Terms } from '../../accounts/index.ts'
import type { AccessView, RightsView } from '../../api/index.ts'
import { type Network, outgoingGraceMs } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId, TimeMs } from '../../types/index.ts'
import type { AccessRecord } from '../accounts/access-record.ts'

export type { AccessView, RightsView, SightingView } from '../../api/index.ts'

interface Sources {
  readonly network: Pick<Network, 'peerId' | 'access' | 'guards' | 'connections' | 'refused'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'members' | 'validatorPeers'>
  readonly accounts: Accounts
  readonly accessRecord: AccessRecord
}
type PeerView = AccessView['peers'][number]

const everything = ['*']
const nothing: RightsView = { reads: [], writes: [] }

export function accessView(sources: Sources, nowMs: TimeMs): AccessView {
  const { network, sets, accounts, accessRecord } = sources
  const peers = new Set([
    ...sets.newest.set.validators.map(({ peerId }) => peerId),
    ...sets.members.keys(),
    ...(Object.values(network.access.lists).flat() as PeerId[]),
    ...accounts.peers.keys(),
  ])
  peers.delete(network.peerId)
  const connections = network.connections().filter(({ peer }) => peers.has(peer))
  for (const { peer, host } of connections) accessRecord.lastSeen.note(`peer ${peer}`, host, nowMs)
  const connected = new Set(connections.map(({ peer }) => peer))
  return {
    peers: [...peers].map((peer) => ({
      peerId: peer,
      ...standingOf(peer, sources, nowMs),
      ...rightsOfPeer(peer, sources),
      isConnected: connected.has(peer),
      seen: accessRecord.lastSeen.of(`peer ${peer}`),
    })),
    accounts: accountsWithTokens(sources),
    anonymousPeers: network.guards.isPermissioned
      ? nothing
      : rightsOf({ ...accounts.anonymousPeers.terms, read: 'all' }),
    anonymousClients: rightsOf(accounts.anonymousClients.terms),
    refusedPeers: network.refused().map(({ peer, ...sighting }) => ({ peerId: peer, ...sighting })),
    refusedTokens: accessRecord.tokens.refusals,
  }
}

function standingOf(
  peer: PeerId,
  { network: { access }, sets, accounts }: Sources,
  nowMs: TimeMs,
): Pick<PeerView, 'name' | 'reasons' | 'until'> {
  const { validators } = sets.newest.set
  const { lists } = access
  const reasons: PeerView['reasons'][number][] = (Object.keys(lists) as (keyof typeof lists)[]).filter(
    (list) => lists[list].includes(peer),
  )
  const member = sets.members.get(peer)
  const validator =
    member === undefined ? validators.find(({ peerId }) => peerId === peer) : validators[member]
  if (member !== undefined) reasons.push(validator?.peerId === peer ? 'validator' : 'standby')
  else if (validator !== undefined) reasons.push('former-validator')
  const isDenied = access.isDenied(peer)
  if (member !== undefined && !isDenied && access.isUnconfirmed(peer)) reasons.push('unconfirmed')
  if (accounts.peers.has(peer)) reasons.push('account')
  const graceEnd = (sets.validatorPeers.lastBlockTimes.get(peer) ?? 0) + outgoingGraceMs
  const isLeaving = reasons.join() === 'former-validator' && nowMs < graceEnd
  return {
    name: validator?.name || accounts.peers.get(peer)?.name || null,
    reasons,
    until: isLeaving ? graceEnd : null,
  }
}

function rightsOfPeer(peer: PeerId, { network: { access }, sets, accounts }: Sources): RightsView {
  const account = accounts.peers.get(peer)
  const isUnconfirmed = access.isUnconfirmed(peer)
  if (!access.allows(peer) || (isUnconfirmed && account === undefined)) return nothing
  const isExempt = access.isTrusted(peer) || sets.newest.set.validators.some(({ peerId }) => peerId === peer)
  const terms = isExempt && !isUnconfirmed ? {} : (account ?? accounts.anonymousPeers).terms
  return rightsOf({ ...terms, read: 'all' })
}

function accountsWithTokens({ accounts, accessRecord }: Sources): AccessView['accounts'] {
  const ofAnybody = rightsOf(accounts.anonymousClients.terms).reads
  return Object.entries(accounts.file?.accounts ?? {}).flatMap(([name, { tokens = [], ...terms }]) => {
    if (name === homeAccount || tokens.length === 0) return []
    const { reads, writes } = rightsOf(terms)
    return {
      name,
      reads: [...new Set([...reads, ...ofAnybody])],
      writes,
      monitors: grants(terms, 'monitoring'),
      tokenCount: tokens.length,
      seen: accessRecord.lastSeen.of(`account ${name}`),
    }
  })
}

function rightsOf(terms: Terms): RightsView {
  const { read = 'none', namespaces = everything } = terms
  return {
    reads: { none: [], own: namespaces, all: everything }[read],
    writes: grants(terms, 'write') ? namespaces : [],
  }
}
