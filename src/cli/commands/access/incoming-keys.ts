// Finds the keys that open change requests would give to a company that is being denied. Without them, it could submit a
// signed rotation later, and be a validator again. Later requests are not affected, so a stolen key can be replaced.
import { ClientError } from '../../../client/index.ts'
import type { PublishedRequest } from '../../../membership/board.ts'
import { openRequestsOf } from '../../../node/accounts/open-requests.ts'
import type { AccessView, OpenRequestView } from '../../../node/status/access-view.ts'
import { Failure } from '../../errors.ts'
import { chainContextOf, type OwnNode } from '../validators/own-node.ts'
import { readBoard } from '../validators/published.ts'
import { type Peer, peerOf } from './peer-names.ts'

/** The denylist has room for 100 ids, and requests must not be able to fill it. */
const keysMax = 16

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

/** An incoming key is the company's if it has the name of a denied validator, belongs to a node that one owns, or is in a request
 *  that removes one. The company's own signature is no evidence, because it can withhold or evict it.
 *  @param self this node's peer id, which cannot be denied. */
export function incomingKeysOf(denied: readonly Peer[], view: AccessView, self: string): Peer[] {
  const companies = companiesOf(denied, view)
  const isCompany = (id: string | null | undefined) => companies.some(({ peerId }) => peerId === id)
  const hasOtherSigners = ({ signers, mayHaveQuorum }: OpenRequestView) =>
    mayHaveQuorum || !signers.every(isCompany)
  const vouchedFor = view.requests.filter(hasOtherSigners).flatMap(({ beneficiaries }) => beneficiaries)
  const isForeign = ({ peerId, reasons, owner }: Peer) =>
    !isCompany(owner?.peerId) && (reasons.length > 0 || vouchedFor.some((each) => each.peerId === peerId))
  const isAnothersNode = ({ owner, reasons }: Peer) =>
    owner ? !isCompany(owner.peerId) : reasons.includes('persistentPeers')
  const keysIn = (request: OpenRequestView): Peer[] => {
    const removesCompany = request.outgoing.some(isCompany)
    const keys = request.beneficiaries
      .filter(({ peerId }) => peerId !== self && !view.validators.some((each) => each.peerId === peerId))
      .map(({ name, peerId }) => ({ ...peerOf(peerId, view), name: name || null }))
      .filter(
        ({ name, owner }) =>
          removesCompany || isCompany(owner?.peerId) || companies.some((each) => each.name === name),
      )
    if (request.mayHaveQuorum) return keys
    // Any one validator can list the others' sentries in a request that removes the company.
    if (hasOtherSigners(request)) return keys.filter((key) => !isAnothersNode(key))
    // Only the company has signed. It could have listed hundreds of keys, or the id of someone else's node under its name.
    return keys.length === 1 ? keys.filter((key) => !isForeign(key)) : []
  }
  const bySupport = view.requests.toSorted(
    (a, b) => Number(b.mayHaveQuorum) - Number(a.mayHaveQuorum) || b.signers.length - a.signers.length,
  )
  const keys = new Map(bySupport.flatMap(keysIn).map((key) => [key.peerId, key]))
  for (const { peerId } of denied) keys.delete(peerId)
  return [...keys.values()].map((key) => ({ ...key, reasons: ['incoming' as const] })).slice(0, keysMax)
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
  const published = openRequestsOf(applicable, new Map(), chainContextOf(own), isDenied)
  const irrevocable = view.requests.filter(({ mayHaveQuorum }) => mayHaveQuorum)
  const byId = new Map([...view.requests, ...published, ...irrevocable].map((each) => [each.id, each]))
  const hasAllRequests = (own.status.firstHeight ?? 1) <= own.setFrom && own.set.number === view.setNumber
  return { ...view, requests: [...byId.values()], hasAllRequests }
}
