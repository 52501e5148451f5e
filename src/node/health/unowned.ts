// Listed peers and accounts without an owner. Any of them may belong to a validator that has left, and only the operator
// knows, so each needs a confirmation after a removal.
import { type Accounts, homeAccount, splitEntry } from '../../accounts/index.ts'
import type { UnownedView, WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ValidatorSets } from '../../replica/index.ts'
import type { PeerId } from '../../types/index.ts'
import type { ConfirmedEntries, Entry } from '../accounts/confirmed-entries.ts'
import { namesOf, shortList } from './permissions-view.ts'

interface Sources {
  readonly network: Pick<Network, 'peerId' | 'access' | 'guards'>
  readonly sets: Pick<ValidatorSets, 'succession' | 'validatorPeers' | 'newest'>
  readonly accounts: Pick<Accounts, 'file' | 'held'>
  readonly confirmed: Pick<ConfirmedEntries, 'setNumberOf'>
}

export function unownedEntries({ network, sets, accounts, confirmed }: Sources): UnownedView[] {
  const { access } = network
  const { allowlist, persistentPeers, privatePeerIds } = access.lists
  const { operators, lastRemoval } = sets.succession
  const listed = new Set(
    [...allowlist, ...persistentPeers, ...privatePeerIds].map((entry) => splitEntry(entry).peer),
  )
  const peers = [...listed]
    .filter((peer) => access.ownerOf(peer) === undefined && !access.isDenied(peer))
    // A current validator has access without an entry, so its entry needs no confirmation until it leaves.
    .filter((peer) => peer !== network.peerId && !sets.validatorPeers.newest.has(peer))
    .map(
      (id) =>
        ({
          kind: 'peer',
          id,
          since: Math.max(lastRemoval?.leftIn ?? 0, operators.get(id)?.retiredIn ?? 0),
        }) as const,
    )
  const named = Object.entries(accounts.file?.accounts ?? {})
    .filter(([name, { owner }]) => name !== homeAccount && owner === undefined)
    .filter(
      ([, { tokens = [], peers = [] }]) => tokens.length > 0 || peers.some((peer) => !access.isDenied(peer)),
    )
    .map(([id]) => ({ kind: 'account', id, since: lastRemoval?.leftIn ?? 0 }) as const)
  return [...peers, ...named].map(({ since, ...entry }) => ({
    ...entry,
    isConfirmed: confirmed.setNumberOf(entry) >= since,
  }))
}

/** The entries that have a token or a peer from a restored backup, which the node refuses until they are confirmed. */
export function restoredEntries({
  network,
  accounts: { file, held },
}: Pick<Sources, 'network' | 'accounts'>): Entry[] {
  if (held.size === 0) return []
  const peers = network.access.lists.allowlist
    .map((entry) => splitEntry(entry).peer)
    .filter((peer) => held.has(peer))
  const named = Object.entries(file?.accounts ?? {}).filter(([, { tokens = [], peers = [] }]) =>
    [...tokens, ...peers].some((credential) => held.has(credential)),
  )
  return [
    ...peers.map((id) => ({ kind: 'peer', id }) as const),
    ...named.map(([id]) => ({ kind: 'account', id }) as const),
  ]
}

/** Warns of unconfirmed entries. The warning raises an alarm only on a closed node: on one that is merely permissioned,
 *  accounts may have nothing to do with the validators. */
export function unownedWarnings(sources: Sources): WarningView[] {
  const { network, sets } = sources
  const restored = restoredEntries(sources).map(({ kind, id }) => `${kind} ${id}`)
  if (restored.length > 0)
    return [
      {
        code: 'access-unconfirmed',
        reason: `this node was restored, and refuses these entries until they are confirmed: ${shortList(restored)}`,
      },
    ]
  if (!network.guards.isPermissioned || sets.newest.set.number === 0) return []
  const entries = unownedEntries(sources)
  const open = entries.filter(({ isConfirmed }) => !isConfirmed)
  if (open.length === 0) return formerWarnings(entries, sets)
  const { validator, state } = sets.succession.lastRemoval ?? {}
  const who = validator?.name || validator?.peerId
  const cause =
    who === undefined
      ? 'a validator has replaced its keys'
      : `${who} ${state === 'left' ? 'has' : 'may have'} left`
  const reason = `${cause}, and these entries without an owner still give access: ${shortList(open.map(({ kind, id }) => `${kind} ${id}`))}`
  return network.guards.isClosed
    ? [{ code: 'access-unconfirmed', reason }]
    : [{ code: 'former-validator-allowed', reason: `${reason}; remove them, or run "diseq access confirm"` }]
}

/** Warns of former validators that are still listed. The warning raises no alarm, because one may remain as a follower
 *  on purpose. */
function formerWarnings(entries: readonly UnownedView[], sets: Sources['sets']): WarningView[] {
  const former = entries
    .flatMap(({ kind, id }) => (kind === 'peer' ? (id as PeerId) : []))
    .filter((peer) => sets.succession.operators.has(peer) && !sets.validatorPeers.next.has(peer))
  const reason = `former validators are still on the allowlist: ${namesOf(former, sets)}`
  return former.length === 0 ? [] : [{ code: 'former-validator-allowed', reason }]
}
