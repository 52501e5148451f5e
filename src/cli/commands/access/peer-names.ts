// Finds the peers that the arguments of `diseq access` mean.
import { peerIds } from '../../../state/home/option-types.ts'
import { nameText } from '../../../state/membership/names.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { editDistance } from '../../../util/spelling.ts'
import { UsageError } from '../../errors.ts'

export type Peer = Pick<AccessView['peers'][number], 'name' | 'reasons' | 'owner'> & {
  readonly peerId: string
  /** The operator has named its company, rather than this key. */
  readonly isCompany?: boolean
}

/** Real ids are random, and differ in about 40 characters. */
const typosMax = 6

/** @param view undefined if neither the node nor its files give one. */
export function peersOf(
  word: string,
  view: AccessView | undefined,
  verb: 'denied' | 'allowed' | 'removed',
): Peer[] {
  const read = peerIds.fromText(word)
  if ('value' in read && read.value.length > 0) return read.value.map((id) => peerOf(id, view))
  if (word.includes('@12D3KooW') || word.endsWith('@self'))
    throw new UsageError(`${word}: pass the peer id alone; --of names its owner`)
  if (view === undefined) throw new UsageError(`${word}: not a peer id, and this home's names cannot be read`)
  const takesAllOfName = verb !== 'allowed'
  const isDeniedName = view.deniedCompanies.some(({ name }) => name === word)
  const namesakes = view.peers.filter(({ name }) => name === word)
  const having = (...wanted: Peer['reasons']) =>
    namesakes.filter(({ reasons }) => wanted.some((reason) => reasons.includes(reason)))
  const isRegistered = ({ reasons }: Peer) =>
    reasons.includes('validator') || reasons.includes('former-validator')
  if (verb === 'denied' && having('validator').length > 1)
    throw new UsageError(
      `several validators have the name ${word}; pass the peer id of one, or to expel its company, add PEER-ID@company to the denylist`,
    )
  // A denial means today's validator, which the chain links to its earlier and later keys: a former validator or an account of
  // that name may be another company's. During a rotation, a name means the keys that are being replaced.
  const meant = [
    ...(verb === 'denied' ? [having('validator', 'standby'), having('former-validator')] : []),
    namesakes.filter((peer) => isRegistered(peer) || !peer.reasons.includes('incoming')),
  ].find(({ length }) => length > 0)
  const named = (meant ?? namesakes).map((peer) => ({
    ...peer,
    isCompany: isRegistered(peer) && (takesAllOfName || isDeniedName),
  }))
  if (named.length === 0) throw new UsageError(`${word}: not a peer id, nor a peer's name in "diseq access"`)
  if (takesAllOfName) return named
  const deniedKey = named.find((peer) => isRegistered(peer) && peer.reasons.includes('denylist'))
  // A key that is denied by its id may be stolen, so its company's name must not let it in.
  if (named.length === 1 && deniedKey !== undefined && !isDeniedName)
    throw new UsageError(
      `${word} is not denied by name, but its key is; to allow that key, pass its id: ${deniedKey.peerId}`,
    )
  if (named.length === 1) return named
  // Allowing a company must not put its standby on the allowlist.
  if (isDeniedName) return named.filter(({ isCompany }) => isCompany)
  const choices = named.map(({ peerId, reasons }) => `${peerId} (${reasons.join(', ')})`)
  throw new UsageError(`${word} has several peer ids; pass those that you mean: ${choices.join(', ')}`)
}

export function peerOf(id: string, view: AccessView | undefined): Peer {
  return (
    view?.peers.find(({ peerId }) => peerId === id) ?? { peerId: id, name: null, reasons: [], owner: null }
  )
}

export function isInDeniedCompany(id: string, { deniedCompanies }: AccessView): boolean {
  return deniedCompanies.some(({ keys }) => keys.some((key) => key === id))
}

export function peerText({ name, peerId }: Pick<Peer, 'name' | 'peerId'>): string {
  return name === null ? peerId : `${nameText(name)} (${peerId})`
}

/** The known peer of which an unknown id must be a mistyped copy. */
export function meantPeer(id: string, view: AccessView | undefined): Peer | undefined {
  const { peers = [], refusedPeers = [] } = view ?? {}
  const known = peers.filter(({ reasons }) => reasons.join() !== 'denylist')
  if ([...known, ...refusedPeers].some(({ peerId }) => peerId === id)) return undefined
  // A denied id must not keep a similar one from being denied. It may be mistyped itself, or a proposer's decoy for its real key.
  const undenied = peers.filter(({ reasons }) => !reasons.includes('denylist'))
  const meant = [...undenied, ...refusedPeers].find(({ peerId }) => editDistance(id, peerId) <= typosMax)
  return meant && peerOf(meant.peerId, view)
}
