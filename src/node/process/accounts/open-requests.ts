// The open change requests as `diseq access deny` and its alarm need them: whom each would give voting power, and whether it
// can still be stopped by not signing it.
import { readAllowed } from '../../../state/storage/owner-reads.ts'
import type { OpenRequestView } from '../../api/index.ts'
import type { PublishedRequest } from '../../../state/membership/board.ts'
import { powerChangeOf } from '../../../state/membership/difference.ts'
import { type ChainContext, progressOf } from '../../../state/membership/progress.ts'
import type { PeerAccess } from '../../network/peers/access.ts'
import { expiryMarginMs, type SignedRequest } from './incoming-validators.ts'

/** What a node saves of the published requests, so that they survive pruning and are known while it is stopped. */
export interface SavedRequests {
  /** Each open request with its signatures, in base64. They are verified again when they are read. */
  readonly requests: readonly string[]
}

/** A lost or damaged file counts as empty, because the node reads the chain's requests again at every start. */
export function readSavedRequests(path: string): SavedRequests {
  try {
    const { requests } = JSON.parse(readAllowed(path).toString())
    return { requests: requests.map(String) }
  } catch {
    return { requests: [] }
  }
}

/** Combines the published requests with those that this node's validator has signed. Nobody here knows who else has signed
 *  those as files, so they may have a quorum. */
export function openRequestsOf(
  published: readonly PublishedRequest[],
  signed: readonly SignedRequest[],
  chain: ChainContext,
  denials: Pick<PeerAccess['denials'], 'keys' | 'deniedIn'>,
): OpenRequestView[] {
  const open = published.filter(({ file }) => chain.time <= file.request.until + expiryMarginMs)
  const views = open.map(({ file, signatures }) => {
    const { power, needed, unsigned } = progressOf(file, signatures, chain)
    // A denied validator can add its own signature at any time, so its power counts as if it had signed.
    const withheld = unsigned
      .flatMap((index) => chain.set.validators[index] ?? [])
      .filter((each) => denials.keys.has(each.peerId))
    const mayHaveQuorum = withheld.reduce((sum, each) => sum + each.power, power) >= needed
    return { id: file.hash, ...powerChangeOf(chain.set, file.request), mayHaveQuorum }
  })
  return [
    ...signed.map((request) => ({ ...request, mayHaveQuorum: true })),
    ...views.filter(({ id }) => !signed.some((request) => request.id === id)),
  ].map((request) => ({ ...request, deniedKeys: denials.deniedIn(request) }))
}
