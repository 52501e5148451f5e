// Bytes -> verified frames. Only this file makes `Verified<…>` from bytes (protocol §4). It decides from genesis and the
// validators of a height whether a frame is well-formed and all its signatures hold. The core has to decide whether the
// leader is right for its view, the justification complete and the block's content correct, because that takes the chain.
import {
  claimOf,
  commitmentBytesMax,
  decodeFrame,
  decodingLimits,
  encodeCommitments,
  encodeProposalBody,
  encodeVoteBody,
  type FinalBlock,
  type Frame,
  type FrameContext,
  frameKindOf,
  isListable,
  type SetRules,
  type VerifiedFrame,
} from '../../codec/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import type {
  Batch,
  Block,
  Certificate,
  Evidence,
  Genesis,
  Height,
  PoolCommitment,
  Proposal,
  SignedPayload,
  ValidatorIndex,
  Verified,
  Vote,
  VoteKind,
} from '../../types/index.ts'
import {
  type Fault,
  fault,
  faultOfProposedBlock,
  firstFault,
  type InvalidReason,
  notYetListable,
  unknownSet,
  unknownValidator,
} from './faults.ts'
import type { RecentSet } from '../../util/recent-set.ts'
import {
  goodSignatures,
  SignatureChecks,
  type Signed,
  type UnverifiedSignature,
  type VerifierCrypto,
} from './signatures.ts'

export type { InvalidReason, UnverifiedSignature, VerifiedFrame, VerifierCrypto }
export { goodSignatures }

export type Verification<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly rejected: InvalidReason; readonly detail: string }

/** The validators by height, as far as a node knows them. */
export interface KnownSets {
  /** Undefined where they are not known yet, or no longer. */
  at(height: Height): SetRules | undefined
  /** The newest known set. A validator keeps its place and its keys in all later ones. */
  readonly newest: SetRules
}

export interface FrameVerifierOptions {
  readonly genesis: Genesis
  readonly sets: KnownSets
  readonly crypto: VerifierCrypto
  /** Whether the two payloads contradict each other (protocol §2, evidence). Without it all evidence with good
   *  signatures passes, and the receiver decides. */
  readonly convicts?: (evidence: Evidence) => boolean
  /** Memory of good signatures, if verifiers of the same chain share one. */
  readonly good?: RecentSet
}

const voteKinds: Record<Certificate['kind'], VoteKind> = {
  notarization: 'notarize',
  nullification: 'nullify',
  finalization: 'finalize',
}

/** Validators by which a frame is judged. */
interface Judges {
  readonly rules: SetRules
  /** They are those of the frame's height. Otherwise they are the newest known ones, and what they do not confirm may
   *  still be right. */
  readonly areExact: boolean
}

/** Has no state except the memory of good signatures. No method throws, for any bytes. */
export class FrameVerifier {
  readonly #genesis: Genesis
  readonly #crypto: VerifierCrypto
  readonly #sets: KnownSets
  readonly #context: FrameContext
  readonly #convicts: (evidence: Evidence) => boolean
  readonly #signatures: SignatureChecks

  constructor({ genesis, sets, crypto, convicts, good = goodSignatures() }: FrameVerifierOptions) {
    this.#genesis = genesis
    this.#crypto = crypto
    this.#sets = sets
    this.#context = { ...decodingLimits(genesis), sha256: crypto.sha256, sha256Hex: crypto.sha256Hex }
    this.#convicts = convicts ?? (() => true)
    this.#signatures = new SignatureChecks({ genesisHash: genesis.hash, crypto, good })
  }

  /** Number of verified signatures, without remembered ones. */
  get verifications(): number {
    return this.#signatures.verifications
  }

  /** Parameters for this network's decoders. */
  get context(): FrameContext {
    return this.#context
  }

  /** Verifies everything about a frame that takes no look at the chain. */
  verify(bytes: Uint8Array): Verification<VerifiedFrame> {
    const unsigned = this.faultOfClaim(bytes)
    if (unsigned !== undefined) return { ok: false, ...unsigned }
    const decoded = decodeFrame(bytes, this.#context)
    if (!decoded.ok) return { ok: false, rejected: 'malformed', detail: decoded.reason }
    return this.verifyFrame(decoded.value)
  }

  /** As `verify`, for a decoded frame of the API or of this node. */
  verifyFrame(frame: Frame): Verification<VerifiedFrame> {
    const fault = this.#faultOf(frame)
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: frame as VerifiedFrame }
  }

