// Equivocation evidence: decides whether two signed payloads prove that a validator double-signed (protocol §2, §3.7).
// Compares the signed content, not the signature bytes. Used when consensus detects a conflict, when evidence enters
// the pool, and when a block is computed.
import {
  commitmentEntryBytes,
  compareBytes,
  decodePoolCommitment,
  decodeProposalBody,
  decodeVoteBody,
} from '../codec/index.ts'
import type {
  BlockId,
  Evidence,
  FaultModel,
  Genesis,
  Height,
  PublicKey,
  SetSignatureKind,
  SignedKind,
  SignedPayload,
  ValidatorIndex,
  View,
} from '../types/index.ts'

/** Kinds of equivocation. No honest validator signs such a pair. */
export type Conflict =
  | 'pool-commitments'
  | 'proposals'
  | 'notarizes'
  | 'finalizes'
  | 'finalize-and-nullify'
  /** Finalize votes for different blocks in two views (protocol J1s). A conflict only in the synchronous fault model:
   *  in the other models, an honest validator may sign both votes. */
  | 'finalizes-of-a-height'

type EvidenceFault = 'unknown-validator' | 'not-canonical' | 'no-conflict' | 'bad-signature'

/** Whether `signature` is valid for `key` over `bytes`, in the signing domain of `kind` and the chain's genesis. */
export type VerifySigned = (signed: {
  readonly kind: SignedKind | SetSignatureKind | 'ethereum-address'
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
  readonly key: PublicKey
}) => boolean

/** The most entries that any genesis allows in a pool commitment. A commitment that exceeds this chain's own limit
 *  still counts as evidence, because the validator signed it. */
const anyEntriesMax = Math.floor((1024 * 1024) / commitmentEntryBytes)

/** Returns the conflict between two payloads from one validator, in either order. Undefined if an honest validator
 *  could have signed both (such as notarize and nullify in one view), or if either is malformed. */
export function conflictOf(
  first: SignedPayload,
  second: SignedPayload,
  faultModel: FaultModel,
): Conflict | undefined {
  const a = statementOf(first)
  const b = statementOf(second)
  if (a === undefined || b === undefined || a.height !== b.height) return undefined
  if (a.kind === 'pool-commitment' && b.kind === 'pool-commitment') {
    return compareBytes(first.bytes, second.bytes) === 0 ? undefined : 'pool-commitments'
  }
  if (a.view !== b.view) {
    const areFinalizes = a.kind === 'finalize' && b.kind === 'finalize' && a.blockId !== b.blockId
    return areFinalizes && faultModel === 'synchronous' ? 'finalizes-of-a-height' : undefined
  }
  const isFinalizeAndNullify =
    (a.kind === 'finalize' && b.kind === 'nullify') || (a.kind === 'nullify' && b.kind === 'finalize')
  if (isFinalizeAndNullify) return 'finalize-and-nullify'
  if (a.kind !== b.kind || a.blockId === b.blockId) return undefined
  return conflictOfTwoBlocks(a.kind)
}

/** Builds evidence from two payloads, which it sorts bytewise; undefined if they do not conflict. The caller must
 *  verify their signatures. */
export function makeEvidence({
  validator,
  payloads: [a, b],
  faultModel,
}: {
  readonly validator: ValidatorIndex
  readonly payloads: readonly [SignedPayload, SignedPayload]
  readonly faultModel: FaultModel
}): Evidence | undefined {
  const height = statementOf(a)?.height
  if (height === undefined || conflictOf(a, b, faultModel) === undefined) return undefined
  const [first, second] = compareBytes(a.bytes, b.bytes) < 0 ? [a, b] : [b, a]
  return { validator, height, first, second }
}

/** Checks whether evidence convicts a validator. Does not check whether the chain already has evidence against that
 *  validator.
 *  @param genesis its `validators` must be the full list from the newest validator set. That list serves for evidence
 *  of any height, because indexes and keys are permanent. */
export function checkEvidence({
  evidence,
  genesis,
  verify,
}: {
  readonly evidence: Evidence
  readonly genesis: Pick<Genesis, 'validators' | 'faultModel'>
  readonly verify: VerifySigned
}):
  | { readonly ok: true; readonly conflict: Conflict }
  | { readonly ok: false; readonly rejected: EvidenceFault } {
  const { first, second } = evidence
  const key = genesis.validators[evidence.validator]?.votingKey
  if (key === undefined) return { ok: false, rejected: 'unknown-validator' }
  // Anyone can fabricate two large commitments, so verify the signatures before paying to decode them.
  if (!verify({ ...first, key }) || !verify({ ...second, key }))
    return { ok: false, rejected: 'bad-signature' }
  const conflict = conflictOf(first, second, genesis.faultModel)
  if (conflict === undefined) return { ok: false, rejected: 'no-conflict' }
  const isCanonical =
    compareBytes(first.bytes, second.bytes) < 0 && statementOf(first)?.height === evidence.height
  return isCanonical ? { ok: true, conflict } : { ok: false, rejected: 'not-canonical' }
}

interface Statement {
  readonly kind: SignedKind
  readonly height: Height
  /** Absent for a pool commitment, of which there is one per height. */
  readonly view?: View
  readonly blockId?: BlockId
}

/** The statement in a payload; undefined unless its bytes decode as its kind. */
function statementOf(payload: SignedPayload): Statement | undefined {
  const { kind, bytes, signature } = payload
  if (kind === 'pool-commitment') {
    const decoded = decodePoolCommitment({ validator: 0, bytes, signature }, anyEntriesMax)
    return decoded.ok ? { kind, height: decoded.value.height } : undefined
  }
  if (kind === 'proposal') {
    const decoded = decodeProposalBody(bytes)
    return decoded.ok ? { kind, ...decoded.value } : undefined
  }
  const decoded = decodeVoteBody(bytes)
  return decoded.ok && decoded.value.kind === kind ? decoded.value : undefined
}

function conflictOfTwoBlocks(kind: SignedKind): Conflict | undefined {
  switch (kind) {
    case 'proposal':
      return 'proposals'
    case 'notarize':
      return 'notarizes'
    case 'finalize':
      return 'finalizes'
    case 'nullify':
    case 'pool-commitment':
      return undefined
  }
}
