// Signs this validator's statements through the signing record, a file of its
// latest signatures that enforces double-sign protection (protocol D3). A node that is not a validator, or whose record
// cannot be trusted, signs nothing and only follows. Signing also halts if a signature by this key arrives that is not
// in the record, because another process is then using the key (protocol D4).
import type { Frame } from '../../../core/codec/index.ts'
import { assert } from '../../../util/assert.ts'
import { mark } from '../../../util/marks.ts'
import type {
  Gap,
  HeightFrame,
  RecordedSignature,
  RecoveryEnd,
  RefusalCode,
  SigningHalt,
  SigningRecord,
  SigningRequest,
} from '../../../state/storage/index.ts'
import { SigningRefused, subjectOf } from '../../../state/storage/index.ts'
import type {
  Block,
  Evidence,
  Finalization,
  Height,
  PublicKey,
  SignedPayload,
  Statement,
  ValidatorIndex,
} from '../../../core/types/index.ts'
import type { Log, SignerStateCode } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'
import { CollectedSignatures, DoppelgangerDetector, type SignedBlock } from './doppelganger.ts'
import { complete, heightOfUnsigned, requestOf, type Unsigned } from './own-statements.ts'

/** A validator's signing backend: the record in its home directory, or a remote signer that other nodes may share. */
export interface AnySigning
  extends Pick<
    Signing,
    | 'number'
    | 'refusedCount'
    | 'gap'
    | 'halted'
    | 'firstHeight'
    | 'notice'
    | 'onFinal'
    | 'finishRecovery'
    | 'postponeDecision'
    | 'discardCommitment'
    | 'entries'
    | 'earlier'
    | 'signAll'
  > {
  /** If true, `signAll` may stay pending until the height ends, so callers must not block on it. */
  readonly answersLater?: boolean
  /** Remote signer only: call at a start with the last stored block. The database may come from a follower, and have
   *  signatures that its signing number does not count (protocol D5). */
  reportStored?(block: Block, finalization: Finalization): void
  /** Remote signer only: why the signer does not sign for this node, or gives priority to another node. */
  readonly signerState?: SignerStateCode
  /** Remote signer only: whether its last reply said that its record is stale, even if it is unreachable now. */
  readonly isRecordOld?: boolean
  /** Remote signer only: the highest height at which this validator has voted. If another node requested that vote, the
   *  vote is missing from `entries`. */
  readonly votedHeight?: Height
  /** Remote signer only: the height of the latest block that this validator has voted for, unless this node has checked
   *  that block and requested the vote too; otherwise 0. */
  readonly unseenBlockHeight?: Height
}

export interface RecoveryCompletion extends Pick<RecoveryEnd, 'name' | 'from' | 'isWitnessed'> {
  readonly isSure: boolean
  /** The blocks and certificates of height `from` in this node's database. */
  readonly saved?: readonly HeightFrame[]
}

/** Expected refusals: the record may lack past signatures (`gap`), a node with a new database is syncing heights that
 *  the record has already passed (`forgotten`), or signing is halted. */
const notYet: readonly RefusalCode[] = ['gap', 'forgotten', 'halted']

/** The explanation shown in the operator's log and wherever else the halt is reported. */
export const usedElsewhere =
  'another process is signing with this validator\'s key, so this node has stopped signing. Make sure that only one process has the key, then stop this node, run "diseq signing resume" on its home, and restart it'

/** D3s: this validator is not at fault, but its vote could finalize a second block at the height. */
const secondFinalized =
  'this validator has voted to finalize another block at this height and cannot vote for this one: the delay bound was exceeded. If the chain stalls, coordinate with the other operators'

