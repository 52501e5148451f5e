// Who can read or write through this node, and why. The rights come from the functions that enforce them.
import {
  type Accounts,
  admitsEntry,
  grants,
  homeAccount,
  type Owner,
  splitEntry,
  type Terms,
} from '../../../state/accounts/index.ts'
import type { AccessView, OwnerView, RightsView } from '../../api/index.ts'
import { companyKeysIn } from '../../../state/membership/denials.ts'
import type { Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId, TimeMs } from '../../../core/types/index.ts'
import type { IncomingValidators } from '../accounts/incoming-validators.ts'
import type { LastSeen } from '../accounts/last-seen.ts'
import { shownHashLength, type TokenLog } from '../accounts/token-log.ts'
import { restoredEntries, unownedEntries } from '../health/refused-entries.ts'

export type {
  AccessView,
  EntryView,
  OpenRequestView,
  OwnerView,
  RightsView,
  SightingView,
} from '../../api/index.ts'

interface Sources extends Pick<AccessView, 'requests' | 'hasAllRequests'> {
  readonly network: Pick<Network, 'peerId' | 'access' | 'guards' | 'connections' | 'refused'>
  readonly sets: Pick<ValidatorSets, 'newest' | 'members' | 'validatorPeers' | 'succession'>
  readonly accounts: Accounts
  readonly accessRecord: { readonly lastSeen: LastSeen; readonly tokens: Pick<TokenLog, 'refusals'> }
  readonly incoming: Pick<IncomingValidators, 'open'>
}
type PeerView = AccessView['peers'][number]

const everything = ['*']
const nothing: RightsView = { reads: [], writes: [] }

export function accessView(sources: Sources, nowMs: TimeMs): AccessView {
  const { network, sets, accounts, accessRecord, incoming, requests, hasAllRequests } = sources
  const { number, validators } = sets.newest.set
  const peers = new Set([
    ...validators.map(({ peerId }) => peerId),
    ...sets.members.keys(),
    ...incoming.open.keys(),
    ...Object.values(network.access.lists)
      .flat()
      .map((entry) => splitEntry(entry).peer),
    ...accounts.peers.keys(),
  ])
  peers.delete(network.peerId)
  const connections = network.connections().filter(({ peer }) => peers.has(peer))
  for (const { peer, host } of connections) accessRecord.lastSeen.note(`peer ${peer}`, host, nowMs)
  const connected = new Set(connections.map(({ peer }) => peer))
  return {
    setNumber: number,
    validators: validators.flatMap(({ name, peerId, power }) => (power > 0 ? { name, peerId } : [])),
    successors: successorsOf(sources),
    deniedCompanies: network.access.denials.companies,
    unowned: unownedEntries(sources),
    restored: restoredEntries(sources),
    requests,
    hasAllRequests,
    peers: [...peers].map((peer) => ({
      peerId: peer,
      ...standingOf(peer, sources),
      ...rightsOfPeer(peer, sources),
      owner: ownerOfPeer(peer, sources),
      isConnected: connected.has(peer),
      seen: accessRecord.lastSeen.of(`peer ${peer}`),
    })),
    accounts: accountsWithTokens(sources),
    anonymousPeers: network.guards.isPermissioned
      ? nothing
      : rightsOf({ ...accounts.anonymousPeers.terms, read: 'all' }),
    anonymousClients: accounts.isOutgoing ? nothing : rightsOf(accounts.anonymousClients.terms),
    refusedPeers: network.refused().map(({ peer, ...sighting }) => ({ peerId: peer, ...sighting })),
    refusedTokens: accessRecord.tokens.refusals,
  }
}

