// Verifies a proof that a client presents, against the validator set that this node has for its block.
import { sha256, verifySignature } from '../../../core/crypto/native/index.ts'
import type { ValidatorSetView } from '../../api/index.ts'
import { verifyFinality } from '../../../proofs/index.ts'
import { trustedSet, withSets } from '../../../proofs/trust.ts'
import type { Genesis, Height, MessageId } from '../../../core/types/index.ts'

interface ProvenPosition {
  readonly id: MessageId
  readonly height: Height
  readonly index: number
}

/** What a finality proof proves; undefined if it is invalid, or of another set's block. */
export function provenPosition(
  proof: Uint8Array,
  genesis: Genesis,
  { from, set }: Pick<ValidatorSetView, 'from' | 'set'>,
): ProvenPosition | undefined {
  const trust = withSets({ genesis, sha256, verifySignature }, [trustedSet(genesis, from, set)])
  const verdict = verifyFinality({ trust, proof })
  return verdict.ok
    ? { id: verdict.id, height: verdict.block.header.height, index: verdict.index }
    : undefined
}
