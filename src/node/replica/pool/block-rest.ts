// Paces a busy chain (protocol K3 Rest). Every block has a fixed cost, so blocks that run back to back use all CPU time at
// almost any load. Once a height is being decided, a validator therefore *rests*: its pool does not start the next height
// until the rest is over. It still joins a height that others start. View timers start at a quorum of commitments, so a
// rest never counts against a leader.
//
// For example, with a rest of 30 ms on a LAN:
//
//    0 ms  a quorum has committed to height h, and the rest starts
//   12 ms  block h is final
//   26 ms  each node publishes the messages that it has acknowledged, as one batch
//   30 ms  the validators list those batches in their commitments for h + 1
//
// The rest starts at an event that all validators see at about the same time. Counted from its own commitment, a
// validator that was late once would stay late, and be missing from every block.
import type { CoreState, Output } from '../../../core/consensus/index.ts'
import type { Mempool } from '../../../core/mempool/index.ts'
import { weightOf } from '../../../core/sequencing/index.ts'
import type { Block, Height } from '../../../core/types/index.ts'
import type { Clock } from '../ports.ts'
import type { ValidatorSets } from '../validator-sets.ts'

interface BlockRestOptions {
  /** The operator's `blockIntervalMs`. If it is undefined, the length of a rest depends on the block. */
  readonly intervalMs: number | undefined
  readonly core: Pick<CoreState, 'context'>
  readonly mempool: Pick<Mempool, 'inOrder' | 'stats' | 'held' | 'logged'>
  readonly sets: Pick<ValidatorSets, 'next'>
  readonly clock: Pick<Clock, 'schedule' | 'elapsedMs'>
  /** The network's round trip to the other validators; 0 if it is unknown. */
  readonly roundTripMs: () => number
  /** Called when a rest starts or runs out. */
  readonly onChange: () => void
  /** Called when this node must publish its batch to get it into the block that follows the rest. */
  readonly onBatchDue: () => void
}

/** Without `blockIntervalMs`, each message of a block after the first lengthens the rest, up to a maximum. */
const defaultRest = { perMessageMs: 10, maxMs: 30 }
/** Time for the other validators to verify a batch and add it to their pools. */
const admissionMs = 4
/** The first `free` excess misses are chance. The rest then shrinks evenly, to nothing at `max`. That takes at most
 *  14 misses in a row, fewer than demote a validator (L2). */
const excessMisses = { free: 2, max: 7 }

/** The rest that belongs to one height. */
interface Rest {
  readonly height: Height
  readonly startMs: number
  /** Whether the previous rest was cut short. */
  readonly isBehindOthers: boolean
  /** A rest is `unsized` until its length is known, `holding` until this node's batch is due, and then `ending`. It is
   *  `cut-short` if other validators start the next height while it is still `holding`. */
  phase: 'unsized' | 'holding' | 'ending' | 'over' | 'cut-short'
  hasVoted: boolean
  /** Whether validators without logged messages have ended this rest, so that any batch starts the next height. */
  areOthersReady: boolean
}

export class BlockRest {
  readonly #options: BlockRestOptions
  #rest: Rest = { ...newRest(0, 0, false), phase: 'over' }
  #cancel: (() => void) | undefined
  /** Blocks without this validator's commitment, beyond the tolerated share. */
  #excess = 0

  constructor(options: BlockRestOptions) {
    this.#options = options
  }

  get isResting(): boolean {
    return this.#rest.phase === 'holding' || this.#rest.phase === 'ending'
  }

  /** Whether the current height is the one that this validator is putting off. */
  get delaysHeight(): boolean {
    return this.isResting && this.#options.core.context.height > this.#rest.height
  }

  /** Whether this node's batch should wait for the end of the rest instead of leaving with the vote. It must not wait
   *  if the other validators rest less, because it would then miss their next block. */
  get holdsBatch(): boolean {
    return this.#rest.phase === 'holding' && !this.#rest.isBehindOthers
  }

