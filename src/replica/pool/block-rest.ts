// Implements `blockIntervalMs` (protocol K3 Rest): once a height is being decided, this validator's pool does not start
// the next one for that long. It still joins a height that others start. View timers start at a quorum of commitments, so
// a rest never counts against a leader.
//
// The rest starts at an event that all validators see at about the same time. Counted from its own commitment, a
// validator that was late once would stay late, and be missing from every block.
import type { CoreState, Output } from '../../consensus/index.ts'
import type { Mempool } from '../../mempool/index.ts'
import { weightOf } from '../../sequencing/index.ts'
import type { Block, Height } from '../../types/index.ts'
import type { Clock } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'

interface BlockRestOptions {
  readonly intervalMs: number
  readonly core: Pick<CoreState, 'context'>
  readonly mempool: Pick<Mempool, 'inOrder' | 'stats'>
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly clock: Pick<Clock, 'schedule'>
  /** Called when a rest starts or runs out. */
  readonly onChange: () => void
  /** Called just before a rest runs out, if it has delayed the current height. */
  readonly onHeightDue: () => void
}

/** The first `free` excess misses are chance. The rest then shrinks evenly, to nothing at `max`. That takes at most
 *  14 misses in a row, fewer than demote a validator (L2). */
const excessMisses = { free: 2, max: 7 }

export class BlockRest {
  readonly #options: BlockRestOptions
  /** The height at which the last rest started. */
  #height: Height = 0
  #cancel: (() => void) | undefined
  /** Blocks without this validator's commitment, beyond the tolerated share. */
  #excess = 0

  constructor(options: BlockRestOptions) {
    this.#options = options
  }

  get isResting(): boolean {
    return this.#cancel !== undefined
  }

  /** Whether the current height is the one that this validator is putting off. */
  get delaysHeight(): boolean {
    return this.isResting && this.#options.core.context.height > this.#height
  }

  /** Call with each output of the core. */
  onOutput(output: Output): void {
    const { intervalMs, core, clock, onChange, onHeightDue } = this.#options
    const height = heightBeingDecided(output)
    if (height === undefined || height <= this.#height || core.context.voters.self === undefined) return
    this.#height = height
    this.stop()
    const { free, max } = excessMisses
    const restMs = intervalMs * Math.min(1, (max - this.#excess) / (max - free))
    this.#cancel = clock.schedule(Math.ceil(restMs), () => {
      if (this.delaysHeight) onHeightDue()
      this.#cancel = undefined
      onChange()
    })
    onChange()
  }

  /** Call when the pool may have grown, and after a rest has started. */
  endIfPoolIsFull(): void {
    if (this.isResting && this.#isPoolFull()) this.stop()
  }

  /** A validator that rests longer than the others misses their blocks, so it shortens its rest until it is in most.
   *  The tolerated share of misses is below the half that raises an alarm. It is above the share of power that a block can
   *  omit, so validators cannot keep undercutting each other. Simply skipping the rest after a miss would let them do so in
   *  the crash model, where one validator can start a height. */
  onFinal({ header, commitments }: Pick<Block, 'header' | 'commitments'>): void {
    const { self, thresholds } = this.#options.core.context.voters
    if (header.height !== this.#height) return
    const tolerated = (thresholds.faultyMax / thresholds.powerTotal + 1 / 2) / 2
    const missed = commitments.some(({ validator }) => validator === self) ? 0 : 1
    this.#excess = Math.min(excessMisses.max, Math.max(0, this.#excess + missed - tolerated))
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** Half counts as full: batches keep arriving, and a client that limits its pending bytes may never fill a block. */
  #isPoolFull(): boolean {
    const { mempool, sets } = this.#options
    const { limits, entriesMax } = sets.next
    const { batches, parts } = mempool.stats()
    if (batches >= Math.min(entriesMax, limits.maxBlockBatches)) return true
    const { used, max } = parts.local
    if (2 * used.bytes >= max.bytes || 2 * used.batches >= max.batches) return true
    let bytes = 0
    for (const { batch } of mempool.inOrder()) bytes += weightOf(batch, limits)
    return 2 * bytes >= limits.maxBlockBytes
  }
}

/** The height for which this output shows a quorum of commitments or a proposal. */
function heightBeingDecided(output: Output): Height | undefined {
  if (output.kind === 'check-block') return output.block.header.height
  return output.kind === 'arm-timer' && 'view' in output.timer ? output.timer.height : undefined
}
