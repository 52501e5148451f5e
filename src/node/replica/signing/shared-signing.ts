// Signs through a remote signer, which other nodes of the same validator may share. Only the signer can tell whether a
// signature by this key came from another process. When the signer refuses a request, it returns the earlier signature
// that conflicts with the request. The node that asked for the earlier signature may be gone, so this node sends that
// signature to its peers instead.
import type { Frame } from '../../../core/codec/index.ts'
import {
  type Gap,
  type RecoveryEnd,
  type RecordedSignature,
  type RefusalCode,
  type SigningHalt,
  type SigningRequest,
  subjectOf,
} from '../../../state/storage/index.ts'
import type {
  Block,
  Finalization,
  Height,
  PublicKey,
  SignedPayload,
  Statement,
  ValidatorIndex,
} from '../../../core/types/index.ts'
import { BoundedSet } from '../../../util/bounded-set.ts'
import type { Log, SignerStateCode } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { CollectedSignatures, DoppelgangerDetector, type SignedBlock } from './doppelganger.ts'
import { complete, heightOfUnsigned, requestOf, statementOf, type Unsigned } from './own-statements.ts'
import type { AnySigning, RecoveryCompletion } from './signing.ts'

/** A node's interface to the remote signer. */
export interface SharedSigner {
  readonly state: {
    readonly number: number
    readonly gap: Gap | undefined
    readonly halted: SigningHalt | undefined
    readonly firstHeight: Height
    readonly votedHeight: Height
    readonly blockVoteHeight: Height
    readonly isBehindAnother: boolean
    readonly isRecordOld: boolean
  }
  /** Why the signer is unreachable; undefined while it responds. */
  readonly unreachableReason: string | undefined
  /** Resolves to one result per request, or to an empty list if the requests' height has ended. */
  sign(
    requests: readonly SigningRequest[],
  ): Promise<
    readonly (
      | { readonly signature: Uint8Array }
      | { readonly refused: RefusalCode | 'record-older'; readonly signed?: SignedPayload }
    )[]
  >
  reportSeen(report: {
    readonly signed: readonly SignedPayload[]
    readonly isEvidence: boolean
    readonly finalHeight?: Height
  }): void
  finishRecovery(end: RecoveryEnd): Promise<void>
  discardCommitment(signature: Uint8Array): Promise<void>
  settle(height: Height): void
}

export interface SharedSigningOptions {
  readonly signer: SharedSigner
  readonly votingKey: PublicKey
  readonly sets: Pick<ValidatorSets, 'indexOf' | 'provenFrom'>
  /** Maximum number of entries in a pool commitment. */
  readonly entriesMax: number
  /** This validator's signatures at the most recent heights, as of this node's start. */
  readonly entries: readonly SignedPayload[]
  readonly log: Log
}

/** Size of the cache of signatures known to the signer. A height has about ten. */
const knownMax = 1_024