  /** Call with each output of the core. */
  onOutput(output: Output): void {
    const { intervalMs, core, clock, onChange } = this.#options
    if (core.context.voters.self === undefined) return
    const header =
      output.kind === 'check-block' || output.kind === 'save-block' ? output.block.header : undefined
    // The core arms a view's timer once a quorum has committed.
    const decided =
      output.kind === 'arm-timer' && 'view' in output.timer ? output.timer.height : header?.height
    const joined = output.kind === 'make-commitment' && output.evenIfEmpty ? output.height : decided
    if (joined !== undefined && joined > this.#rest.height && this.isResting) {
      this.#joinOthers()
      onChange()
    }
    if (decided !== undefined && decided > this.#rest.height)
      this.#rest = newRest(decided, clock.elapsedMs(), this.#rest.phase === 'cut-short')
    if (decided === this.#rest.height && this.#rest.phase === 'unsized') {
      const lengthMs = intervalMs ?? (header && defaultRestMs(header.messageCount))
      if (lengthMs !== undefined) this.#start(lengthMs)
    }
    if (output.kind === 'sign-vote' && output.body.height === this.#rest.height) this.#rest.hasVoted = true
  }

  /** Call when the pool may have grown, and after a rest has started. */
  onPoolChange(): void {
    if (!this.isResting) return
    if (this.#isPoolFull()) this.stop()
    else if (this.#rest.areOthersReady && this.#options.mempool.held().size > 0) this.#joinOthers()
  }

  /** Call when a block is final and the pool has been updated. */
  onFinal(block: Pick<Block, 'header' | 'commitments'>, batchCount: number): void {
    const { intervalMs, mempool } = this.#options
    if (block.header.height !== this.#rest.height) return
    this.#countMiss(block)
    // A program that sends a list and awaits its finality fills each block alone. A rest would only slow it down.
    this.#rest.areOthersReady = intervalMs === undefined && batchCount === 1 && mempool.held().size === 0
    // If all clients use one validator, that one sets the pace by holding its batch.
    if (this.#rest.areOthersReady && mempool.logged.count === 0 && this.isResting) this.stop()
  }

  stop(): void {
    this.#end('over')
  }

  #joinOthers(): void {
    this.#end(this.#rest.phase === 'holding' ? 'cut-short' : 'over')
  }

  #end(phase: 'over' | 'cut-short'): void {
    this.#cancel?.()
    this.#cancel = undefined
    this.#rest.phase = phase
  }

  #start(fullMs: number): void {
    const { core, clock, roundTripMs, onChange, onBatchDue } = this.#options
    const rest = this.#rest
    const { free, max } = excessMisses
    const endMs = rest.startMs + fullMs * Math.min(1, (max - this.#excess) / (max - free))
    // A block includes a batch only if other validators list it too, so it must reach them before their rests end.
    const leadMs = core.context.leaders.length === 1 ? 0 : admissionMs + roundTripMs() / 2
    const runAt = (atMs: number, action: () => void): void => {
      const delayMs = Math.ceil(atMs - clock.elapsedMs())
      if (delayMs > 0) this.#cancel = clock.schedule(delayMs, action)
      else action()
    }
    rest.phase = 'holding'
    runAt(endMs - leadMs, () => {
      rest.phase = 'ending'
      // If the vote is still to come, the batch leaves with it.
      if (rest.hasVoted || this.delaysHeight) onBatchDue()
      // The batch may have ended the rest.
      if (!this.isResting) return
      runAt(endMs, () => {
        this.stop()
        onChange()
      })
    })
    if (this.isResting) onChange()
  }

  /** A validator that rests longer than the others misses their blocks, so it shortens its rest until it is in most.
   *  The tolerated share of misses is below the half that raises an alarm. It is above the share of power that a block can
   *  omit, so validators cannot keep undercutting each other. Simply skipping the rest after a miss would let them do so in
   *  the crash model, where one validator can start a height. */
  #countMiss({ commitments }: Pick<Block, 'commitments'>): void {
    const { self, thresholds } = this.#options.core.context.voters
    const tolerated = (thresholds.faultyMax / thresholds.powerTotal + 1 / 2) / 2
    const missed = commitments.some(({ validator }) => validator === self) ? 0 : 1
    this.#excess = Math.min(excessMisses.max, Math.max(0, this.#excess + missed - tolerated))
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

function newRest(height: Height, startMs: number, isBehindOthers: boolean): Rest {
  return { height, startMs, isBehindOthers, phase: 'unsized', hasVoted: false, areOthersReady: false }
}

function defaultRestMs(messageCount: number): number {
  return Math.min(defaultRest.maxMs, defaultRest.perMessageMs * Math.max(0, messageCount - 1))
}
