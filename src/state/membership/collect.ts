// Signs change requests, collects their signatures, and reports whose are missing.
import { encodeReadyBody, rulesOf } from '../../core/codec/index.ts'
import { createSigner, signingInput, verifySignature } from '../../core/crypto/native/index.ts'
import { HomeError } from '../home/home-error.ts'
import { powerOf } from '../../core/quorum/index.ts'
import { readyWindowOf } from '../../core/sequencing/index.ts'
import type {
  FaultModel,
  PublicKey,
  SetApproval,
  SetChange,
  SetReady,
  SetSignatureKind,
  ValidatorIndex,
  ValidatorSet,
} from '../../core/types/index.ts'
import { atCurrentRate } from '../../util/rate-text.ts'
import { incomingOf } from './difference.ts'
import type { RequestFile, SignatureFile } from './files.ts'

export { encodeSetChange } from '../../core/codec/index.ts'
export { readyWindowMs, validatorsNamespace } from '../../core/sequencing/index.ts'

/** A signature file and where it was found. */
export interface SignatureWithSource {
  readonly source: string
  readonly file: SignatureFile
}

export interface SignatureTally {
  readonly change: SetChange
  /** The voting power that has approved, and the power that a quorum needs. */
  readonly power: number
  readonly needed: number
  /** Current validators that have not approved. */
  readonly unsigned: readonly ValidatorIndex[]
  /** Incoming validators that have not confirmed that they are ready. */
  readonly unready: readonly ValidatorIndex[]
}

/** Verifies and counts a request's signatures.
 *  @throws HomeError 'wrong-file' for a signature of a different request or by the wrong key. */
export function collectSignatures({
  found,
  ...rest
}: {
  readonly request: RequestFile
  readonly found: readonly SignatureWithSource[]
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
}): SignatureTally {
  for (const { source, file } of found) requireSigned(rest.request, file, source)
  return tallySignatures({ ...rest, signatures: found.map(({ file }) => file) })
}

/** Like `collectSignatures`, for signatures that have been verified. */
export function tallySignatures({
  request: file,
  signatures,
  set,
  faultModel,
}: {
  readonly request: RequestFile
  readonly signatures: readonly SignatureFile[]
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
}): SignatureTally {
  const approvals = new Map<ValidatorIndex, SetApproval>()
  const ready = new Map<ValidatorIndex, SetReady>()
  for (const signature of signatures) {
    if (signature.kind === 'approval') approvals.set(signature.approval.validator, signature.approval)
    // If a validator has confirmed its readiness several times, the latest confirmation counts.
    else if ((ready.get(signature.ready.validator)?.time ?? 0) < signature.ready.time)
      ready.set(signature.ready.validator, signature.ready)
  }
  const { request, bytes } = file
  const { powers, thresholds } = rulesOf({ ...set, faultModel })
  const change = {
    request,
    requestBytes: bytes,
    approvals: sortedByValidator(approvals),
    ready: sortedByValidator(ready),
  }
  return {
    change,
    power: powerOf(powers, approvals.keys()),
    needed: thresholds.quorum,
    unsigned: powers.flatMap((power, index) => (power > 0 && !approvals.has(index) ? [index] : [])),
    unready: incomingOf(set, request).flatMap(({ index }) => (ready.has(index) ? [] : index)),
  }
}

export function approve(file: RequestFile, validator: ValidatorIndex, votingSeed: Uint8Array): SignatureFile {
  const signature = sign('set-approval', file, file.bytes, votingSeed)
  return { kind: 'approval', requestHash: file.hash, approval: { validator, signature } }
}

export function signReadiness(
  file: RequestFile,
  confirmation: Omit<SetReady, 'signature'>,
  votingSeed: Uint8Array,
): SignatureFile {
  const signature = sign('set-ready', file, encodeReadyBody(file.hash, confirmation), votingSeed)
  return { kind: 'ready', requestHash: file.hash, ready: { ...confirmation, signature } }
}

function sign(
  kind: SetSignatureKind,
  { genesisHash }: RequestFile,
  bytes: Uint8Array,
  votingSeed: Uint8Array,
): Uint8Array {
  return createSigner(votingSeed).sign(signingInput({ kind, genesisHash, bytes }))
}

/** @throws HomeError 'wrong-file' for a signature of a different request or by the wrong key. */
export function requireSigned(file: RequestFile, signature: SignatureFile, source: string): void {
  if (signature.requestHash !== file.hash)
    throw new HomeError('wrong-file', `${source}: signs a different request; ask for a signature of this one`)
  const validator = signerOf(signature)
  const key = file.request.validators[validator]?.votingKey
  if (key !== undefined && isSignedBy(key, file, signature)) return
  throw new HomeError(
    'wrong-file',
    `${source}: not a valid signature of validator ${validator}; ask for it again`,
  )
}

export function approversOf({ change }: SignatureTally): ValidatorIndex[] {
  return change.approvals.map(({ validator }) => validator)
}

export function signerOf(signature: SignatureFile): ValidatorIndex {
  return signature.kind === 'approval' ? signature.approval.validator : signature.ready.validator
}

export function isSignedBy(
  publicKey: PublicKey,
  { genesisHash, bytes, hash }: Omit<RequestFile, 'request'>,
  signed: SignatureFile,
): boolean {
  const [kind, body, { signature }] =
    signed.kind === 'approval'
      ? (['set-approval', bytes, signed.approval] as const)
      : (['set-ready', encodeReadyBody(hash, signed.ready), signed.ready] as const)
  return verifySignature({ publicKey, message: signingInput({ kind, genesisHash, bytes: body }), signature })
}

function sortedByValidator<T extends { readonly validator: ValidatorIndex }>(
  byIndex: ReadonlyMap<ValidatorIndex, T>,
): T[] {
  return [...byIndex.values()].sort((a, b) => a.validator - b.validator)
}

/** Returns the sentence that tells an incoming validator how long its readiness confirmation lasts. */
export function readinessNote(set: { readonly eraBlocks: number }, blocksPerDay: number | undefined): string {
  const blocks = readyWindowOf(set)
  return `This confirmation is valid for ${blocks} blocks${atCurrentRate(blocks, blocksPerDay)} or one hour, whichever ends first; submit the request within that time.`
}
