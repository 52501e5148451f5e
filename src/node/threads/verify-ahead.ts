// Pre-verifies blocks from block sync on a worker thread while the main thread applies earlier ones. Valid signatures are
// cached in the network's verifier. Anything else is verified when the block is applied, as it would be without the
// worker, so this is purely an optimization.
import type { FinalBlock } from '../../core/codec/index.ts'
import type { FrameVerifier } from '../network/frames/verify.ts'
import type { VerifyingThread } from './verifying-thread.ts'

/** Resolves when the block has been pre-verified. */
export async function verifyAhead(
  final: FinalBlock,
  verifier: FrameVerifier,
  thread: Pick<VerifyingThread, 'find'>,
): Promise<void> {
  const wanted = verifier.unverifiedOf(final)
  if (wanted.length === 0) return
  const findings = await thread.find({ signatures: wanted.map(({ signed }) => signed) })
  verifier.remember(wanted.filter((_, at) => findings?.holds[at] === true))
}
