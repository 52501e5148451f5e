// Checks the voting safety rules (protocol §3.6) from the outside. When an honest validator notarizes a block in a
// later view, the justifying certificates must be possible: the honest votes seen, plus any that Byzantine validators
// could add, must form a quorum. Every certificate must also be forwarded by a node that saw it.
import type { BlockId, Certificate, Height, ValidatorIndex, View, VoteKind } from '../../core/types/index.ts'
import type { CheckContext, Frame } from './context.ts'

export class JustificationCheck {
  readonly #context: CheckContext
  /** Voters by height and vote. All heights are kept, because a slow node may vote long after the others have moved
   *  on. */
  readonly #votes = new Map<Height, Map<string, Set<ValidatorIndex>>>()
  /** The view in which each block was created. */
  readonly #madeIn = new Map<BlockId, View>()
  readonly #forwarded = new Set<Height>()
  #checkedCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  /** Call when an honest node broadcasts a frame. */
  onSent(frame: Frame): void {
    if (frame.kind === 'certificate' && frame.certificate.kind === 'finalization')
      this.#forwarded.add(frame.certificate.height)
    if (frame.kind !== 'vote') return
    const { vote } = frame
    if (vote.kind === 'notarize' && vote.view > 0) this.#checkNotarize(vote.height, vote.view, vote.blockId)
  }

  /** Call when a frame is sent or received. Votes from before a restart may appear only in certificates. */
  onFrame(frame: Frame): void {
    switch (frame.kind) {
      case 'vote':
        this.#note(frame.vote.kind, frame.vote, [frame.vote.validator])
        return
      case 'certificate':
        this.#onCertificate(frame.certificate)
        return
      case 'block':
        this.#madeIn.set(frame.block.id, frame.block.header.view)
        return
      case 'proposal': {
        const { block, justification } = frame.proposal
        if (block !== undefined) this.#madeIn.set(block.id, block.header.view)
        for (const certificate of justification) this.#onCertificate(certificate)
      }
    }
  }

  /** Call when the first honest node finalizes a block. It did so from votes, so it must have forwarded the
   *  finalization. With Byzantine validators in the run, the block may have arrived another way. */
  onBlock(height: Height, { hasByzantine }: { hasByzantine: boolean }): void {
    if (!hasByzantine && !this.#forwarded.has(height))
      this.#context.report('forwarding', `block ${height} is final, but no node forwarded its finalization`)
    this.#forwarded.delete(height - 8)
  }

  #onCertificate(certificate: Certificate): void {
    const kinds = { notarization: 'notarize', nullification: 'nullify', finalization: 'finalize' } as const
    const voters = certificate.signatures.map(({ validator }) => validator)
    this.#note(kinds[certificate.kind], certificate, voters)
  }

  #note(
    kind: VoteKind,
    of: { readonly height: Height; readonly view: View; readonly blockId?: BlockId },
    validators: readonly ValidatorIndex[],
  ): void {
    const votes = this.#votes.get(of.height) ?? new Map<string, Set<ValidatorIndex>>()
    this.#votes.set(of.height, votes)
    const key = `${kind}/${of.view}/${of.blockId ?? ''}`
    const voters = votes.get(key) ?? new Set<ValidatorIndex>()
    votes.set(key, voters)
    for (const validator of validators) voters.add(validator)
  }

  #checkNotarize(height: Height, view: View, blockId: BlockId): void {
    const madeIn = this.#madeIn.get(blockId)
    if (madeIn === undefined) return
    this.#checkedCount += 1
    for (let below = view - 1; below >= 0; below--) {
      if (madeIn < view && this.#isPossible(height, `notarize/${below}/${blockId}`)) return
      if (this.#isPossible(height, `nullify/${below}/`)) continue
      this.#context.report(
        'justification',
        `an honest validator notarizes ${blockId.slice(0, 8)}, made in view ${madeIn}, in view ${view} of height ${height}, without a justifying certificate for view ${below}`,
      )
      return
    }
    if (madeIn < view)
      this.#context.report(
        'justification',
        `an honest validator notarizes ${blockId.slice(0, 8)} again in view ${view} of height ${height}, although no earlier view can have notarized it`,
      )
  }

  #isPossible(height: Height, key: string): boolean {
    const { sets } = this.#context
    const voters = this.#votes.get(height)?.get(key)
    let power = 0
    for (const [validator, each] of sets.powersAt(height).entries()) {
      if (!this.#context.isHonest(validator) || voters?.has(validator)) power += each
    }
    return power >= sets.thresholdsAt(height).quorum
  }
}