export class Signing {
  readonly #record: SigningRecord
  readonly #votingKey: PublicKey
  readonly #sets: Pick<ValidatorSets, 'indexOf' | 'provenFrom'>
  readonly #log: Log
  readonly #watch = new DoppelgangerDetector({
    validator: () => this.#validator,
    onSigned: (signed) => this.#noticeSigned(signed),
    onEvidence: (evidence) => this.#noticeEvidence(evidence),
  })
  readonly #collected = new CollectedSignatures()
  #refusedCount = 0
  /** The record numbers its signatures. Those up to this number date from before the last start or recovery, so the
   *  consensus core does not know of them. */
  #earlierTo: number

  constructor(options: {
    record: SigningRecord
    votingKey: PublicKey
    sets: Pick<ValidatorSets, 'indexOf' | 'provenFrom'>
    log: Log
  }) {
    this.#record = options.record
    this.#votingKey = options.votingKey
    this.#sets = options.sets
    this.#log = options.log
    this.#earlierTo = options.record.number
  }

  /** Sequence number of the last signature on disk. */
  get number(): number {
    return this.#record.number
  }

  get refusedCount(): number {
    return this.#refusedCount
  }

  /** Defined while the record has a gap: peers may hold signatures by this key that the record lacks, for example
   *  because the record was lost. Nothing is signed until `finishRecovery` closes the gap. */
  get gap(): Gap | undefined {
    return this.#record.gap
  }

  /** Why signing is halted until an operator intervenes. */
  get halted(): SigningHalt | undefined {
    return this.#record.halted
  }

  /** Nothing is signed below this height. It is above the node's current height in two cases: just after a recovery,
   *  and while the node syncs heights that the record has already passed. */
  get firstHeight(): Height {
    return Math.max(this.#record.first, this.#sets.provenFrom)
  }

  /** Examines a verified frame from any channel. */
  notice(frame: Frame): void {
    this.#watch.notice(frame)
  }

  /** Examines a final block, because block sync delivers signatures that never arrived in a frame. */
  onFinal(event: SignedBlock): void {
    this.#watch.onFinal(event)
  }

  /** Closes the gap called `name`, and resumes signing at height `from`. The change is on disk when the promise
   *  resolves.
   *  @param isSure true if no one holds signatures by this key at `from` or above. If false, the signatures that peers
   *  sent are added to the record. */
  async finishRecovery({ isSure, saved = [], ...end }: RecoveryCompletion): Promise<void> {
    const found = isSure ? undefined : this.#collected.of(end.name, saved, this.#validator)
    await this.#record.finishRecovery({ ...end, ...found })
    this.#earlierTo = this.#record.number
  }

  /** Keeps the operator's decision about a gap from taking effect at or below this height, whose block is final. */
  postponeDecision(finalHeight: Height): Promise<void> {
    return this.#record.noteFinal(finalHeight)
  }

  /** Discards the pool commitment with this signature, so that another can be signed. */
  discardCommitment(signature: Uint8Array): Promise<void> {
    return this.#record.discardCommitment(signature)
  }

  /** All signatures in the record, which keeps only the most recent heights. */
  entries(): readonly RecordedSignature[] {
    return this.#record.entries()
  }

  /** The recorded signatures at a height that the consensus core does not know of. */
  earlier(height: Height): readonly RecordedSignature[] {
    return this.#record
      .entries()
      .filter(({ number, subject }) => number <= this.#earlierTo && subject.height === height)
  }

  /** Signs in order. The signatures are on disk when the promise resolves. Refused statements are omitted, logged and
   *  counted. Nothing is signed at heights that a validator set change or a checkpoint proves to be final already: the
   *  key may have signed there before the node's home directory was lost. */
  async signAll(all: readonly Unsigned[]): Promise<Statement[]> {
    const wanted = all.filter((item) => heightOfUnsigned(item) >= this.#sets.provenFrom)
    const validator = this.#validator
    if (wanted.length === 0) return []
    assert(validator !== undefined, 'signs without a validator index')
    const requests = wanted.map(requestOf)
    const signatures = await this.#signEach(requests)
    return wanted.flatMap((item, at) => {
      const signature = signatures[at]
      const request = requests[at]
      return signature === undefined || request === undefined
        ? []
        : [complete(item, { validator, bytes: request.bytes, signature })]
    })
  }

  /** This key's index among all past and present validators; undefined if the key was never a validator's. */
  get #validator(): ValidatorIndex | undefined {
    return this.#sets.indexOf(this.#votingKey)
  }

  #noticeEvidence({ height, first }: Evidence): void {
    if (this.#record.answersFor(height)) this.#halt(first)
  }

  #noticeSigned(signed: readonly SignedPayload[]): void {
    if (this.#collected.collect(this.#record.gap, signed)) return
    const foreign = signed.find((payload) => this.#record.lacks(payload))
    if (foreign !== undefined) this.#halt(foreign)
  }

  #halt({ kind, bytes }: SignedPayload): void {
    void this.#record.haltOnEvidence('used-elsewhere').then((halt) => {
      if (halt === undefined) return
      mark('a validator stopped, because another process signed with its key')
      this.#log.error(
        { validator: this.#validator, seen: subjectOf({ kind, bytes }), ...halt },
        usedElsewhere,
      )
    })
  }

  async #signEach(requests: readonly SigningRequest[]): Promise<(Uint8Array | undefined)[]> {
    try {
      return (await this.#record.signAll(requests)).signatures
    } catch (error) {
      if (!(error instanceof SigningRefused) || error.code === 'record-failed') throw error
      if (requests.length === 1) {
        const about = { code: error.code, asked: error.asked, signed: error.signed }
        if (notYet.includes(error.code)) {
          this.#log.debug(about, 'not signing yet')
          return [undefined]
        }
        if (error.code === 'second-finalized') {
          this.#log.error(about, secondFinalized)
          return [undefined]
        }
        this.#refusedCount += 1
        this.#log.warn(about, 'the signing record refused a signature')
        return [undefined]
      }
    }
    const signatures: (Uint8Array | undefined)[] = []
    for (const request of requests) signatures.push(...(await this.#signEach([request])))
    return signatures
  }
}
