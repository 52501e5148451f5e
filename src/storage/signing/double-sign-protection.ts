// Rules of the signing record: the statements that a validator may sign after its earlier ones (protocol §6.2). They
// depend only on the signed bytes, not on the state of the node.
import { bodyTags, decodeAll, decodeProposalBody, decodeVoteBody } from '../../codec/index.ts'
import type { BlockId, FaultModel, Height, SignedKind, View } from '../../types/index.ts'

export interface SigningRequest {
  readonly kind: SignedKind
  /** The exact bytes to sign: `encodePoolCommitmentBody`, `encodeVoteBody` or `encodeProposalBody`. */
  readonly bytes: Uint8Array
}

/** Height, view and block of a request. */
export type SigningSubject =
  | { readonly kind: 'pool-commitment'; readonly height: Height }
  | { readonly kind: 'nullify'; readonly height: Height; readonly view: View }
  | {
      readonly kind: 'notarize' | 'finalize' | 'proposal'
      readonly height: Height
      readonly view: View
      readonly blockId: BlockId
    }

/** One signature in the record. */
export interface RecordedSignature {
  /** Running number, from 1. */
  readonly number: number
  readonly subject: SigningSubject
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}

/** The reason why nothing is signed until an operator decides. Either the record was exported, so another home may sign
 *  with the key, or somebody saw a signature of the key that this record lacks, so another process does sign with
 *  it. */
export type SigningHalt = 'exported' | 'used-elsewhere'

/** Others may have signatures of the key that this record lacks, so nothing is signed until the gap is closed (D3). */
export interface Gap {
  /** Eight random bytes in hex. What closes the gap names it, and closes no other. */
  readonly name: string
  /** The operator has decided that the others whom the node reaches are enough. */
  readonly isDecided: boolean
  /** The operator knows that the key never signed from this height on (`--from`). Counts as `isDecided` once the chain is
   *  there. */
  readonly unsignedFrom?: Height | undefined
}

/** The operator's word about a gap. */
export type RecoveryDecision = Omit<Gap, 'name'>

/** Whether the operator's word lets a validator go on at the height that it works on (protocol D9). */
export function isDecidedAt({ isDecided, unsignedFrom }: RecoveryDecision, next: Height): boolean {
  return isDecided || (unsignedFrom !== undefined && unsignedFrom <= next)
}

export type RefusalCode =
  /** The bytes are not of their kind. */
  | 'malformed'
  /** The record may lack signatures that others have (`Gap`). */
  | 'gap'
  /** The record does not know all signatures of this height. */
  | 'forgotten'
  /** The record has another pool commitment of this height. */
  | 'second-commitment'
  /** The record has another notarize, finalize or proposal of this view, for another block. */
  | 'second-in-view'
  /** The record has a finalize of this height for another block. Only in the synchronous model (protocol D3s). */
  | 'second-finalized'
  | 'finalize-after-nullify'
  | 'nullify-after-finalize'
  /** An operator has to decide first (`SigningHalt`). */
  | 'halted'
  /** A write to the record failed, so its content is unknown until it is opened again. */
  | 'record-failed'
  /** This process has given the record back. */
  | 'closed'

export interface Refused {
  readonly kind: 'refused'
  readonly code: RefusalCode
  /** The refused request, if its bytes could be read. */
  readonly asked?: SigningSubject
  /** The earlier signature that forbids it, if it is a single one. */
  readonly signed?: SigningSubject
}
export type Verdict =
  | { readonly kind: 'new'; readonly subject: SigningSubject }
  | { readonly kind: 'recorded'; readonly entry: RecordedSignature }
  | Refused

/** The record does not allow a signature. Nothing was signed. */
export class SigningRefused extends Error {
  override readonly name = 'SigningRefused'
  readonly code: RefusalCode
  readonly asked: SigningSubject | undefined
  readonly signed: SigningSubject | undefined

  constructor({ code, asked, signed }: Refused, options?: ErrorOptions) {
    super(`refused to sign ${nameOf(asked)}: ${code}`, options)
    this.code = code
    this.asked = asked
    this.signed = signed
  }
}

/** A validator signs for a height only when a quorum has signed the one before, so nobody needs signatures of a fourth. */
export const heightsKept = 3

/** Signatures of the three highest heights. Mutable; use `clone` to try a change. */
export class SignedState {
  /** All signatures from this height on are known. Nothing is signed at lower heights. */
  #from: Height = 0
  /** Up to this height signatures may turn up that the record lacks, and tell nothing about other processes. */
  #lateTo: Height = 0
  /** Highest height of a signature. */
  #top: Height = 0
  /** By height, view and kind. Their number grows with the views of a height, whose timers grow too: a few thousand in a
   *  day without a quorum. */
  #entries = new Map<string, RecordedSignature>()
  readonly #faultModel: FaultModel

  constructor(faultModel: FaultModel) {
    this.#faultModel = faultModel
  }

