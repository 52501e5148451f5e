// Tracks validator participation in recent final blocks. A validator participated if it signed a pool commitment in
// the block, the block itself, or a vote in its finalization. A finalization needs only a quorum, so a missing vote is
// common; missing all three is not. Blocks at which a validator had no voting power do not count against it.
import type { NetworkRules } from '../../../core/codec/index.ts'
import { storedRules } from '../../replica/index.ts'
import { type ChainStore, unlessDamaged } from '../../../state/storage/index.ts'
import type { Block, Finalization, Genesis, Height, ValidatorIndex } from '../../../core/types/index.ts'

/** Size of the window, in final blocks. */
export const attendanceBlocksMax = 100

interface Attended extends Pick<NetworkRules, 'powers'> {
  readonly signers: ReadonlySet<ValidatorIndex>
}

export class Attendance {
  /** By height, oldest first. */
  readonly #blocks = new Map<Height, Attended>()

  /** Creates an instance from the latest stored blocks. */
  static async of(
    genesis: Genesis,
    store: Pick<ChainStore, 'tip' | 'readCertified' | 'readSets'>,
  ): Promise<Attendance> {
    const attendance = new Attendance()
    const rulesAt = await storedRules(genesis, store)
    const { height: tip } = store.tip
    for (let height = Math.max(1, tip - attendanceBlocksMax + 1); height <= tip; height += 1) {
      // A damaged block is repaired later, and is no reason not to start.
      const stored = unlessDamaged(() => store.readCertified(height))
      if (stored !== undefined) attendance.note(stored.block(), stored.finalization(), rulesAt(height))
    }
    return attendance
  }

  /** Number of blocks in the window, at most `attendanceBlocksMax`. */
  get blockCount(): number {
    return this.#blocks.size
  }

  /** Call in height order. @param rules the rules at the block's height. */
  note(
    { header, commitments }: Block,
    { signatures }: Finalization,
    { powers }: Pick<NetworkRules, 'powers'>,
  ): void {
    const signers = new Set([header.leader])
    for (const { validator } of commitments) signers.add(validator)
    for (const { validator } of signatures) signers.add(validator)
    this.#blocks.set(header.height, { signers, powers })
    this.#blocks.delete(header.height - attendanceBlocksMax)
  }

  /** Number of blocks without any signature from the validator. */
  missedBy(validator: ValidatorIndex): number {
    return [...this.#blocks.values()].filter((block) => isMissed(block, validator)).length
  }

  /** Number of blocks missed since the validator last signed one. */
  missedInARow(validator: ValidatorIndex): number {
    let count = 0
    for (const block of this.#blocks.values()) {
      if (block.signers.has(validator)) count = 0
      else if (isMissed(block, validator)) count += 1
    }
    return count
  }

  /** Height of the latest block with a signature from the validator. */
  lastSignedBy(validator: ValidatorIndex): Height | undefined {
    let last: Height | undefined
    for (const [height, { signers }] of this.#blocks) if (signers.has(validator)) last = height
    return last
  }
}

function isMissed({ signers, powers }: Attended, validator: ValidatorIndex): boolean {
  return (powers[validator] ?? 0) > 0 && !signers.has(validator)
}
