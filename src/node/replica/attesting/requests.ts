// Requests attestations from individual peers.
import type { AttestReply, AttestRequest, AttestSubject } from '../../../core/codec/index.ts'
import type { PeerId, ValidatorIndex } from '../../../core/types/index.ts'
import { logFailure } from '../failed-requests.ts'
import type { AttestingOptions } from './options.ts'
import { within } from './timing.ts'

export interface RegistryPeer {
  readonly peerId: PeerId
  readonly validator: ValidatorIndex
}

/** Shorter than the request timeout, so that one hung validator does not cost a peer the replies of all the others. */
const ownAnswerMs = 5_000

export const noAnswer: AttestReply = { attestations: [], declined: [] }

/** Connected validators, including former ones, which a contract may still trust. */
export function registryPeers({ sets, transport }: AttestingOptions): RegistryPeer[] {
  const indexes = new Map(sets.newest.set.validators.map(({ peerId }, index) => [peerId, index]))
  return transport.peers().flatMap((peer) => {
    const validator = peer.validator ?? indexes.get(peer.peerId)
    return validator === undefined ? [] : [{ peerId: peer.peerId, validator }]
  })
}

/** Peers penalize a request `attest` for a long range, which has its own kind of request. */
export function requestNameOf(request: AttestSubject | AttestRequest): 'attest' | 'range' {
  return request.kind === 'batch' && request.isLong ? 'range' : 'attest'
}

export async function askToAttest(
  { transport, clock, log }: AttestingOptions,
  peer: PeerId,
  request: AttestRequest,
): Promise<AttestReply> {
  try {
    const reply = transport.ask(peer, requestNameOf(request), request)
    const isForAll = request.kind !== 'attesters' && request.isForAll
    return (await (isForAll ? reply : within(clock, ownAnswerMs, reply))) ?? noAnswer
  } catch (error) {
    logFailure(log, { peer, error }, 'a peer did not respond to an attestation request')
    return noAnswer
  }
}
