// Messages for the protocol itself, in namespaces that begin with `diseq/` (protocol §3.7). Blocks skip invalid ones
// like duplicates, and HTTP refuses them.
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
import { type ChangePlace, checkSetChange } from './set-change.ts'

export { isReserved } from '../codec/index.ts'

export const evidenceNamespace = 'diseq/evidence'
export const validatorsNamespace = 'diseq/validators'

/** The one message that carries this evidence. It is as large as its payloads: two pool commitments of K entries need a
 *  `maxMessageBytes` of about 80·K + 300. */
export function messageOfEvidence(evidence: Evidence): Message {
  return { namespace: evidenceNamespace, data: encodeEvidence(evidence), timestamp: 0 }
}

/** Reads the evidence in a message, or says why there is none. Only one form is accepted; otherwise the same evidence
 *  could fill many messages. Signatures are not checked here. */
export function evidenceOfMessage(message: Message): Decoded<Evidence> {
  if (message.namespace !== evidenceNamespace)
    return { ok: false, reason: `namespace is not ${evidenceNamespace}` }
  if (message.timestamp !== 0) return { ok: false, reason: 'evidence must have timestamp 0' }
  if (message.expiresAt !== undefined) return { ok: false, reason: 'evidence does not expire' }
  return decodeEvidence(message.data)
}

/** A message that carries a request for another validator set.
 *  @param timestamp another number for each attempt: a block that could not take it has its batch for good. */
export function messageOfSetChange(change: SignedRequest, timestamp: number): Message {
  return { namespace: validatorsNamespace, data: encodeSetChange(change), timestamp }
}

/** Reads the request in a message, or says why there is none. Signatures are not checked here. */
export function setChangeOfMessage(message: Message): Decoded<SetChange> {
  const misfit = misfitOfRequest(message)
  return misfit === undefined ? decodeSetChange(message.data) : { ok: false, reason: misfit }
}

/** As `setChangeOfMessage`, without decoding the request, so that it costs little, no matter who wrote the message. */
export function signedRequestOfMessage(message: Message): Decoded<SignedRequest> {
  const misfit = misfitOfRequest(message)
  return misfit === undefined ? decodeSignedRequest(message.data) : { ok: false, reason: misfit }
}

function misfitOfRequest({ namespace, expiresAt }: Message): string | undefined {
  if (namespace !== validatorsNamespace) return `namespace is not ${validatorsNamespace}`
  return expiresAt === undefined ? undefined : 'a request does not expire by height'
}

/** Reason why the next block may not have a message in a reserved namespace; undefined if it may.
 *  @param message for which `isReserved` is true.
 *  @param isConvicted whether the chain has evidence against the validator: only the first is valid.
 *  @param place the block that a request for another validator set would be in. Without it none is valid. */
export function checkReservedMessage({
  message,
  genesis,
  isConvicted,
  verify,
  place,
}: {
  readonly message: Message
  readonly genesis: Pick<Genesis, 'validators' | 'faultModel'>
  readonly isConvicted: (validator: ValidatorIndex) => boolean
  readonly verify: VerifySigned
  readonly place?: ChangePlace
}): string | undefined {
  if (message.namespace === validatorsNamespace && place !== undefined) {
    const change = signedRequestOfMessage(message)
    return change.ok ? checkSetChange({ change: change.value, place, verify }) : change.reason
  }
  if (message.namespace !== evidenceNamespace) return `${message.namespace} is reserved for the protocol`
  const evidence = evidenceOfMessage(message)
  if (!evidence.ok) return evidence.reason
  const { validator } = evidence.value
  if (isConvicted(validator)) return `evidence against validator ${validator} is already in the chain`
  const checked = checkEvidence({ evidence: evidence.value, genesis, verify })
  return checked.ok ? undefined : `evidence against validator ${validator}: ${checked.rejected}`
}
