// The verifier of a simulated process. It judges by the validator sets that this process knows.
import { sha256, sha256Hex } from '../crypto/native/index.ts'
import { FrameVerifier, type FrameVerifierOptions } from '../network/frames/verify.ts'
import { conflictOf } from '../sequencing/index.ts'
import type { SimulatedSchemes } from './schemes.ts'

/** @param options.good all processes of a run share it, so each signature is verified once. */
export function createVerifier({
  schemes,
  ...options
}: Pick<FrameVerifierOptions, 'genesis' | 'sets' | 'good'> & {
  readonly schemes: SimulatedSchemes
}): FrameVerifier {
  return new FrameVerifier({
    ...options,
    crypto: { sha256, sha256Hex, verifySignature: schemes.verifySignature },
    convicts: ({ first, second }) => conflictOf(first, second, options.genesis.faultModel) !== undefined,
  })
}