  clone(): SignedState {
    const copy = new SignedState(this.#faultModel)
    copy.#from = this.#from
    copy.#lateTo = this.#lateTo
    copy.#top = this.#top
    copy.#entries = new Map(this.#entries)
    return copy
  }

  get from(): Height {
    return this.#from
  }

  get lateTo(): Height {
    return this.#lateTo
  }

  /** The lowest height at which something may be signed. */
  get first(): Height {
    return Math.max(this.#from, this.#top - heightsKept + 1)
  }

  /** Highest height of a vote or proposal; 0 if none is kept. */
  get votedHeight(): Height {
    let voted = 0
    for (const { subject } of this.#entries.values())
      if (subject.kind !== 'pool-commitment') voted = Math.max(voted, subject.height)
    return voted
  }

  /** Signs nothing below `from`, where signatures may be missing here. */
  signFrom(from: Height, lateTo: Height): void {
    this.#from = from
    this.#lateTo = lateTo
    this.#forget()
  }

  /** The kept signatures, ascending by number. */
  entries(): RecordedSignature[] {
    return [...this.#entries.values()].sort((a, b) => a.number - b.number)
  }

  /** Whether a request may be signed: it is new, or its bytes are recorded, or a rule forbids it. */
  judge(request: SigningRequest): Verdict {
    const subject = subjectOf(request)
    if (subject === undefined) return { kind: 'refused', code: 'malformed' }
    if (subject.height < this.first) return { kind: 'refused', code: 'forgotten', asked: subject }
    const earlier = this.#entries.get(keyOf(subject))
    if (earlier !== undefined) {
      if (isSame(earlier, { subject, bytes: request.bytes })) return { kind: 'recorded', entry: earlier }
      const code = subject.kind === 'pool-commitment' ? 'second-commitment' : 'second-in-view'
      return { kind: 'refused', code, asked: subject, signed: earlier.subject }
    }
    const finalized = this.#otherFinalized(subject)
    if (finalized !== undefined)
      return { kind: 'refused', code: 'second-finalized', asked: subject, signed: finalized }
    const excluded = excludedBy(subject.kind)
    const other = excluded && this.#entries.get(keyOf(subject, excluded))
    if (other === undefined) return { kind: 'new', subject }
    const code = subject.kind === 'finalize' ? 'finalize-after-nullify' : 'nullify-after-finalize'
    return { kind: 'refused', code, asked: subject, signed: other.subject }
  }

  /** Whether a signature of this key was made without this record, which would otherwise still have it. */
  lacks({ kind, bytes }: SigningRequest): boolean {
    const subject = subjectOf({ kind, bytes })
    if (subject === undefined || subject.height < this.first || subject.height <= this.#lateTo) return false
    const own = this.#entries.get(keyOf(subject))
    return own === undefined || !isSame(own, { subject, bytes })
  }

  /** Adds a signature that `judge` called new, and forgets those of heights that nobody needs. */
  add(entry: RecordedSignature): void {
    const { subject } = entry
    if (subject.height < this.first) return
    this.#entries.set(keyOf(subject), entry)
    if (subject.height <= this.#top) return
    this.#top = subject.height
    this.#forget()
  }

  /** Lets another pool commitment take the place of that of this height, whose batches are lost. */
  strike(height: Height): void {
    // The highest height may go with it. Heights that were forgotten because of it stay closed.
    this.#from = this.first
    this.#entries.delete(keyOf({ kind: 'pool-commitment', height }))
    this.#lateTo = Math.max(this.#lateTo, height)
  }

  #forget(): void {
    for (const [key, { subject }] of this.#entries) if (subject.height < this.first) this.#entries.delete(key)
  }

  /** D3s: a finalize of the same height for another block than this finalize. */
  #otherFinalized(subject: SigningSubject): SigningSubject | undefined {
    if (this.#faultModel !== 'synchronous' || subject.kind !== 'finalize') return undefined
    for (const { subject: earlier } of this.#entries.values()) {
      if (earlier.kind === 'finalize' && earlier.height === subject.height)
        if (earlier.blockId !== subject.blockId) return earlier
    }
    return undefined
  }
}

/** Reads the subject of a request; undefined if its bytes are not of its kind. */
export function subjectOf({ kind, bytes }: SigningRequest): SigningSubject | undefined {
  switch (kind) {
    case 'pool-commitment': {
      // The rules ignore the entries: two commitments differ if their bytes do.
      const head = decodeAll(bytes.subarray(0, 9), (reader) => ({ tag: reader.u8(), height: reader.u64() }))
      return head.ok && head.value.tag === bodyTags[kind] ? { kind, height: head.value.height } : undefined
    }
    case 'proposal': {
      const decoded = decodeProposalBody(bytes)
      return decoded.ok ? { kind, ...decoded.value } : undefined
    }
    default: {
      const decoded = decodeVoteBody(bytes)
      return decoded.ok && decoded.value.kind === kind ? decoded.value : undefined
    }
  }
}

/** One signature of each is allowed. */
function keyOf(subject: SigningSubject, kind = subject.kind): string {
  return `${subject.height}/${'view' in subject ? subject.view : ''}/${kind}`
}

/** Finalize and nullify of one view exclude each other, because their certificates would contradict. */
function excludedBy(kind: SignedKind): SignedKind | undefined {
  if (kind === 'finalize') return 'nullify'
  return kind === 'nullify' ? 'finalize' : undefined
}

type Signed = Pick<RecordedSignature, 'subject' | 'bytes'>

/** Whether two statements are one. Votes of one kind, height and view can differ only in the block. */
function isSame(a: Signed, b: Signed): boolean {
  if (a.subject.kind === 'pool-commitment') return Buffer.compare(a.bytes, b.bytes) === 0
  return keyOf(a.subject) === keyOf(b.subject) && blockOf(a.subject) === blockOf(b.subject)
}

function blockOf(subject: SigningSubject): BlockId | undefined {
  return 'blockId' in subject ? subject.blockId : undefined
}

function nameOf(subject: SigningSubject | undefined): string {
  if (subject === undefined) return 'something'
  const view = 'view' in subject ? `, view ${subject.view}` : ''
  return `a ${subject.kind} at height ${subject.height}${view}`
}
