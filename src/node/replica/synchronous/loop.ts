// The driver loop of the synchronous model. The core gets each input on arrival, because its timeouts start then.
// Frames are forwarded before anything is persisted (protocol V8s); saving, signing and other work follow
// asynchronously, in order.
import { type Output, step } from '../../../core/consensus/index.ts'
import type { Clock, Transport } from '../ports.ts'
import type { CoreTimers } from '../voting/core-timers.ts'
import { inputsPerRound, type LoopOptions } from '../voting/driver.ts'
import type { Synchrony } from './watch.ts'

export interface SynchronousLoopOptions {
  readonly clock: Pick<Clock, 'elapsedMs'>
  readonly transport: Pick<Transport, 'publish'>
  readonly timers: Pick<CoreTimers, 'arm' | 'wake'>
  readonly synchrony: Pick<Synchrony, 'onAway' | 'onFork' | 'onImpossible'>
}

/** Runs the core until its input queue is closed. */
export async function runAtOnce(options: LoopOptions & SynchronousLoopOptions): Promise<void> {
  const { core, inputs, outputs, clock, observe, fail } = options
  /** Outputs queued behind disk writes. */
  const waiting: Output[] = []
  let performing: Promise<void> | undefined
  const performWaiting = async () => {
    while (waiting.length > 0 && !inputs.isClosed) await outputs.perform(waiting.splice(0))
    performing = undefined
  }
  try {
    while (!inputs.isClosed) {
      await inputs.ready()
      for (const input of inputs.take(inputsPerRound)) {
        const made = step(core, input, clock.elapsedMs())
        observe?.(input, made, core)
        for (const output of made) if (!performAtOnce(output, options)) waiting.push(output)
      }
      if (waiting.length > 0) performing ??= performWaiting().catch(fail)
    }
  } catch (error) {
    fail(error)
  }
  await performing
}

/** Returns false for an output that must be queued. */
function performAtOnce(output: Output, { transport, timers, synchrony }: SynchronousLoopOptions): boolean {
  switch (output.kind) {
    case 'forward-certificate':
      transport.publish({ kind: 'certificate', certificate: output.certificate })
      return true
    case 'forward-statement':
      transport.publish(output.statement)
      return true
    case 'wake':
      timers.wake(output.atMs)
      return true
    case 'arm-timer':
      timers.arm(output.timer, output.growth)
      return true
    case 'away':
      synchrony.onAway(output.reason)
      return true
    case 'fork':
      synchrony.onFork(output.finalizations)
      return true
    case 'impossible':
      synchrony.onImpossible(output.finalization, output.notarization)
      return true
    default:
      return false
  }
}
