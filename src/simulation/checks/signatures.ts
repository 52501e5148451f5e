// Checks for double-signing (invariant 2): no honest validator equivocates, even across crashes. Considers every
// signature on the wire, whoever sent it, because an honest validator's signature cannot be forged. A signature whose
// record was lost stays binding while a running process holds it, and again if it resurfaces from a disk (protocol
// D8).
import type {
  Certificate,
  Height,
  PoolCommitment,
  Proposal,
  ValidatorIndex,
  Vote,
} from '../../core/types/index.ts'
import type { CheckContext, Frame } from './context.ts'

interface Signed {
  readonly validator: ValidatorIndex
  readonly content: string
  /** Nodes that received it since their last start. */
  readonly holders: Set<number>
  /** False once the signing record that held it is lost. */
  isRecorded: boolean
  /** When it first appeared on the wire. */
  readonly firstMs: number
}

/** The delay in rule D11, deliberately duplicated so that a change there is noticed. */
const discardAfterMs = 60_000

export class SignatureCheck {
  readonly #context: CheckContext
  /** Signed statements by height, then by kind, view and validator. */
  readonly #signed = new Map<Height, Map<string, Signed>>()
  readonly #withLostRecord = new Set<ValidatorIndex>()
  #checkedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  /** @param to the receiving node; undefined when the frame is being sent. */
  onFrame(frame: Frame, to?: number): void {
    switch (frame.kind) {
      case 'vote':
        this.#onVote(frame.vote, to)
        return
      case 'certificate':
        this.#onCertificate(frame.certificate, to)
        return
      case 'block':
        for (const commitment of frame.block.commitments) this.#onCommitment(commitment, to)
        return
      case 'proposal':
        this.#onProposal(frame.proposal, to)
        for (const commitment of frame.proposal.block?.commitments ?? []) this.#onCommitment(commitment, to)
        return
      case 'pool-commitment':
        this.#onCommitment(frame.commitment, to)
    }
  }

  /** Call when a validator discards its pool commitment for a height because no node has it. It must not do so within a
   *  minute of sending it. A new commitment then counts as equivocation only if the first one reappears. */
  onDiscarded(validator: ValidatorIndex, height: Height): void {
    const key = `pool-commitment//${validator}`
    const ageMs =
      this.#context.nowMs() - (this.#signed.get(height)?.get(key)?.firstMs ?? Number.NEGATIVE_INFINITY)
    if (ageMs < discardAfterMs)
      this.#context.report(
        'double signing',
        `validator ${validator} discarded its pool commitment for height ${height} only ${Math.round(ageMs)} ms after sending it`,
      )
    this.#signed.get(height)?.delete(key)
  }

  onRecordLost(validator: ValidatorIndex): void {
    this.#withLostRecord.add(validator)
    for (const all of this.#signed.values())
      for (const signed of all.values()) if (signed.validator === validator) signed.isRecorded = false
  }

  onCrashed(node: number): void {
    for (const all of this.#signed.values()) for (const { holders } of all.values()) holders.delete(node)
  }

  /** Drops old heights, which all nodes have finalized. */
  pruneBelow(height: number): void {
    for (const signed of this.#signed.keys()) if (signed < height) this.#signed.delete(signed)
  }

  /** Votes can resurface from a disk inside certificates. Those of validators with intact records were recorded when
   *  sent. */
  #onCertificate(certificate: Certificate, to?: number): void {
    for (const signed of certificate.signatures) {
      if (!this.#withLostRecord.has(signed.validator)) continue
      if (certificate.kind === 'nullification')
        this.#onVote({ ...certificate, ...signed, kind: 'nullify' }, to)
      else {
        const kind = certificate.kind === 'notarization' ? 'notarize' : 'finalize'
        this.#onVote({ ...certificate, ...signed, kind }, to)
      }
    }
  }

  #onVote(vote: Vote, to?: number): void {
    const { kind, height, view, validator } = vote
    const content = vote.kind === 'nullify' ? '' : vote.blockId
    this.#note({ validator, height, to }, `${kind}/${view}`, content)
    // The synchronous model allows finalize votes for only one block per height (protocol V2s).
    if (kind === 'finalize' && this.#context.genesis.deltaMs !== undefined)
      this.#note({ validator, height, to }, 'finalize/', content)
    const opposite = kind === 'nullify' ? 'finalize' : kind === 'finalize' ? 'nullify' : undefined
    if (
      opposite !== undefined &&
      binds(this.#signed.get(height)?.get(`${opposite}/${view}/${validator}`)) &&
      this.#context.isHonest(validator)
    )
      this.#context.report(
        'double signing',
        `validator ${validator} signed finalize and nullify of height ${height} view ${view}`,
      )
  }

  #onProposal({ height, view, leader, blockId, block }: Proposal, to?: number): void {
    this.#note({ validator: leader, height, to }, `proposal/${view}`, blockId)
    if (block !== undefined && block.header.view < view)
      this.#note({ validator: block.header.leader, height, to }, `proposal/${block.header.view}`, block.id)
  }

  #onCommitment({ validator, height, bytes }: PoolCommitment, to?: number): void {
    const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
    this.#note({ validator, height, to }, 'pool-commitment/', content)
  }

  #note(
    { validator, height, to }: { validator: ValidatorIndex; height: Height; to: number | undefined },
    what: string,
    content: string,
  ): void {
    if (!this.#context.isHonest(validator)) return
    this.#checkedCount += 1
    const signed = this.#signed.get(height) ?? new Map<string, Signed>()
    this.#signed.set(height, signed)
    const key = `${what}/${validator}`
    let before = signed.get(key)
    if (before === undefined || (before.content !== content && !binds(before))) {
      before = { validator, content, holders: new Set(), isRecorded: true, firstMs: this.#context.nowMs() }
      signed.set(key, before)
    }
    if (to !== undefined) before.holders.add(to)
    if (before.content !== content)
      this.#context.report(
        'double signing',
        `validator ${validator} signed two different ${what} of height ${height}: ${short(before.content)} and ${short(content)}`,
      )
  }
}

function binds(signed: Signed | undefined): boolean {
  return signed !== undefined && (signed.isRecorded || signed.holders.size > 0)
}

/** A short, readable form of a signed statement: an id prefix or a byte count. */
function short(content: string): string {
  return /^[0-9a-f]*$/.test(content) ? content.slice(0, 12) : `${content.length} bytes`
}
