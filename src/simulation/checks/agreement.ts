// Checks agreement (invariant 1 and part of 3): all honest nodes finalize the same blocks, without gaps, each with a
// quorum's finalization. The other checks use the chain that this one records.
import { encodeVoteBody, type FinalBlock } from '../../core/codec/index.ts'
import { signingInput } from '../../core/crypto/native/index.ts'
import type { BatchId, BlockId, Finalization, Height, MessageId } from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'

interface ChainBlock extends FinalBlock {
  readonly messageIds: readonly MessageId[]
  readonly batchIds: readonly BatchId[]
  /** When the first honest node finalized it, in milliseconds since the start of the run. */
  readonly atMs: number
}

export class AgreementCheck {
  readonly blocks: ChainBlock[] = []
  readonly #context: CheckContext
  readonly #tips = new Map<number, Height>()
  #checkedCount = 0
  #isForked = false

  constructor(context: CheckContext) {
    this.#context = context
  }

  get checkedCount(): number {
    return this.#checkedCount
  }

  /** Whether two blocks are final at one height, in a run that violates the fault model's delay bound. */
  get isForked(): boolean {
    return this.#isForked
  }

  get height(): Height {
    return this.blocks.length
  }

  blockAt(height: Height): ChainBlock | undefined {
    return this.blocks[height - 1]
  }

  /** Call when a node has started. Its tip may regress only if its disk was replaced by an old copy. */
  onStarted(node: number, details: { height: Height; blockId: BlockId; wasRolledBack: boolean }): void {
    const { height, blockId, wasRolledBack } = details
    const before = this.#tips.get(node) ?? 0
    if (height < before && !wasRolledBack)
      this.#context.report(
        'durability',
        `node ${node} had ${before} final blocks and has ${height} after restarting`,
      )
    const known = this.blockAt(height)
    if (known !== undefined && known.block.id !== blockId)
      this.#context.report('agreement', `node ${node} starts with a different block at height ${height}`)
    this.#tips.set(node, height)
  }

  /** Returns true if this is the first node to finalize the block. */
  onFinal(node: number, event: FinalEvent, atMs: number): boolean {
    const { report } = this.#context
    const { height, final, messageIds } = event
    this.#checkedCount += 1
    const tip = this.#tips.get(node) ?? 0
    if (height > this.blocks.length + 1) {
      report(
        'agreement',
        `node ${node} finalizes height ${height} but only ${this.blocks.length} blocks are known`,
      )
      return false
    }
    if (height !== tip + 1) report('agreement', `node ${node} finalizes height ${height} after ${tip}`)
    this.#tips.set(node, height)
    this.#checkCertificate(node, final.finalization, final.block.id)
    const batchIds = final.batches.map(({ id }) => id)
    const known = this.blockAt(height)
    if (known === undefined) {
      const previous = this.blockAt(height - 1)?.block.id ?? this.#context.genesis.hash
      if (final.block.header.previousBlockId !== previous)
        report('agreement', `block ${height} of node ${node} has the wrong parent`)
      this.blocks.push({ ...final, messageIds, batchIds, atMs })
      return true
    }
    if (known.block.id !== final.block.id && this.#context.isOverdue) {
      this.#isForked = true
      this.#checkConvictions(known.finalization, final.finalization)
      return false
    }
    if (known.block.id !== final.block.id)
      report(
        'agreement',
        `node ${node} finalizes ${final.block.id.slice(0, 8)} at height ${height}, others ${known.block.id.slice(0, 8)}`,
      )
    if (known.messageIds.join() !== messageIds.join())
      report('agreement', `node ${node} has different messages in block ${height}`)
    if (known.batchIds.join() !== batchIds.join())
      report('agreement', `node ${node} has different batches or a different batch order in block ${height}`)
    return false
  }

  /** Accountability (protocol §8, X1): whatever the network did, only Byzantine validators sign both finalizations. */
  #checkConvictions(first: Finalization, second: Finalization): void {
    const { isHonest, report } = this.#context
    for (const { validator } of first.signatures) {
      const hasSignedBoth = second.signatures.some((signed) => signed.validator === validator)
      if (hasSignedBoth && isHonest(validator))
        report('conviction', `honest validator ${validator} finalized two blocks of height ${first.height}`)
    }
  }

  #checkCertificate(node: number, finalization: Finalization, blockId: BlockId): void {
    const { genesis, sets, schemes, report } = this.#context
    const { height, view, signatures } = finalization
    const powers = sets.powersAt(height)
    const { quorum } = sets.thresholdsAt(height)
    const bytes = encodeVoteBody({ kind: 'finalize', height, view, blockId })
    const message = signingInput({ kind: 'finalize', genesisHash: genesis.hash, bytes })
    const signers = new Set<number>()
    for (const { validator, signature } of signatures) {
      const publicKey = sets.keysAt(height)[validator]
      if (publicKey !== undefined && schemes.verifySignature({ publicKey, message, signature }))
        signers.add(validator)
    }
    const power = [...signers].reduce((sum, validator) => sum + (powers[validator] ?? 0), 0)
    if (power < quorum || signers.size !== signatures.length)
      report(
        'certificate',
        `node ${node} finalized block ${height} with voting power ${power}; the quorum is ${quorum}`,
      )
  }
}
