// Verifies equivocation evidence offline, from any source: two conflicting statements signed by one validator.
import { decodeEvidence } from '../core/codec/index.ts'
import { signingInput } from '../core/crypto/domain.ts'
import { type Conflict, checkEvidence } from '../core/sequencing/evidence.ts'
import type { Evidence, Height, ValidatorIndex } from '../core/types/index.ts'
import { proofTypes } from './formats.ts'
import { base64Of, fieldsOf } from './json.ts'
import { ensure } from './refusals.ts'
import { newestOf, type Trust } from './trust.ts'

/** Larger than two pool commitments of any genesis. */
const maxEvidenceBytes = 3 * 1024 * 1024

export interface ProvenEvidence {
  readonly kind: 'evidence'
  readonly validator: ValidatorIndex
  readonly height: Height
  readonly conflict: Conflict
  readonly evidence: Evidence
}

export function readEvidence(trust: Trust, value: unknown): ProvenEvidence {
  const fields = fieldsOf(value, ['type', 'evidence'], 'the proof')
  ensure(fields.type === proofTypes.evidence, 'other-type')
  const decoded = decodeEvidence(base64Of(fields.evidence, maxEvidenceBytes, 'evidence'))
  ensure(decoded.ok, 'bad-evidence', decoded.ok ? undefined : decoded.reason)
  const evidence = decoded.value
  const verdict = checkEvidence({
    evidence,
    genesis: { validators: newestOf(trust).set.validators, faultModel: trust.genesis.faultModel },
    verify: ({ kind, bytes, signature, key }) => {
      const message = signingInput({ kind, genesisHash: trust.genesis.hash, bytes })
      return trust.verifySignature({ publicKey: key, message, signature })
    },
  })
  if (!verdict.ok && (verdict.rejected === 'unknown-validator' || verdict.rejected === 'bad-signature'))
    ensure(false, verdict.rejected)
  ensure(verdict.ok, 'bad-evidence', verdict.ok ? undefined : verdict.rejected)
  const { validator, height } = evidence
  return { kind: 'evidence', validator, height, conflict: verdict.conflict, evidence }
}
