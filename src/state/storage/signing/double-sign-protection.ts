// Double-sign protection: the rules for what a validator may sign, given its earlier signatures (protocol §6.2). Those
// signatures are logged in the signing record (signing-record.ts). The rules depend only on the signed bytes, not on
// the node's state.
import { bodyTags, decodeAll, decodeProposalBody, decodeVoteBody } from '../../../core/codec/index.ts'
import type { BlockId, FaultModel, Height, SignedKind, View } from '../../../core/types/index.ts'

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
  /** Sequence number, from 1. */
  readonly number: number
  readonly subject: SigningSubject
  readonly bytes: Uint8Array
  readonly signature: Uint8Array
}

/** Why signing is disabled until an operator intervenes.
 *  - exported: a release up to 0.9.0 exported the record, so another node may be signing with the key.
 *  - used-elsewhere: the node saw a signature by the key that this record lacks, so another process is using the
 *  key.
 *  - stale: a database knew of a later signature than the record's last one, so the record is an old copy or was lost. */
export type SigningHalt = 'exported' | 'used-elsewhere' | 'stale'

/** A possible gap in the record: other nodes may hold signatures by the key that the record lacks. Signing is disabled
 *  until a recovery, which asks peers for those signatures, closes the gap (D3). */
export interface Gap {
  /** Eight random bytes in hex, so that a recovery closes only the gap that it was started for. */
  readonly name: string
  /** The operator has confirmed that the recovery may rely on the peers that are reachable. */
  readonly isDecided: boolean
  /** The gap counts as decided (`isDecided`) once the node reaches this height. The node has learned since the decision
   *  that the block before it is final; or, up to release 0.9.0, the operator has asserted that the key never signed at or
   *  above it. */
  readonly unsignedFrom?: Height | undefined
  /** A final block has set `unsignedFrom`, so a node may have decided to end the recovery before that. */
  readonly isPostponed?: boolean
}

/** The operator's decision about a gap. */
export type RecoveryDecision = Omit<Gap, 'name'>

/** Whether the operator's decision lets a validator resume signing at its current height, `next` (protocol D9). */
export function isDecidedAt({ isDecided, unsignedFrom }: RecoveryDecision, next: Height): boolean {
  return isDecided || (unsignedFrom !== undefined && unsignedFrom <= next)
}

export type RefusalCode =
  /** The bytes do not decode as the stated kind. */
  | 'malformed'
  /** The record may lack signatures that other nodes hold (`Gap`). */
  | 'gap'
  /** The record might be incomplete at this height. */
  | 'forgotten'
  /** The record has a different pool commitment at this height. */
  | 'second-commitment'
  /** The record has a notarize, finalize or proposal in this view for a different block. */
  | 'second-in-view'
  /** The record has a finalize at this height for a different block. Synchronous fault model only (protocol D3s). */
  | 'second-finalized'
  | 'finalize-after-nullify'
  | 'nullify-after-finalize'
  /** Signing is disabled until an operator intervenes (`SigningHalt`). */
  | 'halted'
  /** A write to the record failed, so its content is unknown until it is reopened. */
  | 'record-failed'
  /** This process has closed the record. */
  | 'closed'

export interface Refused {
  readonly kind: 'refused'
  readonly code: RefusalCode
  /** The refused request, if it could be decoded. */
  readonly asked?: SigningSubject
  /** The conflicting earlier signature, if there is a specific one. */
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

/** Number of heights whose signatures the record keeps: the previous height, the current one, and the next one, whose
 *  pool commitment is signed early. */
export const heightsKept = 3

/** Signatures of the three highest heights. Mutable; use `clone` to try a change. */
export class SignedState {
  /** The record is complete from this height up. Signing below this height is refused. */
  #from: Height = 0
  /** Up to this height, peers may still deliver old signatures that the key made but the record lacks. Such a signature
   *  does not mean that another process is using the key. */
  #lateTo: Height = 0
  /** Highest signed height. */
  #top: Height = 0
  /** Keyed by height, view and kind. Grows with every view of a height, but slowly, because the view timeouts grow too:
   *  a few thousand entries after a day without a quorum. */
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
    return this.#highest((kind) => kind !== 'pool-commitment')
  }

