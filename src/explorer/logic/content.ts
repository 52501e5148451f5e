// Interprets message data that has a known structure: signed envelopes, change requests, evidence and sealed messages.
import { mayBeSplitBlob, withoutRequestHeader } from '../../client/consumer/content.ts'
import { verifySignedMessage } from '../../client/index.ts'
import {
  decodeAnswer,
  decodeCall,
  decodeEnvelope,
  decodeSealed,
  decodeSetChange,
  messageIdOf,
  sealedKindOf,
} from '../../core/codec/index.ts'
import { namesOf } from '../../state/membership/names.ts'
import type { Trust } from '../../proofs/index.ts'
import type { Message, SetChange, SetPlan } from '../../core/types/index.ts'
import { visibleName } from './names.ts'
import { timeText } from './times.ts'

export interface Content {
  /** The signed content if there is a sender, otherwise the message's data. */
  readonly data: Uint8Array
  readonly sender?: string
  /** In hex, if the signed content is a replica's request. */
  readonly requestKeyHash?: string
  /** Why a message that claims a sender has none. */
  readonly senderError?: { readonly label: string; readonly detail: string }
  /** Set for protocol messages, which are displayed as a summary instead of bytes. */
  readonly summary?: Summary | undefined
}

export interface Summary {
  readonly label: string
  readonly text: string
  readonly details?: readonly (readonly [name: string, value: string])[]
  /** Id of the sealed message that this one refers to. */
  readonly sealedId?: string
  /** The deadline, if this is a sealed message. */
  readonly opensAt?: number
}

const changeRequestNamespace = 'diseq/validators'
const evidenceNamespace = 'diseq/evidence'

/** A cheap test for whether `decodeContent` may find anything. */
export function isStructured(message: Message): boolean {
  const { namespace, data } = message
  return (
    mayBeSplitBlob(message) ||
    namespace === changeRequestNamespace ||
    namespace === evidenceNamespace ||
    decodeEnvelope(data) !== undefined ||
    sealedKindOf(data) !== undefined
  )
}

/** @param height the message's block, or the next block if it is pending. */
export function decodeContent(
  trust: Trust,
  { message, height }: { message: Message; height: number },
): Content {
  const { data, namespace } = message
  if (namespace === evidenceNamespace)
    return { data, summary: { label: 'evidence', text: 'of double-signing' } }
  if (mayBeSplitBlob(message))
    return {
      data,
      summary: { label: 'empty', text: 'may stand for a split blob, which the blob API returns' },
    }
  const change = namespace === changeRequestNamespace ? decodeSetChange(data) : undefined
  if (change?.ok) {
    const before = trust.sets.findLast(({ set }) => set.number === change.value.request.number - 1)?.set
    return { data, summary: summarizeChange(change.value, before) }
  }
  const verdict = verifySignedMessage({ trust, message, height })
  if (!verdict.ok)
    return verdict.reason === 'not-signed'
      ? { data, summary: summarizeSealed(trust, data) }
      : { data, senderError: { label: verdict.reason.replace('-', ' '), detail: verdict.detail } }
  // Requests to open and decryption shares count only if unsigned.
  const summary =
    sealedKindOf(verdict.content) === 'sealed' ? summarizeSealed(trust, verdict.content) : undefined
  const { content, ...request } = withoutRequestHeader(verdict.content)
  return { data: content, sender: verdict.sender, ...request, summary }
}

/** Goes by the format alone: anyone can send these bytes. */
function summarizeSealed({ sha256 }: Trust, data: Uint8Array): Summary | undefined {
  switch (sealedKindOf(data)) {
    case 'sealed': {
      const opensAt = new Date(decodeSealed(data)?.opensAt || Number.NaN)
      return Number.isNaN(opensAt.getTime())
        ? undefined
        : { label: 'sealed', text: `opens ${timeText(opensAt.getTime())}`, opensAt: opensAt.getTime() }
    }
    case 'call': {
      const sealed = decodeCall(data)
      const label = 'request to open'
      return sealed === undefined
        ? { label, text: 'for all messages that are due' }
        : referenceTo(label, messageIdOf(sealed, sha256))
    }
    case 'answer': {
      const answer = decodeAnswer(data)
      if (answer === undefined) return undefined
      const label = 'complaint' in answer ? 'complaint' : 'decryption share'
      return {
        ...referenceTo(label, answer.id),
        details: [['Validator index', `${answer.validator} (claimed)`]],
      }
    }
    default:
      return undefined
  }
}

function referenceTo(label: string, sealedId: string): Summary {
  return { label, text: `for message ${sealedId.slice(0, 8)}…`, sealedId }
}

/** @param before the set that the request replaces, if known. */
function summarizeChange({ request, approvals }: SetChange, before: SetPlan | undefined): Summary {
  const nameOf = (index: number) => visibleName(namesOf(request, [index]))
  const changes =
    before === undefined
      ? []
      : [...powerChanges(before, request, nameOf), ...parameterChanges(before, request)]
  const members = request.validators.flatMap(({ power }, index) =>
    power > 0 ? `${nameOf(index)} (${power})` : [],
  )
  return {
    label: 'change request',
    text: changes.join('; ') || `validator set ${request.number}`,
    details: [
      ['Validator set', String(request.number)],
      ['Validators (power)', members.join(', ')],
      ['Approved by', approvals.map(({ validator }) => nameOf(validator)).join(', ')],
      ['Valid until', timeText(request.until)],
    ],
  }
}

function powerChanges(before: SetPlan, after: SetPlan, nameOf: (index: number) => string): string[] {
  return after.validators.flatMap(({ power }, index) => {
    const previous = before.validators[index]?.power ?? 0
    if (power === previous) return []
    if (previous === 0) return `add ${nameOf(index)} with power ${power}`
    return power === 0 ? `remove ${nameOf(index)}` : `power of ${nameOf(index)} ${previous} → ${power}`
  })
}

function parameterChanges(before: SetPlan, after: SetPlan): string[] {
  const previous = parametersOf(before)
  return Object.entries(parametersOf(after)).flatMap(([name, value]) =>
    value === previous[name] ? [] : `${name} ${previous[name]} → ${value}`,
  )
}

function parametersOf({ limits, eraBlocks, protocol }: SetPlan): Record<string, number> {
  return { ...limits, eraBlocks, protocol }
}
