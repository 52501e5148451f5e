// The consensus event loop: feeds inputs one at a time to the core (the consensus state machine), and passes the core's
// outputs to outputs.ts. Contains no protocol logic.
import {
  type CoreState,
  type Input,
  type Output,
  type RestoredHeight,
  step,
} from '../../../core/consensus/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { CoreTimers } from './core-timers.ts'
import type { InputQueue } from './input-queue.ts'
import type { Outputs } from './outputs.ts'
import type { VrfProofs } from './vrf-proofs.ts'

export interface LoopOptions {
  /** Modified only by the loop, through `step`. */
  readonly core: CoreState
  readonly inputs: InputQueue
  readonly outputs: Pick<Outputs, 'perform'>
  /** Called after each step, for metrics. It must not modify anything or throw. */
  readonly observe?: StepObserver | undefined
  /** Stops the loop and the process. */
  readonly fail: (error: unknown) => void
}

export interface DriverOptions extends Omit<LoopOptions, 'fail'> {
  readonly timers: Pick<CoreTimers, 'cancelAll'>
  readonly proofs: Pick<VrfProofs, 'proveAhead'>
  /** Undefined if the node is not a validator. */
  readonly signing: object | undefined
  readonly head: Pick<ChainHead, 'state' | 'context'>
  /** Feeds inputs to the core until the queue is closed. Defaults to `runInRounds`. */
  readonly run?: ((options: LoopOptions) => Promise<void>) | undefined
  /** Called on an invariant violation or a disk failure. The process must stop. */
  readonly onFatal: (error: unknown) => void
}

export type StepObserver = (input: Input, outputs: readonly Output[], core: CoreState) => void

/** Maximum number of inputs processed together, so that they share one fsync. */
export const inputsPerRound = 256

export class Driver {
  readonly #options: DriverOptions
  #running: Promise<void> = Promise.resolve()

  constructor(options: DriverOptions) {
    this.#options = options
  }

  /** Starts the height after the tip, from the consensus state that was saved for that height. */
  start(restored: RestoredHeight): void {
    const { inputs, head, run = runInRounds, onFatal } = this.#options
    inputs.add({ kind: 'start-height', context: head.context(), restored })
    const fail = (error: unknown) => {
      inputs.close()
      onFatal(error)
    }
    this.#running = run({ ...this.#options, fail }).catch(fail)
  }

  /** Call when a block has been appended. The next height starts before any queued input.
   *  @param restored signatures that this validator has already made for the next height, and that the core does not
   *  know of. */
  onFinal(restored?: RestoredHeight): void {
    const { head, timers, inputs, proofs, signing } = this.#options
    timers.cancelAll()
    const context = head.context()
    inputs.beginHeight(context, restored)
    if (signing !== undefined && context.leaders[0] === context.voters.self) proofs.proveAhead(context)
  }

  /** Restarts the current height, because this validator has gained or lost permission to sign. */
  beginAgain(restored: RestoredHeight): void {
    const { head, timers, inputs } = this.#options
    timers.cancelAll()
    inputs.beginHeight(head.context(), restored)
  }

  /** Resolves when work in progress has finished. No new work starts afterwards. */
  async stop(): Promise<void> {
    const { inputs, timers } = this.#options
    inputs.close()
    timers.cancelAll()
    await this.#running
  }
}

/** Processes all queued inputs and performs their outputs before taking more. */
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
