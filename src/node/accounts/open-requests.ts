// The open change requests as `diseq access deny` and its alarm need them: whom each would give voting power, and whether it
// can still be stopped by not signing it.
import { readFileSync } from 'node:fs'
import type { OpenRequestView } from '../../api/index.ts'
import type { PublishedRequest } from '../../membership/board.ts'
import { signerOf } from '../../membership/collect.ts'
import { beneficiariesOf, outgoingPeersOf } from '../../membership/difference.ts'
import { type ChainContext, progressOf } from '../../membership/progress.ts'
import type { Hash, PeerId } from '../../types/index.ts'
import type { IncomingValidators } from './incoming-validators.ts'

/** What a node saves of the published requests, so that they survive pruning and are known while it is stopped. */
export interface SavedRequests {
  /** Each open request with its signatures, in base64. They are verified again when they are read. */
  readonly requests: readonly string[]
  readonly seenHashes: readonly Hash[]
}

/** A lost or damaged file counts as empty, because the node reads the chain's requests again at every start. */
export function readSavedRequests(path: string): SavedRequests {
  try {
    const { requests, seenHashes } = JSON.parse(readFileSync(path, 'utf8'))
    return { requests: requests.map(String), seenHashes: seenHashes.map(String) }
  } catch {
    return { requests: [], seenHashes: [] }
  }
}

/** Combines the published requests with those that this node's validator has signed as files. */
export function openRequestsOf(
  published: readonly PublishedRequest[],
  admitted: IncomingValidators['open'],
  chain: ChainContext,
  isDenied: (peer: PeerId) => boolean,
): OpenRequestView[] {
  const { validators } = chain.set
  const open = published.filter(({ state, file }) => state === 'open' && chain.time <= file.request.until)
  const views = open.map(({ file, signatures }): OpenRequestView => {
    const { power, needed, unsigned, change } = progressOf(file, signatures, chain)
    // A denied validator can add its own signature at any time, so its power counts as if it had signed.
    const withheld = unsigned
      .flatMap((index) => validators[index] ?? [])
      .filter((each) => isDenied(each.peerId))
    return {
      id: file.hash,
      signers: change.approvals.flatMap(({ validator }) => validators[validator]?.peerId ?? []),
      outgoing: outgoingPeersOf(chain.set, file.request),
      mayHaveQuorum: withheld.reduce((sum, each) => sum + each.power, power) >= needed,
      beneficiaries: beneficiariesOf(chain.set, file.request).map(({ name, peerId }) => ({ name, peerId })),
    }
  })
  // Nobody here knows who else has signed a file. Release 0.8.0 recorded no id, signer or outgoing validators.
  const fromFiles = [...admitted.values()].filter(
    ({ peerId, signer, outgoing = [] }) =>
      !open.some(
        ({ file, signatures }) =>
          beneficiariesOf(chain.set, file.request).some((each) => each.peerId === peerId) &&
          outgoing.every((id) => outgoingPeersOf(chain.set, file.request).includes(id)) &&
          signatures.some((each) => signer === undefined || signerOf(each) === signer),
      ),
  )
  const fileViews = [...Map.groupBy(fromFiles, ({ id }) => id ?? null)].map(([id, entries]) => {
    const beneficiaries =
      views.find((each) => each.id === id)?.beneficiaries ??
      entries.map(({ name, peerId }) => ({ name, peerId }))
    // A file whose outgoing validators are unknown may remove any of them.
    const outgoing = validators
      .filter(
        ({ power, peerId }) => power > 0 && entries.some((each) => each.outgoing?.includes(peerId) ?? true),
      )
      .map(({ peerId }) => peerId)
    return { id, signers: [], outgoing, mayHaveQuorum: true, beneficiaries }
  })
  return [...fileViews, ...views.filter(({ id }) => !fileViews.some((each) => each.id === id))]
}