export class SharedSigning implements AnySigning {
  readonly answersLater = true
  readonly refusedCount = 0
  readonly #options: SharedSigningOptions
  /** Signatures known to the signer, in hex. */
  readonly #known = new BoundedSet(knownMax)
  readonly #collected = new CollectedSignatures()
  #entries: readonly SignedPayload[]
  /** The highest height at which this node has obtained a vote to notarize. It saved that block first (D1). */
  #notarizedHeight: Height = 0
  readonly #watch = new DoppelgangerDetector({
    validator: () => this.#validator,
    onSigned: (signed) => this.#noticeSigned(signed),
    onEvidence: ({ first, second }) =>
      this.#options.signer.reportSeen({ signed: [first, second], isEvidence: true }),
  })

  constructor(options: SharedSigningOptions) {
    this.#options = options
    this.#entries = options.entries
  }

  get number(): number {
    return this.#options.signer.state.number
  }

  get gap(): Gap | undefined {
    return this.#options.signer.state.gap
  }

  get halted(): SigningHalt | undefined {
    return this.#options.signer.state.halted
  }

  get isRecordOld(): boolean {
    return this.#options.signer.state.isRecordOld
  }

  get firstHeight(): Height {
    return Math.max(this.#options.signer.state.firstHeight, this.#options.sets.provenFrom)
  }

  get votedHeight(): Height {
    return this.#options.signer.state.votedHeight
  }

  get unseenBlockHeight(): Height {
    const { blockVoteHeight } = this.#options.signer.state
    return blockVoteHeight > this.#notarizedHeight ? blockVoteHeight : 0
  }

  /** The key's index among all past and present validators. */
  get #validator(): ValidatorIndex | undefined {
    return this.#options.sets.indexOf(this.#options.votingKey)
  }

  get signerState(): SignerStateCode {
    const { state, unreachableReason } = this.#options.signer
    if (unreachableReason !== undefined) return 'signer-away'
    if (state.isRecordOld) return 'record-older'
    return state.isBehindAnother ? 'stands-by' : undefined
  }

  notice(frame: Frame): void {
    this.#watch.notice(frame)
  }

  onFinal(event: SignedBlock): void {
    this.#options.signer.settle(event.height)
    this.#watch.onFinal(event)
  }

  reportStored(block: Block, finalization: Finalization): void {
    this.onFinal({ height: finalization.height, final: { block, finalization }, messages: [] })
  }

  async finishRecovery({ isSure, saved = [], ...end }: RecoveryCompletion): Promise<void> {
    const { signer } = this.#options
    const found = isSure ? undefined : this.#collected.of(end.name, saved, this.#validator)
    await signer.finishRecovery({ ...end, ...found })
    // The saved blocks need these signatures when the height restarts.
    for (const request of found?.again ?? []) {
      const [answer] = await signer.sign([request])
      if (answer !== undefined && 'signature' in answer)
        this.#entries = [...this.#entries, { ...request, signature: answer.signature }]
    }
  }

  async postponeDecision(finalHeight: Height): Promise<void> {
    this.#options.signer.reportSeen({ signed: [], isEvidence: false, finalHeight })
  }

  /** Discards a pool commitment whose batches are lost (protocol D11). The signer refuses during its first minute of
   *  running. The commitment then stays in the signer's record, and this node waits another minute before it
   *  retries. */
  async discardCommitment(signature: Uint8Array): Promise<void> {
    const { signer, log } = this.#options
    try {
      await signer.discardCommitment(signature)
      this.#entries = this.#entries.filter((each) => Buffer.compare(each.signature, signature) !== 0)
    } catch (error) {
      log.warn({ error }, 'the signer did not withdraw a pool commitment')
    }
  }

  entries(): readonly RecordedSignature[] {
    return this.#entries.flatMap((payload, number) => {
      const subject = subjectOf(payload)
      return subject === undefined ? [] : [{ number, subject, ...payload }]
    })
  }

  earlier(height: Height): readonly RecordedSignature[] {
    return this.entries().filter(({ subject }) => subject.height === height)
  }

  async signAll(all: readonly Unsigned[]): Promise<Statement[]> {
    const { signer, sets, log } = this.#options
    const wanted = all.filter((item) => heightOfUnsigned(item) >= sets.provenFrom)
    const validator = this.#validator
    if (wanted.length === 0 || validator === undefined) return []
    const requests = wanted.map(requestOf)
    const answers = await signer.sign(requests).catch((error: unknown) => {
      log.warn({ error }, 'the signer did not sign')
      return []
    })
    return wanted.flatMap((item, at) => {
      const [answer, request] = [answers[at], requests[at]]
      if (answer === undefined || request === undefined) return []
      if ('signature' in answer) {
        this.#remember(answer.signature)
        if (request.kind === 'notarize')
          this.#notarizedHeight = Math.max(this.#notarizedHeight, heightOfUnsigned(item))
        return [complete(item, { validator, bytes: request.bytes, signature: answer.signature })]
      }
      log.debug({ code: answer.refused, asked: subjectOf(request) }, 'the signer refused a signature')
      return answer.signed === undefined ? [] : this.#earlier(answer.signed, validator)
    })
  }

  /** Converts the earlier signature in a refusal into a statement to send. Omits proposals, because this node does not
   *  have their blocks. */
  #earlier(signed: SignedPayload, validator: ValidatorIndex): Statement[] {
    const isNew = this.#remember(signed.signature)
    const statement = statementOf(signed, { validator, entriesMax: this.#options.entriesMax })
    // A restarted height needs its commitment again, and possibly no peer has it (protocol D12).
    if (statement?.kind === 'pool-commitment') return [statement]
    return !isNew || statement === undefined || statement.kind === 'proposal' ? [] : [statement]
  }

  /** Reports signatures during a gap too, because only the signer knows whether the gap is still open. If it is, the
   *  signer ignores them, so they do not count as known. */
  #noticeSigned(signed: readonly SignedPayload[]): void {
    const isInGap = this.#collected.collect(this.gap, signed)
    const unknown = isInGap ? signed : signed.filter(({ signature }) => this.#remember(signature))
    if (unknown.length > 0) this.#options.signer.reportSeen({ signed: unknown, isEvidence: false })
  }

  /** Returns whether the signature is new to this node. */
  #remember(signature: Uint8Array): boolean {
    const key = Buffer.from(signature).toString('hex')
    if (this.#known.has(key)) return false
    this.#known.add(key)
    return true
  }
}
