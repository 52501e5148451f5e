// Doppelganger detection, a part of double-sign protection: notices when another process signs with this validator's
// key. It looks for the key's signatures in every frame and block that arrives, including those
// inside certificates, a block's pool commitments, and evidence.
import { encodeProposalBody, encodeVoteBody, type Frame } from '../../../core/codec/index.ts'
import { evidenceNamespace, evidenceOfMessage } from '../../../core/sequencing/index.ts'
import {
  type Gap,
  type RecoveryEnd,
  type HeightFrame,
  heightsKept,
  subjectOf,
} from '../../../state/storage/index.ts'
import type {
  Block,
  Certificate,
  Evidence,
  Height,
  PoolCommitment,
  SignedPayload,
  ValidatorIndex,
  VoteBody,
} from '../../../core/types/index.ts'
import type { FinalEvent } from '../blocks/chain-head.ts'
import { isUnsigned } from '../blocks/unsigned.ts'

/** The parts of a final block that hold signatures. */
export interface SignedBlock extends Pick<FinalEvent, 'height' | 'messages'> {
  readonly final: Pick<FinalEvent['final'], 'block' | 'finalization'>
}

export interface DoppelgangerDetectorOptions {
  /** The key's index among all past and present validators; undefined if the key was never a validator's. */
  readonly validator: () => ValidatorIndex | undefined
  /** Called with the key's signatures in a frame or block; the list may be empty. */
  readonly onSigned: (signed: readonly SignedPayload[]) => void
  /** Called with evidence against the key. */
  readonly onEvidence: (evidence: Evidence) => void
}

export class DoppelgangerDetector {
  readonly #options: DoppelgangerDetectorOptions

  constructor(options: DoppelgangerDetectorOptions) {
    this.#options = options
  }

  /** Examines a verified frame from any channel. */
  notice(frame: Frame): void {
    const validator = this.#options.validator()
    if (validator === undefined) return
    if (frame.kind === 'evidence') this.#noticeEvidence(frame.evidence, validator)
    else this.#options.onSigned(signaturesIn(frame, validator))
  }

  /** Examines a final block, because block sync delivers signatures that never arrived in a frame. */
  onFinal({ final, messages }: SignedBlock): void {
    const validator = this.#options.validator()
    if (validator === undefined) return
    const { block, finalization } = final
    this.#options.onSigned([...ofCertificate(finalization, validator), ...ofBlock(block, validator)])
    for (const { message } of messages) {
      if (message.namespace !== evidenceNamespace) continue
      const evidence = evidenceOfMessage(message)
      if (evidence.ok) this.#noticeEvidence(evidence.value, validator)
    }
  }

  #noticeEvidence(evidence: Evidence, validator: ValidatorIndex): void {
    if (evidence.validator === validator) this.#options.onEvidence(evidence)
  }
}

/** Limit on signatures collected during one recovery: enough for three heights with hundreds of views. */
const collectedMax = 4_096

/** Collects this key's signatures from peers while the signing record has a gap, meaning that it may lack some of the
 *  key's past signatures (protocol D8). Like the record, this class keeps only the highest heights, because a syncing
 *  node sees the signatures of all lower heights first. */
export class CollectedSignatures {
  #gap: string | undefined
  #top: Height = 0
  readonly #signed = new Map<string, { readonly height: Height; readonly payload: SignedPayload }>()

  /** If the record has a gap, collects the signatures and returns true. During a gap, an unknown signature may be one that
   *  this node made and lost, so it does not indicate another process. */
  collect(gap: Gap | undefined, signed: readonly SignedPayload[]): boolean {
    if (gap === undefined) return false
    if (gap.name !== this.#gap) {
      this.#gap = gap.name
      this.#top = 0
      this.#signed.clear()
    }
    for (const payload of signed) this.#add(payload)
    return true
  }