  /** Verifies a block of block sync: its own signatures, its finalization by a quorum, and its batches' signatures. The
   *  caller has to check that the batches are those of the block's content.
   *  @param rules the validators of its height, if the caller knows them better than `sets`. */
  verifyFinalBlock(final: FinalBlock, rules?: SetRules): Verification<Verified<FinalBlock>> {
    const fault = this.#faultOfFinalBlock(final, rules && { rules, areExact: true })
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: final as Verified<FinalBlock> }
  }

  /** Verifies a certificate by given validators, whatever its height. */
  verifyCertificateBy(certificate: Certificate, rules: SetRules): Verification<Verified<Certificate>> {
    const fault = this.#faultOfCertificate(certificate, { rules, areExact: true })
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: certificate as Verified<Certificate> }
  }

  /** Signatures that still have to be verified for a block of block sync, so that another thread can do it. Empty if
   *  the block is invalid in any case. */
  unverifiedOf(final: FinalBlock): readonly UnverifiedSignature[] {
    return this.#signatures.listed(() => this.#faultOfFinalBlock(final) === undefined)
  }

  /** Remembers these signatures as good. */
  remember(good: readonly UnverifiedSignature[]): void {
    this.#signatures.remember(good)
  }

  /** Call with a commitment that this node signed or verified. It comes back in the proposal, and costs no check there. */
  trust(commitment: PoolCommitment): void {
    this.#signatures.trust(() => this.#faultOfCommitment(commitment) === undefined)
  }

  /** Reason to refuse a large frame before it is decoded, for the signature at its start; undefined if that holds, or if
   *  there is none. */
  faultOfClaim(frame: Uint8Array): Fault | undefined {
    const claim = claimOf(frame)
    if (claim === undefined) return undefined
    const { height, validator, kind, bytes } = claim
    if (frameKindOf(frame) === 'evidence') return this.#faultOfAccused(validator, height, [claim])
    const judges = this.#judgesOf(height)
    if (kind === 'pool-commitment' && bytes.length > commitmentBytesMax(judges.rules.entriesMax))
      return judges.areExact ? fault('malformed', `${bytes.length} bytes`) : unknownSet(height)
    return this.#faultOfSigner(judges, claim)
  }

  #faultOf(frame: Frame): Fault | undefined {
    switch (frame.kind) {
      case 'batch':
        if (!isListable(this.#sets.newest.set, frame.batch)) return notYetListable
        return this.#faultOfBatch(frame.batch)
      case 'proposal':
        return this.#faultOfProposal(frame.proposal)
      case 'pool-commitment':
        return this.#faultOfCommitment(frame.commitment)
      case 'vote':
        return this.#faultOfVote(frame.vote)
      case 'certificate':
        return this.#faultOfCertificate(frame.certificate)
      case 'evidence':
        return this.#faultOfEvidence(frame.evidence)
      case 'block':
        return this.#faultOfBlock(frame.block)
    }
  }

  #faultOfBatch({ author, bytes, signature, id }: Batch): Fault | undefined {
    return this.#signatures.faultOf({ kind: 'batch', publicKey: author, bytes, signature, digest: id })
  }

  #faultOfCommitment(
    { height, entries, validator, bytes, signature }: PoolCommitment,
    judges = this.#judgesOf(height),
  ): Fault | undefined {
    if (entries.length > judges.rules.entriesMax)
      return judges.areExact ? fault('malformed', `${entries.length} entries`) : unknownSet(height)
    return this.#faultOfSigner(judges, { height, validator, kind: 'pool-commitment', bytes, signature })
  }

  #faultOfVote(vote: Vote): Fault | undefined {
    const { height, kind, validator, signature } = vote
    const signed = { height, validator, kind, bytes: encodeVoteBody(vote), signature }
    return this.#faultOfSigner(this.#judgesOf(height), signed)
  }

  /** Every signature must hold: a certificate with one bad signature beyond its quorum is invalid (protocol §2). */
  #faultOfCertificate(
    certificate: Certificate,
    judges = this.#judgesOf(certificate.height),
  ): Fault | undefined {
    const { signatures, height, view } = certificate
    const { powers, thresholds } = judges.rules
    let previous = -1
    for (const { validator } of signatures) {
      if (validator <= previous) return fault('no-quorum', 'signers are not distinct and ascending')
      previous = validator
    }
    const power = powerOf(
      powers,
      signatures.map(({ validator }) => validator),
    )
    if (!isQuorum(thresholds, power))
      return judges.areExact ? fault('no-quorum', `power ${power}`) : unknownSet(height)

    const kind = voteKinds[certificate.kind]
    const body =
      certificate.kind === 'nullification'
        ? encodeVoteBody({ kind: 'nullify', height, view })
        : encodeVoteBody({
            kind: certificate.kind === 'notarization' ? 'notarize' : 'finalize',
            height,
            view,
            blockId: certificate.blockId,
          })
    return firstFault(signatures, ({ validator, signature }) =>
      this.#faultOfSigner(judges, { height, validator, kind, bytes: body, signature }),
    )
  }

  #faultOfProposal(proposal: Proposal): Fault | undefined {
    const { height, view, leader, signature, block, justification } = proposal
    const bytes = encodeProposalBody(proposal)
    const signed = { height, validator: leader, kind: 'proposal', bytes, signature } as const
    const unsigned = this.#faultOfSigner(this.#judgesOf(height), signed)
    if (unsigned !== undefined) return unsigned

    if (block !== undefined) {
      const mismatch = faultOfProposedBlock(proposal, block) ?? this.#faultOfBlock(block)
      if (mismatch !== undefined) return mismatch
    }
    for (const certificate of justification) {
      if (certificate.height !== height || certificate.view >= view)
        return fault('inconsistent', 'justified by a certificate of another height or of no earlier view')
      if (certificate.kind === 'finalization')
        return fault('inconsistent', 'justified by a finalization: the height is over')
    }
    return firstFault(justification, (certificate) => this.#faultOfCertificate(certificate))
  }

  /** Checks the signatures of the maker and of the commitments (protocol §3.3). The header names the commitments by
   *  their hash. Without that check a relay could exchange them under the leader's good signature, and keep out its
   *  real block. */
  #faultOfBlock(block: Block, judges = this.#judgesOf(block.header.height)): Fault | undefined {
    const { header, id, signature, commitments } = block
    if (header.chainId !== this.#genesis.chainId) return fault('inconsistent', 'a block of another chain')
    if (commitments.some(({ height }) => height !== header.height))
      return fault('inconsistent', 'a commitment of another height')
    if (this.#crypto.sha256Hex(encodeCommitments(commitments)) !== header.commitmentsHash)
      return fault('inconsistent', 'the commitments are not those that the header names')

    const bytes = encodeProposalBody({ height: header.height, view: header.view, blockId: id })
    const { height, leader } = header
    const signed = { height, validator: leader, kind: 'proposal', bytes, signature } as const
    const unsigned = this.#faultOfSigner(judges, signed)
    return unsigned ?? firstFault(commitments, (commitment) => this.#faultOfCommitment(commitment, judges))
  }

  #faultOfEvidence(evidence: Evidence): Fault | undefined {
    const { validator, height, first, second } = evidence
    const unsigned = this.#faultOfAccused(validator, height, [first, second])
    if (unsigned !== undefined || this.#convicts(evidence)) return unsigned
    return fault('no-offence', 'the two signatures do not contradict')
  }

  /** A key stays at its place for ever, also without power. A later place may be of somebody who joins. */
  #faultOfAccused(
    validator: ValidatorIndex,
    height: Height,
    payloads: readonly SignedPayload[],
  ): Fault | undefined {
    const publicKey = this.#sets.newest.set.validators[validator]?.votingKey
    if (publicKey === undefined) return unknownSet(height)
    return firstFault(payloads, (payload) => this.#signatures.faultOf({ ...payload, publicKey }))
  }

  #faultOfFinalBlock(
    { block, finalization, batches }: FinalBlock,
    judges = this.#judgesOf(block.header.height),
  ): Fault | undefined {
    if (finalization.blockId !== block.id || finalization.height !== block.header.height)
      return fault('inconsistent', 'the finalization is of another block')
    if (finalization.view < block.header.view)
      return fault('inconsistent', 'final in a view before it was made')
    return (
      this.#faultOfCertificate(finalization, judges) ??
      this.#faultOfBlock(block, judges) ??
      firstFault(batches, (batch) => this.#faultOfBatch(batch))
    )
  }

  #judgesOf(height: Height): Judges {
    const rules = this.#sets.at(height)
    return rules === undefined ? { rules: this.#sets.newest, areExact: false } : { rules, areExact: true }
  }

  #faultOfSigner(
    { rules, areExact }: Judges,
    {
      height,
      validator,
      ...signed
    }: Omit<Signed, 'publicKey'> & { height: Height; validator: ValidatorIndex },
  ): Fault | undefined {
    const publicKey = rules.set.validators[validator]?.votingKey
    if (publicKey === undefined || rules.powers[validator] === 0)
      return areExact ? unknownValidator(validator) : unknownSet(height)
    return this.#signatures.faultOf({ ...signed, publicKey })
  }
}
