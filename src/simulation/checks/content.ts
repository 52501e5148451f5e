// Checks block content (invariants 5 and 7, and exactly-once from 4). Recomputes every final block's content from its
// commitments, with an independent implementation of §3.3 that shares only the encodings. Also checks the block's
// leader, and the inclusion and ordering guarantees of §3.3, against the frames that honest validators sent.
import { convictedBy } from '../../core/chain/index.ts'
import { encodeMessage, type FinalBlock, predecessorsOf } from '../../core/codec/index.ts'
import { leaderOrder } from '../../core/consensus/index.ts'
import { beaconOf, sha256, sha256Hex, toHex } from '../../core/crypto/native/index.ts'
import type {
  Batch,
  BatchId,
  Hash,
  Height,
  Message,
  MessageId,
  PoolCommitment,
  ValidatorIndex,
  View,
} from '../../core/types/index.ts'
import type { CheckContext, FinalEvent } from './context.ts'

interface RankedBatch {
  readonly id: BatchId
  readonly fairTime: number
  readonly tie: string
}

const absenceWindow = 16

export class ContentCheck {
  readonly #context: CheckContext
  /** Voting powers for the block being checked. */
  #powers: readonly number[] = []
  #faulty = 0
  readonly #batches = new Map<BatchId, Height>()
  readonly #messages = new Map<MessageId, Height>()
  readonly #convicted = new Set<ValidatorIndex>()
  readonly #attached: Set<ValidatorIndex>[] = []
  /** Commitments that honest validators sent, by height and validator. */
  readonly #sent = new Map<Height, Map<ValidatorIndex, PoolCommitment>>()
  /** When the first and the last of those were sent. */
  readonly #sentMs = new Map<Height, { readonly first: number; readonly last: number }>()
  /** The predecessors listed in each batch's trailer. */
  readonly #predecessors = new Map<BatchId, readonly BatchId[]>()
  #beacon: Hash | undefined
  #height: Height = 0
  #finalView: View | undefined
  #checkedCount = 0
  #inclusionCount = 0

  constructor(context: CheckContext) {
    this.#context = context
  }

  /** Number of blocks compared, and of batches whose inclusion was required. */
  get counts(): { blocks: number; inclusions: number } {
    return { blocks: this.#checkedCount, inclusions: this.#inclusionCount }
  }

  onCommitmentSent(commitment: PoolCommitment): void {
    // In the synchronous model, honest validators also relay Byzantine validators' commitments.
    if (!this.#context.isHonest(commitment.validator)) return
    const sent = this.#sent.get(commitment.height) ?? new Map<ValidatorIndex, PoolCommitment>()
    if (!sent.has(commitment.validator)) {
      const nowMs = this.#context.nowMs()
      this.#sentMs.set(commitment.height, {
        first: nowMs,
        ...this.#sentMs.get(commitment.height),
        last: nowMs,
      })
    }
    sent.set(commitment.validator, commitment)
    this.#sent.set(commitment.height, sent)
  }

  /** Call with every batch that is sent or received. */
  onBatch(batch: Batch): void {
    if (!this.#predecessors.has(batch.id)) this.#predecessors.set(batch.id, predecessorsOf(batch))
  }

  /** A commitment for h+1 that is made along with finalize(B) lists the pool as it would be with B in the chain. If B
   *  became final in view 0, its sender knew no other block. It lists a batch of B only as an ancestor of a pending one
   *  (O3). */
  #checkAhead({ height, validator, entries }: PoolCommitment): void {
    if (this.#finalView !== 0) return
    const isInBlock = (id: BatchId) => this.#batches.get(id) === this.#height
    const needed = new Set(entries.map(({ batchId }) => batchId).filter((id) => !isInBlock(id)))
    for (const id of needed) {
      const predecessors = this.#predecessors.get(id)
      // Its author crashed before any node saw the batch.
      if (predecessors === undefined && entries.some(({ batchId }) => batchId === id)) return
      for (const predecessor of predecessors ?? []) needed.add(predecessor)
    }
    const again = entries.find(({ batchId }) => !needed.has(batchId))
    if (again !== undefined)
      this.#context.report(
        'content',
        `validator ${validator} lists ${again.batchId.slice(0, 8)} for height ${height}, although the previous block includes it`,
      )
  }

