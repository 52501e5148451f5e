// Signs change requests, collects their signatures, and reports whose are missing.
import { encodeReadyBody, rulesOf } from '../codec/index.ts'
import { createSigner, signingInput, verifySignature } from '../crypto/native/index.ts'
import { HomeError } from '../home/home-error.ts'
import { powerOf } from '../quorum/index.ts'
import { readyWindowOf } from '../sequencing/index.ts'
import type {
  FaultModel,
  Hash,
  PublicKey,
  SetApproval,
  SetChange,
  SetReady,
  SetSignatureKind,
  ValidatorIndex,
  ValidatorSet,
} from '../types/index.ts'
import { atCurrentRate } from '../util/rate-text.ts'
import type { RequestFile, SignatureFile } from './files.ts'

export { encodeSetChange } from '../codec/index.ts'
export { validatorsNamespace } from '../sequencing/index.ts'

/** A signature file and where it was found. */
export interface FoundSignature {
  readonly source: string
  readonly file: SignatureFile
}

interface Collected {
  readonly change: SetChange
  /** Voting power that has approved, and the power required. */
  readonly power: number
  readonly needed: number
  /** Current validators that have not approved. */
  readonly silent: readonly ValidatorIndex[]
  /** Incoming validators that have not declared themselves ready. */
  readonly unready: readonly ValidatorIndex[]
}

/** @throws HomeError 'wrong-file' for a signature of a different request or by the wrong key. */
export function collectSignatures({
  request: file,
  found,
  set,
  faultModel,
}: {
  readonly request: RequestFile
  readonly found: readonly FoundSignature[]
  readonly set: ValidatorSet
  readonly faultModel: FaultModel
}): Collected {
  const approvals = new Map<ValidatorIndex, SetApproval>()
  const ready = new Map<ValidatorIndex, SetReady>()
  for (const { source, file: signature } of found) {
    requireSigned(file, signature, source)
    if (signature.kind === 'approval') approvals.set(signature.approval.validator, signature.approval)
    // A validator's latest declaration wins.
    else if ((ready.get(signature.ready.validator)?.time ?? 0) < signature.ready.time)
      ready.set(signature.ready.validator, signature.ready)
  }
  const { request, bytes } = file
  const { powers, thresholds } = rulesOf({ ...set, faultModel })
  const change = { request, requestBytes: bytes, approvals: ascending(approvals), ready: ascending(ready) }
  return {
    change,
    power: powerOf(powers, approvals.keys()),
    needed: thresholds.quorum,
    silent: powers.flatMap((power, index) => (power > 0 && !approvals.has(index) ? [index] : [])),
    unready: request.validators.flatMap(({ power }, index) =>
      power > 0 && (powers[index] ?? 0) === 0 && !ready.has(index) ? [index] : [],
    ),
  }
}

/** The validator's index in the request, found by its voting key; undefined if it is not listed. */
export function ownIndex({ request }: RequestFile, votingSeed: Uint8Array): ValidatorIndex | undefined {
  const key = createSigner(votingSeed).publicKey
  const index = request.validators.findIndex(({ votingKey }) => votingKey === key)
  return index === -1 ? undefined : index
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

function requireSigned(file: RequestFile, signature: SignatureFile, source: string): void {
  if (signature.requestHash !== file.hash)
    throw new HomeError('wrong-file', `${source}: signs a different request; ask for a signature of this one`)
  const isApproval = signature.kind === 'approval'
  const { validator, signature: bytes } = isApproval ? signature.approval : signature.ready
  const key = file.request.validators[validator]?.votingKey
  const kind = isApproval ? 'set-approval' : 'set-ready'
  const signed = isApproval ? file.bytes : encodeReadyBody(file.hash, signature.ready)
  if (
    key !== undefined &&
    isSigned({ kind, key, bytes: signed, signature: bytes, genesisHash: file.genesisHash })
  )
    return
  throw new HomeError(
    'wrong-file',
    `${source}: not a valid signature of validator ${validator}; ask for it again`,
  )
}

function isSigned(signed: {
  readonly kind: SetSignatureKind
  readonly key: PublicKey
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
  readonly genesisHash: Hash
}): boolean {
  const { key, signature, ...input } = signed
  return verifySignature({ publicKey: key, message: signingInput(input), signature })
}

function ascending<T extends { readonly validator: ValidatorIndex }>(
  byIndex: ReadonlyMap<ValidatorIndex, T>,
): T[] {
  return [...byIndex.values()].sort((a, b) => a.validator - b.validator)
}

/** Tells an incoming validator how long its readiness confirmation lasts. */
export function readinessNote(set: { readonly eraBlocks: number }, blocksPerDay: number | undefined): string {
  const blocks = readyWindowOf(set)
  return `This confirmation is valid for ${blocks} blocks${atCurrentRate(blocks, blocksPerDay)} or one hour, whichever ends first; submit the request within that time.`
}
