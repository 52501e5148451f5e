// Checks what spec/ assumes about signatures and quorums. Everything that an honest node admits, gives to its core or
// finalizes must have been signed by the validators that it names, and a certificate by a quorum of its height. The
// judge is the log of all signatures that the run has made. This file shares no code with network/frames, the codec or
// the quorum arithmetic: it encodes the signed bytes itself, from protocol §2.
import { hash } from 'node:crypto'
import type { FinalBlock } from '../../core/codec/index.ts'
import type { Input, Output, Voters } from '../../core/consensus/index.ts'
import type {
  Batch,
  Block,
  BlockId,
  Certificate,
  Evidence,
  Height,
  PoolCommitment,
  Proposal,
  PublicKey,
  SignedKind,
  SignedPayload,
  ValidatorIndex,
  ValidatorSet,
  View,
} from '../../core/types/index.ts'
import type { SignatureLog } from '../signature-log.ts'
import type { CheckContext, Frame } from './context.ts'
import type { SetTracker } from './set-tracker.ts'

/** Why something is not genuine; undefined if it is. */
type Flaw = string | undefined

interface Subject {
  readonly height: Height
  readonly view: View
  readonly blockId?: BlockId
}

const tags = { notarize: 2, nullify: 3, finalize: 4, proposal: 5 } as const
const voteKinds = { notarization: 'notarize', nullification: 'nullify', finalization: 'finalize' } as const

export class AuthenticityCheck {
  checkedCount = 0
  readonly #context: CheckContext
  readonly #sets: SetTracker
  readonly #log: SignatureLog
  /** Most frames are admitted and then given to the core, as the same object. */
  readonly #judged = new WeakSet<Frame>()
  readonly #prefixes = new Map<string, Buffer>()

  constructor(context: CheckContext, truth: { readonly sets: SetTracker; readonly log: SignatureLog }) {
    this.#context = context
    this.#sets = truth.sets
    this.#log = truth.log
  }

  /** Call with each frame that an honest node admits from a peer. */
  onAdmitted(node: number, frame: Frame): void {
    this.#judge(`node ${node} admits`, frame)
  }

  /** Call with each step of an honest node's core. Inputs also come from the disk and from links to validator sets, and
   *  the core assembles certificates itself. */
  onStep(node: number, input: Input, outputs: readonly Output[]): void {
    const takes = `the core of node ${node} takes`
    for (const frame of framesIn(input)) this.#judge(takes, frame)
    if (input.kind === 'start-height') {
      const { height, voters, nextVoters } = input.context
      this.#report(takes, this.#ofVoters(voters, height) ?? this.#ofVoters(nextVoters, height + 1))
    }
    for (const output of outputs)
      if (output.kind === 'forward-certificate')
        this.#report(`the core of node ${node} holds`, this.#ofCertificate(output.certificate))
  }

  /** Call with each block that an honest node appends, whether by consensus or by sync. */
  onFinal(node: number, { block, finalization, batches }: FinalBlock): void {
    const isOfBlock = finalization.blockId === block.id && finalization.height === block.header.height
    const flaw = isOfBlock
      ? (this.#ofCertificate(finalization) ??
        this.#ofBlock(block) ??
        firstFlaw(batches, (batch) => this.#ofBatch(batch)))
      : `block ${block.header.height} with the finalization of another`
    this.#report(`node ${node} finalizes`, flaw)
  }

  /** Call regularly with the newest validator set that an honest node knows, from its blocks or from links.
   *  @param isAtTip whether the node may be appending a block that the run does not know yet. */
  onNewestSet(node: number, { number, validators }: ValidatorSet, isAtTip: boolean): void {
    const real = this.#sets.numbered(number)
    if (real === undefined && isAtTip) return
    const isReal =
      real?.keys.length === validators.length &&
      validators.every(({ votingKey, power }, at) => votingKey === real.keys[at] && power === real.powers[at])
    if (!isReal) this.#report(`node ${node} trusts`, `a validator set ${number} that is not the chain's`)
  }

  #judge(who: string, frame: Frame): void {
    if (this.#judged.has(frame)) return
    this.#judged.add(frame)
    this.checkedCount += 1
    this.#report(who, this.#ofFrame(frame))
  }

  #report(who: string, flaw: Flaw): void {
    if (flaw !== undefined) this.#context.report('authenticity', `${who} ${flaw}`)
  }

  #ofFrame(frame: Frame): Flaw {
    switch (frame.kind) {
      case 'vote':
        return this.#ofStatement(frame.vote.kind, frame.vote, frame.vote)
      case 'certificate':
        return this.#ofCertificate(frame.certificate)
      case 'proposal':
        return this.#ofProposal(frame.proposal)
      case 'block':
        return this.#ofBlock(frame.block)
      case 'pool-commitment':
        return this.#ofCommitment(frame.commitment)
      case 'evidence':
        return this.#ofEvidence(frame.evidence)
      case 'batch':
        return this.#ofBatch(frame.batch)
    }
  }