  /** Call with each final block, in order. */
  onBlock({ height, final, messageIds }: FinalEvent): void {
    const { report, schemes, sets } = this.#context
    const { block } = final
    this.#powers = sets.powersAt(height)
    this.#faulty = sets.thresholdsAt(height).faulty
    this.#checkedCount += 1
    for (const commitment of this.#sent.get(height)?.values() ?? []) this.#checkAhead(commitment)
    this.#checkLeader(final, height)
    const output = schemes.vrfOutputOf(block.header.vrfProof)
    if (output === undefined) report('content', `block ${height} has no beacon`)
    const beacon = output === undefined ? undefined : beaconOf(output)
    if (beacon !== undefined) this.#checkBatches(final, this.#order(block.commitments, { beacon, height }))
    this.#checkInclusion(final, height)
    this.#checkHonestOrder(final)
    for (const { id } of final.batches) this.#batches.set(id, height)
    this.#checkMessages(final, height, messageIds)
    for (const validator of convictedBy(sequenced(final.batches, new Set(messageIds))))
      this.#convicted.add(validator)
    this.#attached.push(new Set(block.commitments.map(({ validator }) => validator)))
    this.#beacon = beacon
    this.#sent.delete(height)
    this.#sentMs.delete(height)
    this.#height = height
    this.#finalView = final.finalization.view
  }

  /** The expected batches, in order: those listed by power > f and not yet in the chain, sorted by fair time (when the
   *  power that had received them first exceeded f). */
  #order(
    commitments: readonly PoolCommitment[],
    { beacon, height }: { readonly beacon: Hash; readonly height: Height },
  ): RankedBatch[] {
    const listings = new Map<BatchId, { time: number; power: number }[]>()
    for (const { validator, entries } of commitments) {
      for (const { batchId, receivedAt } of entries) {
        const list = listings.get(batchId) ?? []
        list.push({ time: receivedAt, power: this.#powers[validator] ?? 0 })
        listings.set(batchId, list)
      }
    }
    const ranked: RankedBatch[] = []
    for (const [id, list] of listings) {
      if (this.#isInDedupWindow(this.#batches.get(id), height)) continue
      let power = 0
      const decisive = list
        .sort((a, b) => a.time - b.time)
        .find((listing) => {
          power += listing.power
          return power > this.#faulty
        })
      if (decisive === undefined) continue
      const tie = toHex(sha256(Buffer.from(beacon + id, 'hex')))
      ranked.push({ id, fairTime: decisive.time, tie })
    }
    return ranked.sort((a, b) => a.fairTime - b.fairTime || (a.tie < b.tie ? -1 : 1))
  }

  #checkBatches(final: FinalBlock, order: readonly RankedBatch[]): void {
    const { report, sets } = this.#context
    const { height } = final.block.header
    let sizeBytes = 0
    for (const [at, batch] of final.batches.entries()) {
      sizeBytes += batch.bytes.length
      if (order[at]?.id !== batch.id)
        report(
          'content',
          `block ${height} has ${batch.id.slice(0, 8)} at ${at}, but its commitments require ${order[at]?.id.slice(0, 8)}`,
        )
    }
    const { maxBlockBatches, maxBlockBytes, maxBatchBytes } = sets.limitsAt(height)
    if (final.batches.length > maxBlockBatches || (sizeBytes > maxBlockBytes && final.batches.length > 1))
      report('content', `block ${height} exceeds the block limits`)
    const isFull = final.batches.length === maxBlockBatches || sizeBytes > maxBlockBytes - maxBatchBytes
    if (order.length > final.batches.length && !isFull)
      report(
        'content',
        `block ${height} omits ${order.length - final.batches.length} batches that its commitments require`,
      )
  }

  #checkMessages(final: FinalBlock, height: Height, messageIds: readonly MessageId[]): void {
    const { report } = this.#context
    const inBlock = new Set(messageIds)
    const due: MessageId[] = []
    const taken = new Set<MessageId>()
    for (const batch of final.batches) {
      for (const message of batch.messages) {
        const id = sha256Hex(encodeMessage(message)) as MessageId
        if (taken.has(id) || this.#isInDedupWindow(this.#messages.get(id), height)) continue
        if (!this.#isInTime(message, height)) continue
        // The block decides which messages in a reserved namespace are valid; the agreement check covers those.
        if (message.namespace?.startsWith('diseq/') && !inBlock.has(id)) continue
        taken.add(id)
        due.push(id)
      }
    }
    if (due.join() !== messageIds.join())
      report(
        'content',
        `block ${height} has ${messageIds.length} messages, but its batches yield ${due.length}`,
      )
    for (const id of messageIds) {
      const before = this.#messages.get(id)
      if (this.#isInDedupWindow(before, height))
        report('exactly once', `message ${id.slice(0, 8)} is in blocks ${before} and ${height}`)
      this.#messages.set(id, height)
    }
    if (final.block.header.messageCount !== messageIds.length)
      report('content', `the header of block ${height} counts ${final.block.header.messageCount} messages`)
  }

  /** With eras, every message lives for less than one era, and those without a last height expire at the first era. */
  #isInTime(message: Message, height: Height): boolean {
    const { eraBlocks, firstEra } = this.#context.sets.erasAt(height)
    const { expiresAt = Number.POSITIVE_INFINITY, lastHeight, namespace = '' } = message
    if (expiresAt < height) return false
    if (lastHeight !== undefined) return lastHeight >= height && lastHeight - height < eraBlocks
    return eraBlocks === 0 || height < firstEra || namespace.startsWith('diseq/')
  }

  /** Whether something included at height `taken` still counts as a duplicate at `height`. With eras, older blocks do
   *  not count. */
  #isInDedupWindow(taken: Height | undefined, height: Height): boolean {
    const { eraBlocks, firstEra } = this.#context.sets.erasAt(height)
    return taken !== undefined && (eraBlocks === 0 || height < firstEra || height - taken < eraBlocks)
  }

  #checkLeader(final: FinalBlock, height: Height): void {
    const { header } = final.block
    if (this.#beacon === undefined && height > 1) return
    const demoted = new Set(this.#convicted)
    if (height > absenceWindow) {
      const recent = this.#attached.slice(-absenceWindow)
      for (const validator of this.#powers.keys()) {
        if (!recent.some((attached) => attached.has(validator))) demoted.add(validator)
      }
    }
    if (this.#beacon === undefined) return
    const order = leaderOrder({ beacon: this.#beacon, powers: this.#powers, demoted })
    if (order[header.view % order.length] !== header.leader)
      this.#context.report(
        'leader',
        `validator ${header.leader} proposed block ${height} in view ${header.view}, which it does not lead`,
      )
  }

  /** "Once every honest validator lists a batch in its commitment for h, no leader can leave it out of block h." */
  #checkInclusion(final: FinalBlock, height: Height): void {
    const { isHonest, sets, isOverdue, report } = this.#context
    const sent = this.#sent.get(height)
    // In the synchronous model, this guarantee depends on the delay bound and on all validators having the batches in
    // time (protocol T1).
    if (sent === undefined || isOverdue || !this.#startedWithinDelta(height)) return
    const honest = [...this.#powers.keys()].filter(
      (index) => (this.#powers[index] ?? 0) > 0 && isHonest(index),
    )
    if (!honest.every((validator) => sent.has(validator))) return
    const inBlock = new Set(final.batches.map(({ id }) => id))
    const sizeBytes = final.batches.reduce((sum, { bytes }) => sum + bytes.length, 0)
    const { maxBlockBatches, maxBlockBytes, maxBatchBytes } = sets.limitsAt(height)
    if (inBlock.size >= maxBlockBatches || sizeBytes > maxBlockBytes - maxBatchBytes) return
    const counts = new Map<BatchId, number>()
    for (const validator of honest) {
      for (const { batchId } of sent.get(validator)?.entries ?? [])
        counts.set(batchId, (counts.get(batchId) ?? 0) + 1)
    }
    for (const [id, count] of counts) {
      if (count < honest.length || this.#isInDedupWindow(this.#batches.get(id), height)) continue
      this.#inclusionCount += 1
      if (!inBlock.has(id))
        report(
          'inclusion',
          `every honest validator listed ${id.slice(0, 8)} for height ${height}, but the block omits it`,
        )
    }
  }

  /** Synchronous model: whether the last honest validator started the height within D of the first. */
  #startedWithinDelta(height: Height): boolean {
    const { first, last } = this.#sentMs.get(height) ?? { first: 0, last: 0 }
    return last - first < (this.#context.genesis.deltaMs ?? Number.POSITIVE_INFINITY)
  }

  /** X must precede Y if all attached honest receive times of X are before all those of Y, and honest power > f lists
   *  X. */
  #checkHonestOrder(final: FinalBlock): void {
    const { isHonest, report } = this.#context
    const times = new Map<BatchId, { first: number; last: number; power: number }>()
    for (const { validator, entries } of final.block.commitments) {
      if (!isHonest(validator)) continue
      for (const { batchId, receivedAt } of entries) {
        const known = times.get(batchId) ?? { first: Number.POSITIVE_INFINITY, last: 0, power: 0 }
        times.set(batchId, {
          first: Math.min(known.first, receivedAt),
          last: Math.max(known.last, receivedAt),
          power: known.power + (this.#powers[validator] ?? 0),
        })
      }
    }
    // Walk backwards, tracking the earliest time by which all honest validators had a later batch.
    let earliest = Number.POSITIVE_INFINITY
    for (const { id } of final.batches.toReversed()) {
      const time = times.get(id)
      if (time !== undefined && earliest < time.first)
        report(
          'order',
          `in block ${final.block.header.height}, ${id.slice(0, 8)} precedes a batch that all honest validators received earlier`,
        )
      if (time !== undefined && time.power > this.#faulty) earliest = Math.min(earliest, time.last)
    }
  }
}

function sequenced(batches: readonly Batch[], ids: ReadonlySet<MessageId>) {
  return batches.flatMap(({ messages, messageIds }) =>
    messages.flatMap((message, at) => {
      const id = messageIds[at]
      return id !== undefined && ids.has(id) ? [{ id, message }] : []
    }),
  )
}
