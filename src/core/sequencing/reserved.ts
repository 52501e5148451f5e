// System messages, in the reserved `diseq/` namespaces (protocol §3.7). A block skips an invalid system message just as
// it skips a duplicate. The HTTP API refuses invalid ones.
import {
  type Decoded,
  decodeEvidence,
  decodeSetChange,
  decodeSignedRequest,
  encodeEvidence,
  encodeSetChange,
  type SignedRequest,
} from '../codec/index.ts'
import type { Evidence, Genesis, Message, SetChange, ValidatorIndex } from '../types/index.ts'
import { checkEvidence, type VerifySigned } from './evidence.ts'
import { type ChangeContext, checkSetChange } from './set-change.ts'

export { isReserved } from '../codec/index.ts'

export const evidenceNamespace = 'diseq/evidence'
export const validatorsNamespace = 'diseq/validators'

/** The canonical message for this evidence of double-signing. The message is as large as the two signed payloads: two
 *  pool commitments of M entries need a `maxMessageBytes` of about 80·M + 300. */
export function messageOfEvidence(evidence: Evidence): Message {
  return { namespace: evidenceNamespace, data: encodeEvidence(evidence), timestamp: 0 }
}

/** Decodes the evidence in a message. Only the canonical form is accepted, so that the same evidence cannot fill many
 *  messages. Does not verify signatures. */
export function evidenceOfMessage(message: Message): Decoded<Evidence> {
  if (message.namespace !== evidenceNamespace)
    return { ok: false, reason: `namespace is not ${evidenceNamespace}` }
  if (message.timestamp !== 0) return { ok: false, reason: 'evidence must have timestamp 0' }
  if (message.expiresAt !== undefined) return { ok: false, reason: 'evidence does not expire' }
  return decodeEvidence(message.data)
}

/** Wraps a validator set change request in a message.
 *  @param timestamp must differ on each retry. A batch stays in the chain even if its block skipped the request, so an
 *  identical batch would be dropped as a duplicate. */
export function messageOfSetChange(change: SignedRequest, timestamp: number): Message {
  return { namespace: validatorsNamespace, data: encodeSetChange(change), timestamp }
}

/** Decodes the change request in a message. Does not verify signatures. */
export function setChangeOfMessage(message: Message): Decoded<SetChange> {
  const envelopeError = checkRequestEnvelope(message)
  return envelopeError === undefined ? decodeSetChange(message.data) : { ok: false, reason: envelopeError }
}

/** Like `setChangeOfMessage`, but leaves the request undecoded, so it is cheap even on untrusted input. */
export function signedRequestOfMessage(message: Message): Decoded<SignedRequest> {
  const envelopeError = checkRequestEnvelope(message)
  return envelopeError === undefined
    ? decodeSignedRequest(message.data)
    : { ok: false, reason: envelopeError }
}

function checkRequestEnvelope({ namespace, expiresAt }: Message): string | undefined {
  if (namespace !== validatorsNamespace) return `namespace is not ${validatorsNamespace}`
  return expiresAt === undefined ? undefined : 'a request does not expire by height'
}

/** Returns why the next block may not include a message in a reserved namespace, or undefined if it may.
 *  @param message must satisfy `isReserved`.
 *  @param isConvicted whether the chain already has evidence against the validator, which makes further evidence
 *  invalid.
 *  @param changeContext the block that would include a change request. If absent, no change request is valid. */
export function checkReservedMessage({
  message,
  genesis,
  isConvicted,
  verify,
  changeContext,
}: {
  readonly message: Message
  readonly genesis: Pick<Genesis, 'validators' | 'faultModel'>
  readonly isConvicted: (validator: ValidatorIndex) => boolean
  readonly verify: VerifySigned
  readonly changeContext?: ChangeContext
}): string | undefined {
  if (message.namespace === validatorsNamespace && changeContext !== undefined) {
    const change = signedRequestOfMessage(message)
    return change.ok
      ? checkSetChange({ change: change.value, changeContext, verify })
      : malformed(message, change.reason)
  }
  if (message.namespace !== evidenceNamespace) return `${message.namespace} is reserved for the protocol`
  const evidence = evidenceOfMessage(message)
  if (!evidence.ok) return malformed(message, evidence.reason)
  const { validator } = evidence.value
  if (isConvicted(validator)) return `evidence against validator ${validator} is already in the chain`
  const checked = checkEvidence({ evidence: evidence.value, genesis, verify })
  return checked.ok ? undefined : `evidence against validator ${validator}: ${checked.rejected}`
}

/** The usual cause is an application that has chosen such a namespace, which the decoder's reason alone would not reveal. */
function malformed({ namespace }: Message, reason: string): string {
  return `${namespace} is reserved for the protocol, and this message is not in its format (${reason})`
}
