// Verification of frames. This is the only file that turns
// bytes into `Verified<…>` (protocol §4). Given genesis and a height's validators, it checks that a frame is
// well-formed and that all its signatures are valid. Checks that need the chain are left to consensus: the view's
// leader, the block's content, and whether a proposal carries all the certificates that justify it.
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
} from '../../../core/codec/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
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
} from '../../../core/types/index.ts'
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
import type { BoundedSet } from '../../../util/bounded-set.ts'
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

/** Validator sets by height, as far as this node knows them. */
export interface KnownSets {
  /** Undefined if the set is not known yet, or no longer known. */
  at(height: Height): SetRules | undefined
  /** The newest known set. A validator keeps its index and keys in all later sets. */
  readonly newest: SetRules
}

export interface FrameVerifierOptions {
  readonly genesis: Genesis
  readonly sets: KnownSets
  readonly crypto: VerifierCrypto
  /** Whether the two payloads conflict (protocol §2, evidence). If unset, all validly signed evidence passes and the
   *  receiver decides. */
  readonly convicts?: (evidence: Evidence) => boolean
  /** Signature cache, for sharing between verifiers of the same chain. */
  readonly good?: BoundedSet
}

const voteKinds: Record<Certificate['kind'], VoteKind> = {
  notarization: 'notarize',
  nullification: 'nullify',
  finalization: 'finalize',
}

/** The validator set that a frame is verified against. */
interface Judges {
  readonly rules: SetRules
  /** True if this is the set at the frame's height. If false, this is the newest known set, and a frame that fails
   *  verification may still be valid. */
  readonly areExact: boolean
}

type ValidatorFilter = (validator: ValidatorIndex) => boolean

/** Stateless except for the signature cache. No method throws on any input. */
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
    this.#context = { ...decodingLimits(genesis), sha256: crypto.sha256, sha256OfAll: crypto.sha256OfAll }
    this.#convicts = convicts ?? (() => true)
    this.#signatures = new SignatureChecks({ genesisHash: genesis.hash, crypto, good })
  }

  /** Number of signature verifications, excluding cache hits. */
  get verifications(): number {
    return this.#signatures.verifications
  }

  /** Decoding parameters for this network. */
  get context(): FrameContext {
    return this.#context
  }

  /** Verifies everything about a frame that does not depend on the chain. */
  verify(bytes: Uint8Array): Verification<VerifiedFrame> {
    const unsigned = this.faultOfClaim(bytes)
    if (unsigned !== undefined) return { ok: false, ...unsigned }
    const decoded = decodeFrame(bytes, this.#context)
    if (!decoded.ok) return { ok: false, rejected: 'malformed', detail: decoded.reason }
    return this.verifyFrame(decoded.value)
  }

  /** Like `verify`, for a frame that is already decoded. */
  verifyFrame(frame: Frame): Verification<VerifiedFrame> {
    const fault = this.#faultOf(frame)
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: frame as VerifiedFrame }
  }

  /** Verifies a final block: its own signatures, its finalization by a quorum, and its batches' signatures.
   *  The caller must check that the batches match the block's content.
   *  @param rules the validator set at the block's height, overriding `sets`.
   *  @param checksCommitment whether to verify a validator's commitment, which the finalization covers. By default all
   *  are verified. */
  verifyFinalBlock(
    final: FinalBlock,
    rules?: SetRules,
    checksCommitment?: ValidatorFilter,
  ): Verification<Verified<FinalBlock>> {
    const fault = this.#faultOfFinalBlock(final, rules && { rules, areExact: true }, checksCommitment)
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: final as Verified<FinalBlock> }
  }

  /** Verifies a certificate against a given validator set, regardless of the certificate's height. */
  verifyCertificateBy(certificate: Certificate, rules: SetRules): Verification<Verified<Certificate>> {
    const fault = this.#faultOfCertificate(certificate, { rules, areExact: true })
    if (fault !== undefined) return { ok: false, ...fault }
    return { ok: true, value: certificate as Verified<Certificate> }
  }

  /** The uncached signatures of a final block that its id does not cover, for another thread to verify. Empty if the
   *  block is invalid anyway. */
  unverifiedOf(final: FinalBlock): readonly UnverifiedSignature[] {
    return this.#signatures.listed(() => this.#faultOfFinalBlock(final, undefined, () => false) === undefined)
  }

  /** Caches these signatures as valid. */
  remember(good: readonly UnverifiedSignature[]): void {
    this.#signatures.remember(good)
  }

  /** Caches a commitment that this node signed or verified, so that it needs no check when it reappears in the
   *  proposal. */
  trust(commitment: PoolCommitment): void {
    this.#signatures.trust(() => this.#faultOfCommitment(commitment) === undefined)
  }

  /** Checks a large frame's leading signature before the frame is decoded. Returns undefined if the signature is valid
   *  or there is none. */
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

  /** Every signature must be valid: one bad signature invalidates a certificate, even if the rest form a quorum
   *  (protocol §2). */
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

  /** Checks the signatures of the proposer and of the commitments (protocol §3.3), and that the commitments match the
   *  hash in the header. Without the hash check, a relay could swap the commitments under the leader's valid signature
   *  and displace the real block. */
  #faultOfBlock(
    block: Block,
    judges = this.#judgesOf(block.header.height),
    checksCommitment?: ValidatorFilter,
  ): Fault | undefined {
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
    const checked = commitments.filter(({ validator }) => checksCommitment?.(validator) ?? true)
    return unsigned ?? firstFault(checked, (commitment) => this.#faultOfCommitment(commitment, judges))
  }

  #faultOfEvidence(evidence: Evidence): Fault | undefined {
    const { validator, height, first, second } = evidence
    const unsigned = this.#faultOfAccused(validator, height, [first, second])
    if (unsigned !== undefined || this.#convicts(evidence)) return unsigned
    return fault('no-offence', 'the two signatures do not contradict')
  }

  /** Verifies the signatures in evidence against the newest known set. A key keeps its index forever, even without
   *  voting power. An index beyond the newest known set may belong to an incoming validator. */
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
    checksCommitment?: ValidatorFilter,
  ): Fault | undefined {
    if (finalization.blockId !== block.id || finalization.height !== block.header.height)
      return fault('inconsistent', 'the finalization is of another block')
    if (finalization.view < block.header.view)
      return fault('inconsistent', 'final in a view before it was made')
    return (
      this.#faultOfCertificate(finalization, judges) ??
      this.#faultOfBlock(block, judges, checksCommitment) ??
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
