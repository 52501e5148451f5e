// Records the keys that open change requests would give to a company that is being denied. Without them, it could submit a
// signed rotation later, and be a validator again. Later requests are not affected, so a stolen key can be replaced.
import { isDeepStrictEqual } from 'node:util'
import { splitEntry } from '../../../accounts/index.ts'
import { ClientError } from '../../../client/index.ts'
import { readDenials } from '../../../home/denials-file.ts'
import { homePaths } from '../../../home/home-paths.ts'
import type { PublishedRequest } from '../../../membership/board.ts'
import { companyKeysIn } from '../../../membership/denials.ts'
import { openRequestsOf } from '../../../node/accounts/open-requests.ts'
import type { AccessView } from '../../../node/api/access-view.ts'
import { Failure } from '../../errors.ts'
import { rewrite } from '../../file-edits.ts'
import { chainContextOf, type OwnNode } from '../validators/own-node.ts'
import { readBoard } from '../validators/published.ts'
import { type Peer, peerOf } from './peer-names.ts'

/** Returns the denied keys that stand for a company: a validator's, and those of one that has left, because a request can bring
 *  it back. A former key whose name a validator still has is only from before a rotation. */
export function companiesOf(denied: readonly Peer[], { validators }: AccessView): Peer[] {
  return denied.filter(
    ({ peerId, name, reasons }) =>
      validators.some((each) => each.peerId === peerId) ||
      (reasons.some((reason) => reason === 'validator' || reason === 'former-validator') &&
        !validators.some((each) => each.name === (name ?? ''))),
  )
}

/** Lists the keys that requests would add to the validators for the denied companies. */
export function incomingKeysOf(denied: readonly Peer[], view: AccessView, requests = view.requests): Peer[] {
  const ownerOf = (id: string) => peerOf(id, view).owner?.peerId
  const keys = companiesOf(denied, view).flatMap(({ name, peerId }) =>
    requests.flatMap((request) => companyKeysIn(request, { name: name ?? '', peerId }, ownerOf)),
  )
  return [...new Map(keys.map(({ peerId, name }) => [peerId, name]))]
    .filter(([id]) => !view.validators.some(({ peerId }) => peerId === id))
    .map(([id, name]) => ({ ...peerOf(id, view), name: name || null, reasons: ['incoming'] }))
}

/** Records the companies' incoming keys, which the node denies if their request is signed here or takes effect. Returns
 *  those whose request may have a quorum already. They belong on the denylist, which backups and release 0.8.0 know too. */
export function coverIncomingKeys(home: string, denied: readonly Peer[], view: AccessView): Peer[] {
  editDenials(home, (denials) => {
    for (const company of denied)
      for (const { peerId, owner } of incomingKeysOf([company], view)) {
        const entry = owner?.peerId === company.peerId ? `${peerId}@${company.peerId}` : peerId
        denials.set(company.peerId, (denials.get(company.peerId) ?? new Set()).add(entry))
      }
  })
  const signed = view.requests.filter(({ mayHaveQuorum }) => mayHaveQuorum)
  // A proposer can list another company's node as its own.
  const isAnothers = ({ owner }: Peer) =>
    ['self', 'validator', 'unconfirmed'].includes(owner?.state ?? '') &&
    !denied.some(({ peerId }) => peerId === owner?.peerId)
  return incomingKeysOf(denied, view, signed).filter(
    (key) => !isAnothers(key) && !denied.some(({ peerId }) => peerId === key.peerId),
  )
}

/** Marks the covered keys as denied incoming ones, so that `allow` releases them without putting them on the allowlist. */
export function markCovered(home: string, peers: readonly Peer[]): Peer[] {
  const entries = Object.values(readDenials(homePaths(home).denials)).flat()
  const covered = new Set<string>(entries.map((entry) => splitEntry(entry).peer))
  return peers.map((peer) =>
    covered.has(peer.peerId) ? { ...peer, reasons: [...peer.reasons, 'incoming', 'denylist'] } : peer,
  )
}

/** An allowed company's keys stay recorded while they are denied, so that `allow` still only releases them. */
export function uncoverKeys(home: string, allowed: readonly Peer[], view: AccessView | undefined): void {
  const isAllowed = (id: string) => allowed.some(({ peerId }) => peerId === id)
  editDenials(home, (denials) => {
    for (const [company, entries] of denials)
      for (const entry of entries) {
        const { peerId, reasons } = peerOf(splitEntry(entry).peer, view)
        if (isAllowed(peerId) || (isAllowed(company) && !reasons.includes('denylist'))) entries.delete(entry)
      }
  })
}

/** Call while the lists are locked. */
function editDenials(home: string, edit: (denials: Map<string, Set<string>>) => void): void {
  const path = homePaths(home).denials
  const before = readDenials(path)
  const denials = new Map(Object.entries(before).map(([company, keys]) => [company, new Set<string>(keys)]))
  edit(denials)
  const after = Object.fromEntries(
    [...denials].filter(([, keys]) => keys.size > 0).map(([company, keys]) => [company, [...keys]]),
  )
  if (!isDeepStrictEqual(before, after)) rewrite(path, `${JSON.stringify(after, null, 2)}\n`)
}

/** Adds the published requests that a running node has not found yet, as during a flood of junk. If that fails, the view
 *  stays incomplete, and says so. */
export async function withAllRequests(view: AccessView, node: string): Promise<AccessView> {
  if (view.hasAllRequests) return view
  try {
    return withPublished(view, await readBoard(node))
  } catch (error) {
    if (error instanceof Failure || error instanceof ClientError) return view
    throw error
  }
}

/** The node's view stays, because the node lists neither files nor the requests that it refuses to sign. The result is
 *  incomplete if blocks have been pruned, or if a change has closed the requests meanwhile. */
export function withPublished(
  view: AccessView,
  { own, applicable }: { readonly own: OwnNode; readonly applicable: readonly PublishedRequest[] },
): AccessView {
  const isDenied = (id: string) => peerOf(id, view).reasons.includes('denylist')
  const published = openRequestsOf(applicable, [], chainContextOf(own), { isDenied, deniedIn: () => [] })
  const known = view.requests.filter(
    ({ id, mayHaveQuorum }) => mayHaveQuorum || !published.some((each) => each.id === id),
  )
  const requests = [...known, ...published.filter(({ id }) => !known.some((each) => each.id === id))]
  const hasAllRequests = (own.status.firstHeight ?? 1) <= own.setFrom && own.set.number === view.setNumber
  return { ...view, requests, hasAllRequests }
}
