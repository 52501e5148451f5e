// The frame verifier of a simulated process, which uses the validator sets known to that process.
import { sha256, sha256Hex, sha256OfAll } from '../core/crypto/native/index.ts'
import { FrameVerifier, type FrameVerifierOptions } from '../node/network/frames/verify.ts'
import { conflictOf } from '../core/sequencing/index.ts'
import type { SimulatedSchemes } from './schemes.ts'

/** @param options.good a signature cache shared by all processes in a run, so that each signature is verified once. */
export function createVerifier({
  schemes,
  ...options
}: Pick<FrameVerifierOptions, 'genesis' | 'sets' | 'good'> & {
  readonly schemes: SimulatedSchemes
}): FrameVerifier {
  return new FrameVerifier({
    ...options,
    crypto: { sha256, sha256Hex, sha256OfAll, verifySignature: schemes.verifySignature },
    convicts: ({ first, second }) => conflictOf(first, second, options.genesis.faultModel) !== undefined,
  })
}
