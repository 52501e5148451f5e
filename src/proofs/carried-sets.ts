// Validator set links embedded in proofs. Any proof except a set chain may carry, in `sets`, the links from genesis to
// its own validator set, so that it verifies with the genesis file alone.
import { isSignedByKnown } from './final-header.ts'
import { maxCarriedLinks, proofTypes } from './formats.ts'
import { hasField, jsonOf, listOf } from './json.ts'
import { ensure, otherGenesisHint, ProofRefused, type Verdict, verdictOf } from './refusals.ts'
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

/** Verifies the links in `proof`, then calls `read` with the extended trust and the proof minus its links. */
export function verdictOn<T extends object>(
  trust: Trust,
  proof: unknown,
  read: (trust: Trust, value: unknown) => T,
): Verdict<T> {
  return verdictOf(() => {
    const value = jsonOf(proof)
    if (!hasField(value, 'sets')) return explained(trust, value, () => read(trust, value))
    const { sets, ...rest } = value as { readonly sets: unknown; readonly type?: unknown }
    ensure(rest.type !== proofTypes.sets, 'malformed', 'the proof has an unknown field')
    const links = listOf(sets, maxCarriedLinks, 'sets')
    return explained(trust, links[0], () => read(followLinks(trust, links, newestOf(trust).from), rest))
  })
}

/** Runs `check`, and adds a hint to failures that suggest the wrong genesis file. Signatures cover the genesis hash, so
 *  one valid signature shows that the file is the right one, and no hint is added.
 *  @param first the proof's oldest final header, if it has one. */
function explained<T>(trust: Trust, first: unknown, check: () => T): T {
  try {
    return check()
  } catch (error) {
    if (!(error instanceof ProofRefused) || !hasField(first, 'finalization')) throw error
    const { reason, detail } = error
    if (reason !== 'other-chain' && reason !== 'other-validators' && reason !== 'bad-signature') throw error
    if (isSignedByKnown(trust, (first as { finalization: unknown }).finalization)) throw error
    // An unknown validator set could mean that a link is missing, but not in the first link, which the genesis
    // validators sign. There it means that the proof is from another chain.
    const isOther = reason === 'other-validators' && hasField(first, 'set')
    throw new ProofRefused(isOther ? 'other-chain' : reason, `${detail}; ${otherGenesisHint}`)
  }
}
