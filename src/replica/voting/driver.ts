// Runs the core: passes it one input after another, and has its outputs performed. It decides nothing about the protocol.
import { type CoreState, type Input, type Output, type RestoredHeight, step } from '../../consensus/index.ts'
import type { BatchId } from '../../types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { CoreTimers } from './core-timers.ts'
import type { InputQueue } from './input-queue.ts'
import type { Outputs } from './outputs.ts'
import type { PendingWrites } from './pending-writes.ts'
import type { VrfProofs } from './vrf-proofs.ts'

export interface LoopOptions {
  /** Only the loop changes it, by `step`. */
  readonly core: CoreState
  readonly inputs: InputQueue
  readonly outputs: Pick<Outputs, 'perform'>
  /** Called after each step, for metrics. It must neither change anything nor throw. */
  readonly observe?: StepObserver | undefined
  /** Ends the loop and the process. */
  readonly fail: (error: unknown) => void
}

export interface DriverOptions extends Omit<LoopOptions, 'fail'> {
  readonly timers: Pick<CoreTimers, 'cancelAll'>
  readonly pendingWrites: Pick<PendingWrites, 'onFinal'>
  readonly proofs: Pick<VrfProofs, 'proveAhead'>
  /** Undefined if the node is no validator. */
  readonly signing: object | undefined
  readonly head: Pick<ChainHead, 'state' | 'context'>
  /** Passes inputs to the core until their queue is closed. By default `runInRounds`. */
  readonly run?: ((options: LoopOptions) => Promise<void>) | undefined
  /** Called after a broken invariant or a failed disk. The process has to stop. */
  readonly onFatal: (error: unknown) => void
}

export type StepObserver = (input: Input, outputs: readonly Output[], core: CoreState) => void

/** Most inputs that are taken together, so that one synced write serves all of them. */
export const inputsPerRound = 256

export class Driver {
  readonly #options: DriverOptions
  #running: Promise<void> = Promise.resolve()

  constructor(options: DriverOptions) {
    this.#options = options
  }

  /** Begins the height after the tip, with the data that the disk has of it. */
  start(restored: RestoredHeight): void {
    const { inputs, head, run = runInRounds, onFatal } = this.#options
    inputs.add({ kind: 'start-height', context: head.context(), restored })
    const fail = (error: unknown) => {
      inputs.close()
      onFatal(error)
    }
    this.#running = run({ ...this.#options, fail }).catch(fail)
  }

  /** Call when a block is in the chain. The next height begins before any other waiting input.
   *  @param goneBatches batches of the block, and those that left the pool with it.
   *  @param restored what this validator signed for the next height before the core could know. */
  onFinal(goneBatches: Iterable<BatchId>, restored?: RestoredHeight): void {
    const { pendingWrites, head, timers, inputs, proofs, signing } = this.#options
    pendingWrites.onFinal(head.state.height, goneBatches)
    timers.cancelAll()
    const context = head.context()
    inputs.beginHeight(context, restored)
    if (signing !== undefined && context.leaders[0] === context.voters.self) proofs.proveAhead(context)
  }

  /** Begins the present height again, because this validator may sign now, or no longer. */
  beginAgain(restored: RestoredHeight): void {
    const { head, timers, inputs } = this.#options
    timers.cancelAll()
    inputs.beginHeight(head.context(), restored)
  }

  /** Resolves when running work is done. Nothing new begins afterwards. */
  async stop(): Promise<void> {
    const { inputs, timers } = this.#options
    inputs.close()
    timers.cancelAll()
    await this.#running
  }
}

/** Performs the outputs of all inputs that wait, then takes the next ones. */
async function runInRounds({ core, inputs, outputs, observe }: LoopOptions): Promise<void> {
  while (!inputs.isClosed) {
    await inputs.ready()
    const wanted: Output[] = []
    for (const input of inputs.take(inputsPerRound)) {
      const made = step(core, input)
      observe?.(input, made, core)
      wanted.push(...made)
    }
    await outputs.perform(wanted)
  }
}
