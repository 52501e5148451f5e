// Any proof but a set chain may carry, as `sets`, the links from genesis to its own validator set. It then verifies with the
// genesis file alone.
import { isSignedByKnown } from './final-header.ts'
import { maxCarriedLinks, proofTypes } from './formats.ts'
import { hasField, jsonOf, listOf } from './json.ts'
import { demand, otherGenesisHint, ProofRefused, type Verdict, verdictOf } from './refusals.ts'
import { followLinks } from './sets.ts'
import { newestOf, type Trust } from './trust.ts'

/** Extends the trust with the validator sets in `proof` (text or parsed), for `isOutgrown` or to name signers. Does not
 *  verify the rest of the proof. */
export function trustOfProof({
  trust,
  proof,
}: {
  readonly trust: Trust
  readonly proof: unknown
}): Verdict<{ readonly trust: Trust }> {
  return verdictOn(trust, proof, (known) => ({ trust: known }))
}

/** Verifies the links that `proof` carries, and gives `read` the trust with their sets and the proof without them. */
export function verdictOn<T extends object>(
  trust: Trust,
  proof: unknown,
  read: (trust: Trust, value: unknown) => T,
): Verdict<T> {
  return verdictOf(() => {
    const value = jsonOf(proof)
    if (!hasField(value, 'sets')) return explained(trust, value, () => read(trust, value))
    const { sets, ...rest } = value as { readonly sets: unknown; readonly type?: unknown }
    demand(rest.type !== proofTypes.sets, 'malformed', 'the proof has an unknown field')
    const links = listOf(sets, maxCarriedLinks, 'sets')
    return explained(trust, links[0], () => read(followLinks(trust, links, newestOf(trust).from), rest))
  })
}

/** Signatures cover the genesis hash, so one that holds shows that the genesis file is the right one.
 *  @param first the oldest final header of the proof, if it has one. */
function explained<T>(trust: Trust, first: unknown, check: () => T): T {
  try {
    return check()
  } catch (error) {
    if (!(error instanceof ProofRefused) || !hasField(first, 'finalization')) throw error
    const { reason, detail } = error
    if (reason !== 'other-chain' && reason !== 'other-validators' && reason !== 'bad-signature') throw error
    if (isSignedByKnown(trust, (first as { finalization: unknown }).finalization)) throw error
    // The first link is signed by the validators of genesis, so no missing link can explain that it names others.
    const isOther = reason === 'other-validators' && hasField(first, 'set')
    throw new ProofRefused(isOther ? 'other-chain' : reason, `${detail}; ${otherGenesisHint}`)
  }
}
