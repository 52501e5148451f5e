// Runs the stages of one pass of the scrub. On an old chain a pass takes weeks, so it logs its progress, and resumes
// after a restart or a failure.
import type { Log } from '../../replica/ports.ts'
import type { Bookmark } from '../../../state/storage/index.ts'
import type { Height } from '../../../core/types/index.ts'
import { Progress, type Scan } from '../../../util/progress.ts'

export interface Stage {
  /** What it reads. */
  readonly name: string
  /** @param last the tip when the pass began, so that a pass ends however fast the chain grows. */
  steps(scan: Scan, last: Height): AsyncIterable<void>
}

interface PassOptions {
  readonly stages: readonly Stage[]
  readonly bookmark: Pick<Bookmark, 'read' | 'save' | 'clear'>
  readonly tipHeight: () => Height
  readonly elapsedMs: () => number
  readonly log: Pick<Log, 'info'>
}

const saveEveryMs = 60_000
const logEveryMs = 3_600_000

export class ScrubPass {
  readonly #options: PassOptions
  /** Undefined between passes. */
  #at: readonly [stage: number, position: number, last: Height] | undefined

  constructor(options: PassOptions) {
    this.#options = options
  }

  /** Whether a pass has finished its first stage, but not its last. */
  get isPastFirstStage(): boolean {
    return (this.#at?.[0] ?? 0) > 0
  }

  /** The rest of the interrupted pass, or a new one. Yields between steps. */
  async *steps(): AsyncGenerator<void, void> {
    const { stages, bookmark, tipHeight, elapsedMs, log } = this.#options
    const [first = 0, position = 0, last = tipHeight()] = this.#at ?? (await bookmark.read().catch(() => []))
    let savedMs = elapsedMs()
    for (const [number, stage] of [...stages.entries()].slice(first)) {
      const from = number === first ? position : 0
      const progress = new Progress(elapsedMs)
      const onStep: Scan['onStep'] = (next, done, total) => {
        this.#at = [number, next, last]
        progress.update(done, total)
        if (!progress.isReportDue(logEveryMs)) return
        const what = `${stage.name} (stage ${number + 1} of ${stages.length})`
        log.info({ percent: progress.percent }, `the scrub is reading ${what}: ${progress.text}`)
      }
      this.#at = [number, from, last]
      for await (const _ of stage.steps({ from, onStep }, last)) {
        yield
        if (elapsedMs() - savedMs < saveEveryMs) continue
        savedMs = elapsedMs()
        await this.save()
      }
    }
    this.#at = undefined
    await bookmark.clear()
  }

  /** Saves the position of an unfinished pass. */
  async save(): Promise<void> {
    if (this.#at !== undefined) await this.#options.bookmark.save(this.#at)
  }
}