/** Follows each denied validator through the applied changes, whether or not this node knew their requests (protocol C12). */
function successorsOf(sources: Sources): AccessView['successors'] {
  const { network, sets } = sources
  const { access, peerId: self } = network
  const { validators } = sets.newest.set
  const ownerOf = (peer: PeerId) => (ownerOfPeer(peer, sources)?.peerId ?? undefined) as PeerId | undefined
  return validators
    .filter(({ peerId }) => access.isDenied(peerId))
    .flatMap(({ name, peerId }) => {
      const predecessor = { name, peerId }
      const keys = new Map([[peerId, predecessor]])
      for (const change of sets.succession.changes)
        for (const key of [...keys.values()].flatMap((each) => companyKeysIn(change, each, ownerOf)))
          keys.set(key.peerId, key)
      return validators
        .filter(
          (each) =>
            each.power > 0 && keys.has(each.peerId) && each.peerId !== self && !access.isDenied(each.peerId),
        )
        .map((each) => ({ name: each.name, peerId: each.peerId, predecessor }))
    })
}

function standingOf(
  peer: PeerId,
  { network: { access }, sets, accounts, incoming }: Sources,
): Pick<PeerView, 'name' | 'reasons' | 'until'> {
  const { validators } = sets.newest.set
  const { lists } = access
  const reasons: PeerView['reasons'][number][] = (Object.keys(lists) as (keyof typeof lists)[]).filter(
    (list) => lists[list].some((entry) => splitEntry(entry).peer === peer),
  )
  const member = sets.members.get(peer)
  const validator =
    member === undefined ? validators.find(({ peerId }) => peerId === peer) : validators[member]
  if (member !== undefined) reasons.push(validator?.peerId === peer ? 'validator' : 'standby')
  else if (validator !== undefined) reasons.push('former-validator')
  if (member !== undefined && !access.isDenied(peer) && access.isUnconfirmed(peer))
    reasons.push('unconfirmed')
  if (accounts.peers.has(peer)) reasons.push('account')
  const request = incoming.open.get(peer)
  if (request !== undefined) reasons.push('incoming')
  const graceEnd = reasons.join() === 'former-validator' ? access.graceEndOf(peer) : undefined
  return {
    name: validator?.name || request?.name || accounts.peers.get(peer)?.name || null,
    reasons,
    until: graceEnd ?? request?.until ?? null,
  }
}

function ownerOfPeer(peer: PeerId, sources: Sources): OwnerView | null {
  return ownerView(sources.network.access.ownerOf(peer) ?? sources.accounts.peers.get(peer)?.owner, sources)
}

function ownerView(owner: Owner | undefined, { network, sets }: Sources): OwnerView | null {
  if (owner === undefined) return null
  const { validator } = sets.succession.operators.get(owner === 'self' ? network.peerId : owner) ?? {}
  const peerId = validator?.peerId ?? (owner === 'self' ? null : owner)
  return { name: validator?.name || null, peerId, state: network.access.stateOfOwner(owner) }
}

function rightsOfPeer(peer: PeerId, { network: { access }, sets, accounts }: Sources): RightsView {
  const account = accounts.ofPeer(peer)
  const isUnconfirmed = access.isUnconfirmed(peer)
  if (!access.allows(peer) || access.withholdsFrom(peer)) return nothing
  const isExempt = access.isTrusted(peer) || sets.newest.set.validators.some(({ peerId }) => peerId === peer)
  const terms = isExempt && !isUnconfirmed ? {} : (account ?? accounts.anonymousPeers).terms
  return rightsOf({ ...terms, read: 'all' })
}

function accountsWithTokens(sources: Sources): AccessView['accounts'] {
  const { accounts, accessRecord } = sources
  const ofAnybody = rightsOf(accounts.anonymousClients.terms).reads
  return Object.entries(accounts.file?.accounts ?? {}).flatMap(([name, { tokens = [], ...terms }]) => {
    if (name === homeAccount || tokens.length === 0) return []
    const { reads, writes } = rightsOf(terms)
    const owner = ownerView(terms.owner, sources)
    const isAdmitted =
      admitsEntry(accounts.stateOfOwner(terms.owner)) && !tokens.every((hash) => accounts.held.has(hash))
    return {
      name,
      ...(isAdmitted && !accounts.isOutgoing
        ? { reads: [...new Set([...reads, ...ofAnybody])], writes }
        : nothing),
      owner,
      monitors: isAdmitted && grants(terms, 'monitoring'),
      tokenCount: tokens.length,
      tokens: tokens.map((hash) => hash.slice(0, shownHashLength)),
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
