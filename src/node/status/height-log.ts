// Summaries of recent final blocks with this node's phase timings, for live views of the network. Older blocks are
// read from the store.
import { type HeightSummary, type Phase, phases } from '../../api/ports.ts'
import type { CoreState, Input, Output } from '../../consensus/index.ts'
import type { FinalEvent } from '../../replica/index.ts'
import type { ChainReader } from '../../storage/index.ts'
import type { Block, Finalization, Height } from '../../types/index.ts'
import { BoundedMap } from '../../util/bounded-map.ts'
import { HeightClock, type PhaseTime } from './height-clock.ts'
import { type Pace, unpaced } from '../../util/steps.ts'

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
