// Uses a validator's voting key to open sealed messages. The key never leaves the process that holds the voting seed.
import { decodeCall, type SharesOrComplaint } from '../../../core/codec/index.ts'
import { createSigner, sha256, verifySignature, x25519 } from '../../../core/crypto/native/index.ts'
import { answerFor, type Points, verifySealed } from '../../../client/sealed/scheme.ts'
import type { Hash } from '../../../core/types/index.ts'

/** Answers each call with the validator's key shares (`Points` says which ones it holds) or a complaint, or with null
 *  if the call does not carry a validly signed sealed message. Rejects if the remote signer is unreachable or
 *  outdated. */
export type OpeningKey = (
  requests: readonly (Points & { readonly call: Uint8Array })[],
) => Promise<readonly (SharesOrComplaint | null)[]>

/** Block time may be this far ahead of the local clock without delaying sealed messages. */
const clockSkewMaxMs = 2_000

/** @param mayOpen checks the deadline against the local clock, so that neither a forged block nor, at a remote signer, a
 *  compromised node can open a message long before it. */
export function deriveOpeningKey(
  votingSeed: Uint8Array,
  hash: Hash,
  mayOpen: (opensAt: number) => boolean = (opensAt) => opensAt <= Date.now() + clockSkewMaxMs,
): OpeningKey {
  const trust = { genesis: { hash }, sha256, verifySignature, x25519 }
  const { sign } = createSigner(votingSeed)
  return async (requests) =>
    requests.map(({ call, ...points }) => {
      const message = decodeCall(call)
      const sealed = message && verifySealed(trust, message)
      if (sealed === undefined || !mayOpen(sealed.opensAt)) return null
      return answerFor(trust, sealed, { points, votingSeed }, sign)
    })
}
