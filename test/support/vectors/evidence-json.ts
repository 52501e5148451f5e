import { encodeEvidence, toBase64 } from '../../../src/core/codec/index.ts'
import { proofTypes } from '../../../src/proofs/formats.ts'
import type { Evidence } from '../../../src/core/types/index.ts'

/** The proof that `/v1/evidence` gives. */
export const evidenceJson = (evidence: Evidence) => ({
  type: proofTypes.evidence,
  evidence: toBase64(encodeEvidence(evidence)),
})
