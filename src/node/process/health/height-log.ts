// Summaries of recent final blocks with this node's phase timings, for live views of the network. Older blocks are
// read from the store.
import { type HeightSummary, type Phase, phases } from '../../api/ports.ts'
import type { CoreState, Input, Output } from '../../../core/consensus/index.ts'
import { isQuorum, powerOf } from '../../../core/quorum/index.ts'
import type { FinalEvent } from '../../replica/index.ts'
import type { ChainReader } from '../../../state/storage/index.ts'
import type { Block, Finalization, Height } from '../../../core/types/index.ts'
import { BoundedMap } from '../../../util/bounded-map.ts'
import { type Pace, unpaced } from '../../../util/steps.ts'

type PhaseTimes = Partial<Record<Phase, number>>

/** Heights to retain: a few minutes of a busy chain. */
const heightsMax = 4_096
/** Number of recent blocks used to estimate time to finality. */
const timedBlocksMax = 50

export class HeightLog {
  readonly #clock = new HeightClock()
  readonly #times = new BoundedMap<Height, PhaseTimes>(heightsMax)
  readonly #summaries = new BoundedMap<Height, HeightSummary>(heightsMax)

  /** Call after each step of the core. Returns the phases that ended. */
  onStep(input: Input, outputs: readonly Output[], core: CoreState): readonly PhaseTime[] {
    const ended = this.#clock.onStep({ input, outputs, core, nowMs: performance.now() })
    for (const { height, phase, ms } of ended) {
      const times = this.#times.get(height) ?? {}
      times[phase] = Math.round(ms * 10) / 10
      if (!this.#times.has(height)) this.#times.set(height, times)
    }
    return ended
  }

  onFinal({ height, final }: Pick<FinalEvent, 'height' | 'final'>): void {
    this.#summaries.set(height, summaryOf(final))
  }

  /** For each recent block, milliseconds from the first commitment until the block was on disk. */
  timesToFinal(): readonly number[] {
    const last = [...this.#times.values()].slice(-timedBlocksMax)
    return last.flatMap((times) => {
      // `store` may be missing, because it ends only when the next height begins.
      const isWhole = phases.every((phase) => phase === 'store' || times[phase] !== undefined)
      return isWhole ? phases.reduce((sum, phase) => sum + (times[phase] ?? 0), 0) : []
    })
  }

  /** The current phase and its elapsed milliseconds; undefined while the chain is idle. */
  get current(): { readonly phase: Phase; readonly sinceMs: number } | undefined {
    const current = this.#clock.current
    if (current === undefined) return undefined
    return { phase: current.phase, sinceMs: performance.now() - current.startedAt }
  }

  /** Summarizes up to `count` final blocks starting at `from` (at least 1), skipping pruned ones. */
  async summaries(
    store: Pick<ChainReader, 'firstHeight' | 'withRepair' | 'readCertified'>,
    { from, count }: { readonly from: Height; readonly count: number },
    pace: Pace = unpaced,
  ): Promise<HeightSummary[]> {
    const found: HeightSummary[] = []
    for (let height = Math.max(from, store.firstHeight); height < from + count; height += 1) {
      const known = this.#summaries.get(height)
      if (pace.isDue()) await pace.pause()
      const summary = known ?? (await store.withRepair(height, async () => readSummary(store, height)))
      if (summary === undefined) break
      found.push({ ...summary, phases: this.#times.get(height) ?? null })
    }
    return found
  }
}

function readSummary(store: Pick<ChainReader, 'readCertified'>, height: Height): HeightSummary | undefined {
  const found = store.readCertified(height)
  return found === undefined
    ? undefined
    : summaryOf({ block: found.block(), finalization: found.finalization() })
}

function summaryOf({
  block,
  finalization,
}: {
  readonly block: Block
  readonly finalization: Finalization
}): HeightSummary {
  const { height, time, view, leader, messageCount } = block.header
  return {
    height,
    id: block.id,
    time,
    view,
    leader,
    messageCount,
    attached: block.commitments.map(({ validator }) => validator),
    voted: finalization.signatures.map(({ validator }) => validator),
    phases: null,
  }
}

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

/** Times the consensus phases of a height on this node. It only observes the core's steps, for diagnostics. */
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
