// The listed peers and accounts that a node refuses until its operator acts: those from a restored backup, and on a closed node
// those without an owner.
import { type Accounts, splitEntry } from '../../../state/accounts/index.ts'
import type { EntryView, WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId } from '../../../core/types/index.ts'
import { namesOf, shortList } from './permissions-view.ts'

interface Sources {
  readonly network: Pick<Network, 'peerId' | 'access' | 'guards'>
  readonly sets: Pick<ValidatorSets, 'succession' | 'validatorPeers' | 'newest'>
  readonly accounts: Pick<Accounts, 'file' | 'held' | 'heldAnonymous'>
}

/** Leaves out the keys of validators, which are their own owners. */
export function unownedEntries(sources: Sources): EntryView[] {
  const { network, sets, accounts } = sources
  const peers = listedPeers(sources).filter(
    (peer) => network.access.ownerOf(peer) === undefined && !sets.succession.operators.has(peer),
  )
  const names = Object.entries(accounts.file?.accounts ?? {}).flatMap(([name, { owner }]) =>
    owner ? [] : name,
  )
  return entriesOf(peers, names)
}

export function restoredEntries(sources: Sources): EntryView[] {
  const { file, held, heldAnonymous } = sources.accounts
  if (held.size === 0) return []
  const names = Object.entries(file?.accounts ?? {}).flatMap(([name, { tokens = [], peers = [] }]) =>
    [...tokens, ...peers].some((credential) => held.has(credential)) ? name : [],
  )
  return entriesOf(
    listedPeers(sources).filter((peer) => held.has(peer)),
    [...names, ...heldAnonymous],
  )
}

export function entryWarnings(sources: Sources): WarningView[] {
  const { network, sets } = sources
  if (!network.guards.isPermissioned && sources.accounts.held.size === 0) return []
  const refused = {
    'this node was restored, and refuses these entries until they are confirmed': restoredEntries(sources),
    'this node is closed, and refuses these entries until they have an owner': network.guards.isClosed
      ? unownedEntries(sources)
      : [],
  }
  const reasons = Object.entries(refused).flatMap(([cause, entries]) =>
    entries.length === 0 ? [] : `${cause}: ${shortList(entries.map(({ kind, id }) => `${kind} ${id}`))}`,
  )
  if (reasons.length > 0) return [{ code: 'access-unconfirmed', reason: reasons.join('; and ') }]
  // This raises no alarm, because a former validator may remain as a follower on purpose.
  const { newest, next } = sets.validatorPeers
  const former = listedPeers(sources).filter(
    (peer) =>
      sets.succession.operators.has(peer) &&
      !newest.has(peer) &&
      !next.has(peer) &&
      network.access.listed.has(peer),
  )
  const reason = `former validators are still on the allowlist: ${namesOf(former, sets)}`
  return former.length === 0 ? [] : [{ code: 'former-validator-allowed', reason }]
}

function listedPeers({ network: { access, peerId } }: Sources): PeerId[] {
  const { allowlist, persistentPeers, privatePeerIds } = access.lists
  const peers = [...allowlist, ...persistentPeers, ...privatePeerIds].map((entry) => splitEntry(entry).peer)
  return [...new Set(peers)].filter((peer) => peer !== peerId && !access.isDenied(peer))
}

function entriesOf(peers: readonly string[], accounts: readonly string[]): EntryView[] {
  return [
    ...peers.map((id) => ({ kind: 'peer', id }) as const),
    ...accounts.map((id) => ({ kind: 'account', id }) as const),
  ]
}
