// Verifies headers and their finalizations, the part common to all proofs.
import { decodeCertificate, encodeVoteBody } from '../core/codec/index.ts'
import { signingInput } from '../core/crypto/domain.ts'
import { isQuorum, powerOf } from '../core/quorum/index.ts'
import type { Finalization, Height, TimeMs, ValidatorIndex, ValidatorSet, View } from '../core/types/index.ts'
import { requireCheckpoint, requireChild, trustedBlockOf, untiedOf } from './anchor.ts'
import { decodedHeader, type ProvenHeader } from './header.ts'
import { base64Of, fieldsOf, listOf } from './json.ts'
import { ensure } from './refusals.ts'
import { newestOf, setAt, type Trust, type TrustedBlock } from './trust.ts'

/** Larger than any certificate of a valid genesis. */
const maxFinalizationBytes = 64 * 1024
/** Maximum headers in a proof. Nodes send fewer at a time. */
export const maxHeaders = 10_000

/** View and signers of a finalization. */
export interface ProvenFinality {
  readonly view: View
  /** Ascending. */
  readonly signers: readonly ValidatorIndex[]
  readonly power: number
  /** Synchronous model only: the voting power that would be provably Byzantine if another block were also final at this
   *  height, regardless of message delays. While the delay bound holds, no other block can be final. */
  readonly liarsNeeded?: number
}

/** The header of a final block. */
export interface FinalBlockHeader extends ProvenHeader {
  readonly time: TimeMs
  readonly finality: ProvenFinality
  /** Present if the block is older than the checkpoint. No hash links tie it to the checkpoint, so the verdict assumes
   *  that the checkpoint's validators have signed no other history. */
  readonly isUntied?: true
}

/** Reads a header with its finalization. */
export function readFinalHeader(trust: Trust, value: unknown, at: string): FinalBlockHeader {
  const fields = fieldsOf(value, ['header', 'finalization'], at)
  return finalised(trust, readHeader(trust, fields.header), fields.finalization)
}

/** Verifies the finalization for an already validated header. This costs a quorum of signature checks, so callers check
 *  the rest of the proof first. */
export function finalised(trust: Trust, proven: ProvenHeader, finalization: unknown): FinalBlockHeader {
  const finality = readFinality(trust, finalization, proven)
  return { ...proven, time: proven.header.time, finality, ...untiedOf(trust, proven) }
}

type Headers = readonly [ProvenHeader, ...ProvenHeader[]]

/** Reads one or more headers. The caller must link each to the next. */
export function readUnlinkedHeaders(trust: Trust, value: unknown): Headers {
  const [first, ...others] = listOf(value, maxHeaders, 'headers').map((item) => readHeader(trust, item))
  ensure(first !== undefined, 'malformed', 'headers is empty')
  return [first, ...others]
}

/** Requires that each header is the parent of the next. */
export function requireLinked(trust: Trust, [first, ...others]: Headers): void {
  let previous = first
  for (const next of others) {
    requireChild(trustedBlockOf(trust, previous), next, 'broken-link')
    previous = next
  }
}

/** The caller's requirements for a range of headers. */
export interface RangeClaim {
  /** The first height. */
  readonly from?: Height | undefined
  /** The last height. */
  readonly to?: Height | undefined
  /** The block before the first. */
  readonly trusted?: TrustedBlock | undefined
}

export function requireRange(headers: readonly ProvenHeader[], { from, to, trusted }: RangeClaim): void {
  const first = headers[0]?.header.height
  ensure(from === undefined || from === first, 'other-range', `it starts with ${first}`)
  const last = headers.at(-1)?.header.height
  ensure(to === undefined || to === last, 'other-range', `it ends with ${last}`)
  if (trusted !== undefined && headers[0] !== undefined)
    requireChild(trusted, headers[0], 'not-after-trusted')
}

/** Reads a header of this chain and checks that it names the trusted validator set for its height. Its id is the hash
 *  of its exact bytes. */
export function readHeader(trust: Trust, value: unknown): ProvenHeader {
  const proven = decodedHeader(trust, value)
  const { height, validatorsHash } = proven.header
  ensure(validatorsHash === setAt(trust, height)?.set.hash, 'other-validators', `height ${height}`)
  requireCheckpoint(trust, proven)
  return proven
}

/** Checks that a quorum voted to finalize this block and that every signature is valid. Cheap checks come first. */
function readFinality(trust: Trust, value: unknown, { id, header }: ProvenHeader): ProvenFinality {
  const decoded = decodeCertificate(base64Of(value, maxFinalizationBytes, 'finalization'))
  ensure(decoded.ok, 'bad-finalization', decoded.ok ? undefined : decoded.reason)
  const certificate = decoded.value
  ensure(certificate.kind === 'finalization', 'bad-finalization', 'it is another kind of certificate')
  ensure(certificate.height === header.height, 'other-height')
  ensure(certificate.blockId === id, 'other-block')
  ensure(certificate.view >= header.view, 'early-view')
  const { set, powers, thresholds } = setAt(trust, header.height) ?? newestOf(trust)
  const signers = certificate.signatures.map(({ validator }) => validator)
  const unknown = signers.find((validator) => !powers[validator])
  ensure(unknown === undefined, 'unknown-validator', `validator ${unknown}`)
  const power = powerOf(powers, signers)
  ensure(isQuorum(thresholds, power), 'no-quorum', `${power} of ${thresholds.quorum}`)
  const holds = signatureCheck(trust, set, certificate)
  for (const signed of certificate.signatures)
    ensure(holds(signed), 'bad-signature', `of validator ${signed.validator}`)
  const { view } = certificate
  if (trust.genesis.faultModel !== 'synchronous') return { view, signers, power }
  // Any other finalization has at least a quorum Q of the total power W, so the signers of the two overlap in at least
  // power + Q − W. That equals power − faultyMax, because Q = W − faultyMax.
  return { view, signers, power, liarsNeeded: power - thresholds.faultyMax }
}

/** Whether any signature of a finalization is by a trusted validator, on this chain. */
export function isSignedByKnown(trust: Trust, value: unknown): boolean {
  const decoded = decodeCertificate(base64Of(value, maxFinalizationBytes, 'finalization'))
  if (!decoded.ok || decoded.value.kind !== 'finalization') return false
  return decoded.value.signatures.some(signatureCheck(trust, newestOf(trust).set, decoded.value))
}

function signatureCheck(
  { genesis, verifySignature }: Trust,
  { validators }: ValidatorSet,
  { height, view, blockId }: Finalization,
): (signed: Finalization['signatures'][number]) => boolean {
  const bytes = encodeVoteBody({ kind: 'finalize', height, view, blockId })
  const message = signingInput({ kind: 'finalize', genesisHash: genesis.hash, bytes })
  return ({ validator, signature }) => {
    const publicKey = validators[validator]?.votingKey
    return publicKey !== undefined && verifySignature({ publicKey, message, signature })
  }
}
