// Times the consensus phases of a height on this node. It only observes the core's steps, for diagnostics.
import { type Phase, phases } from '../../api/ports.ts'
import type { CoreState, Input, Output } from '../../consensus/index.ts'
import { isQuorum, powerOf } from '../../quorum/index.ts'
import type { Height } from '../../types/index.ts'

export interface PhaseTime {
  readonly height: Height
  readonly phase: Phase
  readonly ms: number
}

/** Whether a pool commitment has arrived for this height. Demoted validators (protocol L2) are ignored, because one
 *  that returns from an absence signs commitments even when there is nothing to order (K3). */
function isCollecting({ commitments, context }: CoreState): boolean {
  return [...commitments.keys()].some((validator) => !context.demoted.has(validator))
}

export class HeightClock {
  #height: Height = -1
  /** Start of the current phase. The first phase begins with a commitment. */
  #startedAt: number | undefined
  #phaseIndex = 0

  /** Call after each step. Returns the phases that ended, in order. Phases have zero length if several complete in one
   *  step, and none are reported for blocks from block sync. */
  onStep(step: {
    readonly input: Input
    readonly outputs: readonly Output[]
    readonly core: CoreState
    readonly nowMs: number
  }): PhaseTime[] {
    const { input, core, nowMs } = step
    const { height } = core.context
    const ended: PhaseTime[] = []
    if (height !== this.#height) {
      if (this.#running === 'store' && height === this.#height + 1) this.#end(ended, nowMs)
      this.#height = height
      this.#phaseIndex = 0
      this.#startedAt = undefined
    }
    if (input.kind === 'timer') return ended
    if (this.#startedAt === undefined && isCollecting(core)) this.#startedAt = nowMs
    if (this.#startedAt === undefined) return ended
    while (this.#running !== 'store' && this.#hasEnded(this.#running, step.outputs, core))
      this.#end(ended, nowMs)
    return ended
  }

  /** The current phase and its start time; undefined if nothing has been collected yet. */
  get current(): { readonly phase: Phase; readonly startedAt: number } | undefined {
    return this.#startedAt === undefined ? undefined : { phase: this.#running, startedAt: this.#startedAt }
  }

  get #running(): Phase {
    return phases[this.#phaseIndex] ?? 'store'
  }

  #end(ended: PhaseTime[], nowMs: number): void {
    ended.push({ height: this.#height, phase: this.#running, ms: nowMs - (this.#startedAt ?? nowMs) })
    this.#phaseIndex += 1
    this.#startedAt = nowMs
  }

  #hasEnded(phase: Phase, outputs: readonly Output[], core: CoreState): boolean {
    const isFinal = outputs.some(({ kind }) => kind === 'append-block')
    if (isFinal) return true
    const views = [...core.views.values()]
    const isNotarized = views.some(({ notarization }) => notarization !== undefined)
    const isProposed = isNotarized || views.some(({ proposal }) => proposal !== undefined)
    switch (phase) {
      case 'collect': {
        const { powers, thresholds } = core.context.voters
        return isProposed || isQuorum(thresholds, powerOf(powers, core.commitments.keys()))
      }
      case 'propose':
        return isProposed
      case 'notarize':
        return isNotarized
      case 'finalize':
      case 'store':
        return false
    }
  }
}