  #ofVoters({ powers, thresholds }: Voters, height: Height): Flaw {
    const real = this.#sets.powersAt(height)
    if (powers.join() !== real.join()) return `the powers ${powers} for height ${height}, which has ${real}`
    const { quorum, faulty } = this.#sets.thresholdsAt(height)
    // S is the least power above (W + f) / 2, and W = Q + f.
    const strong = this.#context.genesis.faultModel === 'synchronous' ? (quorum >> 1) + faulty + 1 : undefined
    if (thresholds.quorum === quorum && thresholds.strong === strong) return undefined
    return `the thresholds ${JSON.stringify(thresholds)} for the powers ${powers}`
  }

  #ofCertificate(certificate: Certificate): Flaw {
    const { kind, height, view, signatures } = certificate
    const what = `a ${kind} of height ${height}, view ${view}`
    const forged = firstFlaw(signatures, (signed) => this.#ofStatement(voteKinds[kind], certificate, signed))
    if (forged !== undefined) return `${what} with ${forged}`
    const signers = new Set(signatures.map(({ validator }) => validator))
    if (signers.size < signatures.length) return `${what} with a repeated signer`
    const powers = this.#sets.powersAt(height)
    const power = [...signers].reduce((sum, validator) => sum + (powers[validator] ?? 0), 0)
    const { quorum } = this.#sets.thresholdsAt(height)
    return power < quorum ? `${what} with power ${power}; the quorum is ${quorum}` : undefined
  }

  #ofProposal(proposal: Proposal): Flaw {
    const { leader: validator, signature, block, justification } = proposal
    if (block !== undefined && (block.id !== proposal.blockId || block.header.height !== proposal.height))
      return 'a proposal that carries another block'
    const flaw =
      (block && this.#ofBlock(block)) ?? firstFlaw(justification, (each) => this.#ofCertificate(each))
    if (flaw !== undefined) return `a proposal with ${flaw}`
    return this.#ofStatement('proposal', proposal, { validator, signature })
  }

  #ofBlock({ id, header, headerBytes, signature, commitments }: Block): Flaw {
    const { height, view, leader: validator } = header
    if (id !== hash('sha256', headerBytes)) return `a block ${height} with the id of another`
    const parts = commitments.flatMap((each) => [
      unsigned(each.validator, 2),
      unsigned(each.bytes.length, 4),
      each.bytes,
      each.signature,
    ])
    if (header.commitmentsHash !== hash('sha256', Buffer.concat([unsigned(commitments.length, 2), ...parts])))
      return `a block ${height} with other commitments than its header names`
    return (
      this.#ofStatement('proposal', { height, view, blockId: id }, { validator, signature }) ??
      firstFlaw(commitments, (commitment) => this.#ofCommitment(commitment))
    )
  }

  #ofCommitment({ validator, height, bytes, signature }: PoolCommitment): Flaw {
    if (!unsigned(height, 8).equals(bytes.subarray(1, 9))) return 'a pool commitment of another height'
    return this.#ofMember(validator, height, { kind: 'pool-commitment', bytes, signature })
  }

  /** Evidence may accuse a validator that has no voting power at its height. */
  #ofEvidence({ validator, first, second }: Evidence): Flaw {
    const key = this.#sets.keysAt(Number.MAX_SAFE_INTEGER)[validator]
    const isGenuine = this.#wasSigned(key, first) && this.#wasSigned(key, second)
    return isGenuine ? undefined : `evidence that validator ${validator} never signed`
  }

  #ofBatch({ author, bytes, signature }: Batch): Flaw {
    const isGenuine = this.#wasSigned(author, { kind: 'batch', bytes, signature })
    return isGenuine ? undefined : 'a batch that its author never signed'
  }

  #ofStatement(
    kind: keyof typeof tags,
    { height, view, blockId = '' as BlockId }: Subject,
    { validator, signature }: { readonly validator: ValidatorIndex; readonly signature: Uint8Array },
  ): Flaw {
    const bytes = Buffer.allocUnsafe(13 + blockId.length / 2)
    bytes.writeUInt8(tags[kind], 0)
    bytes.writeBigUInt64BE(BigInt(height), 1)
    bytes.writeUInt32BE(view, 9)
    bytes.write(blockId, 13, 'hex')
    return this.#ofMember(validator, height, { kind, bytes, signature })
  }

  #ofMember(validator: ValidatorIndex, height: Height, payload: SignedPayload): Flaw {
    if (!this.#wasSigned(this.#sets.keysAt(height)[validator], payload))
      return `a ${payload.kind} of height ${height} that validator ${validator} never signed`
    if (this.#sets.powersAt(height)[validator] !== 0) return undefined
    return `a ${payload.kind} by validator ${validator}, which has no voting power at height ${height}`
  }

  #wasSigned(
    key: PublicKey | undefined,
    { kind, bytes, signature }: Omit<SignedPayload, 'kind'> & { readonly kind: SignedKind | 'batch' },
  ): boolean {
    const prefix =
      this.#prefixes.get(kind) ??
      Buffer.concat([Buffer.from(`diseq/1/${kind}\0`), Buffer.from(this.#context.genesis.hash, 'hex')])
    this.#prefixes.set(kind, prefix)
    return key !== undefined && this.#log.has(signature, { key, prefix, body: bytes })
  }
}

/** Everything signed in an input. */
function framesIn(input: Input): Frame[] {
  switch (input.kind) {
    case 'vote':
    case 'certificate':
    case 'proposal':
    case 'block':
    case 'pool-commitment':
      return [input]
    case 'start-height': {
      if (input.restored === undefined) return []
      const { votes, certificates, proposals, blocks, commitments } = input.restored
      return [
        ...votes.map((vote): Frame => ({ kind: 'vote', vote })),
        ...certificates.map((certificate): Frame => ({ kind: 'certificate', certificate })),
        ...proposals.map((proposal): Frame => ({ kind: 'proposal', proposal })),
        ...blocks.map((block): Frame => ({ kind: 'block', block })),
        ...commitments.map((commitment): Frame => ({ kind: 'pool-commitment', commitment })),
      ]
    }
    default:
      return []
  }
}

function firstFlaw<T>(items: readonly T[], flawOf: (item: T) => Flaw): Flaw {
  return items.map(flawOf).find((flaw) => flaw !== undefined)
}

/** A big-endian unsigned integer. */
function unsigned(value: number, sizeBytes: number): Buffer {
  return Buffer.from(value.toString(16).padStart(2 * sizeBytes, '0'), 'hex')
}