  /** Returns what the signing record needs to recover from a gap.
   *  - `held`: the signatures that were collected, plus those in the local database.
   *  - `again`: this validator's notarized proposals that are stored without a signature (a leader saves its block
   *    before signing it). No other block can replace a notarized one, so the validator must sign these again.
   *  @param saved the current height's frames from the database. */
  of(
    gap: string,
    saved: readonly HeightFrame[],
    validator: ValidatorIndex | undefined,
  ): Required<Pick<RecoveryEnd, 'held' | 'again'>> {
    const held = gap === this.#gap ? [...this.#signed.values()].map(({ payload }) => payload) : []
    if (validator === undefined) return { held, again: [] }
    const notarized = saved.flatMap((frame) =>
      frame.kind === 'certificate' && frame.certificate.kind !== 'nullification'
        ? frame.certificate.blockId
        : [],
    )
    const again = saved
      .filter((frame) => frame.kind === 'block' && notarized.includes(frame.block.id))
      .flatMap((frame) => signaturesIn(frame, validator))
      .filter(isUnsigned)
      .map(({ kind, bytes }) => ({ kind, bytes }))
    const own = saved.flatMap((frame) => signaturesIn(frame, validator)).filter((each) => !isUnsigned(each))
    return { held: [...held, ...own], again }
  }

  #add(payload: SignedPayload): void {
    const { height = 0 } = subjectOf(payload) ?? {}
    if (height > this.#top) {
      this.#top = height
      for (const [key, old] of this.#signed) if (old.height <= height - heightsKept) this.#signed.delete(key)
    }
    if (height > this.#top - heightsKept && this.#signed.size < collectedMax)
      this.#signed.set(Buffer.from(payload.signature).toString('hex'), { height, payload })
  }
}

/** Everything in a verified frame that `validator` signed with its voting key. */
function signaturesIn(
  frame: Exclude<Frame, { kind: 'evidence' }>,
  validator: ValidatorIndex,
): SignedPayload[] {
  switch (frame.kind) {
    case 'batch':
      return []
    case 'pool-commitment':
      return ofCommitments([frame.commitment], validator)
    case 'vote': {
      const { vote } = frame
      const { kind, signature } = vote
      return vote.validator === validator ? [{ kind, bytes: encodeVoteBody(vote), signature }] : []
    }
    case 'certificate':
      return ofCertificate(frame.certificate, validator)
    case 'block':
      return ofBlock(frame.block, validator)
    case 'proposal': {
      const { proposal } = frame
      const { leader, signature, block, justification } = proposal
      return [
        ...(leader === validator
          ? [{ kind: 'proposal', bytes: encodeProposalBody(proposal), signature } as const]
          : []),
        ...(block === undefined ? [] : ofBlock(block, validator)),
        ...justification.flatMap((certificate) => ofCertificate(certificate, validator)),
      ]
    }
  }
}

function ofBlock({ header, id, signature, commitments }: Block, validator: ValidatorIndex): SignedPayload[] {
  const signed = ofCommitments(commitments, validator)
  if (header.leader !== validator) return signed
  const bytes = encodeProposalBody({ height: header.height, view: header.view, blockId: id })
  return [{ kind: 'proposal', bytes, signature }, ...signed]
}

function ofCommitments(commitments: readonly PoolCommitment[], validator: ValidatorIndex): SignedPayload[] {
  return commitments
    .filter((commitment) => commitment.validator === validator)
    .map(({ bytes, signature }) => ({ kind: 'pool-commitment', bytes, signature }))
}

function ofCertificate(certificate: Certificate, validator: ValidatorIndex): SignedPayload[] {
  const own = certificate.signatures.find((signed) => signed.validator === validator)
  if (own === undefined) return []
  const body = voteOf(certificate)
  return [{ kind: body.kind, bytes: encodeVoteBody(body), signature: own.signature }]
}

/** The vote that each signer of a certificate signed. */
function voteOf(certificate: Certificate): VoteBody {
  const { height, view } = certificate
  if (certificate.kind === 'nullification') return { kind: 'nullify', height, view }
  const kind = certificate.kind === 'notarization' ? 'notarize' : 'finalize'
  return { kind, height, view, blockId: certificate.blockId }
}