  /** Highest height of a vote for a block, as opposed to a vote to nullify a view; 0 if none is kept. */
  get blockVoteHeight(): Height {
    return this.#highest((kind) => kind === 'notarize' || kind === 'finalize')
  }

  #highest(isCounted: (kind: SignedKind) => boolean): Height {
    let highest = 0
    for (const { subject } of this.#entries.values())
      if (isCounted(subject.kind)) highest = Math.max(highest, subject.height)
    return highest
  }

  /** Disallows signing below `from`, where the record may be incomplete. */
  signFrom(from: Height, lateTo: Height): void {
    this.#from = from
    this.#lateTo = lateTo
    this.#forget()
  }

  /** The retained signatures, sorted by number. */
  entries(): RecordedSignature[] {
    return [...this.#entries.values()].sort((a, b) => a.number - b.number)
  }

  /** Classifies a request as new, already recorded, or forbidden by a rule. */
  classify(request: SigningRequest): Verdict {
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

  /** Whether a signature by this key was made elsewhere: the record is complete at the signature's height, yet lacks
   *  it. */
  lacks({ kind, bytes }: SigningRequest): boolean {
    const subject = subjectOf({ kind, bytes })
    if (subject === undefined || subject.height < this.first || subject.height <= this.#lateTo) return false
    const own = this.#entries.get(keyOf(subject))
    return own === undefined || !isSame(own, { subject, bytes })
  }

  /** Adds a signature that `classify` classified as new, and prunes heights that are no longer needed. */
  add(entry: RecordedSignature): void {
    const { subject } = entry
    if (subject.height < this.first) return
    this.#entries.set(keyOf(subject), entry)
    if (subject.height <= this.#top) return
    this.#top = subject.height
    this.#forget()
  }

  /** Discards this height's pool commitment, whose batches are lost, so that another can be signed. */
  discardCommitment(height: Height): void {
    // The commitment may be the only entry at the highest height. Pin the lower bound first, so that signing stays
    // disallowed at heights that have already been pruned.
    this.#from = this.first
    this.#entries.delete(keyOf({ kind: 'pool-commitment', height }))
    this.#lateTo = Math.max(this.#lateTo, height)
  }

  #forget(): void {
    for (const [key, { subject }] of this.#entries) if (subject.height < this.first) this.#entries.delete(key)
  }

  /** D3s: finds an earlier finalize at the same height for a different block. */
  #otherFinalized(subject: SigningSubject): SigningSubject | undefined {
    if (this.#faultModel !== 'synchronous' || subject.kind !== 'finalize') return undefined
    for (const { subject: earlier } of this.#entries.values()) {
      if (earlier.kind === 'finalize' && earlier.height === subject.height)
        if (earlier.blockId !== subject.blockId) return earlier
    }
    return undefined
  }
}

/** Decodes a request's subject; undefined if the bytes do not match its kind. */
export function subjectOf({ kind, bytes }: SigningRequest): SigningSubject | undefined {
  switch (kind) {
    case 'pool-commitment': {
      // The rules do not parse a commitment's list of batches: two commitments differ if their bytes do.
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

/** Map key of a signature. The rules allow at most one signature per map key. */
function keyOf(subject: SigningSubject, kind = subject.kind): string {
  return `${subject.height}/${'view' in subject ? subject.view : ''}/${kind}`
}

/** Finalize and nullify are mutually exclusive within a view, because their certificates would conflict. */
function excludedBy(kind: SignedKind): SignedKind | undefined {
  if (kind === 'finalize') return 'nullify'
  return kind === 'nullify' ? 'finalize' : undefined
}

type Signed = Pick<RecordedSignature, 'subject' | 'bytes'>

/** Whether two statements are identical. Votes of one kind, height and view can differ only in the block. */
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
