// Shrinks a failing scenario to a smaller one that fails the same check. Removes faults, Byzantine behaviors and
// submissions as long as the failure persists, first in halves and finally one by one (Zeller's delta debugging).
import type { RunReport } from './report.ts'
import { run } from './run.ts'
import type { Scenario } from './scenario.ts'

export interface Shrunk {
  readonly scenario: Scenario
  readonly report: RunReport
  /** Number of runs it took. */
  readonly runs: number
}

/** @param runsMax the maximum number of runs.
 *  @param onStep called after each run with a description of what remains. */
export async function shrink(
  scenario: Scenario,
  report: RunReport,
  { runsMax, onStep }: { runsMax: number; onStep?: (text: string) => void },
): Promise<Shrunk> {
  const shrinker = new Shrinker(report, runsMax, onStep)
  return shrinker.shrink(scenario)
}

class Shrinker {
  readonly #check: string | undefined
  readonly #runsMax: number
  readonly #onStep: ((text: string) => void) | undefined
  #report: RunReport
  #runs = 0

  constructor(report: RunReport, runsMax: number, onStep: ((text: string) => void) | undefined) {
    this.#check = report.violation?.check
    this.#report = report
    this.#runsMax = runsMax
    this.#onStep = onStep
  }

  async shrink(scenario: Scenario): Promise<Shrunk> {
    let best = scenario
    best = await this.#without(best, best.faults, (faults) => ({ ...best, faults }))
    const byzantine = best.byzantine.flatMap(({ node, lies }) =>
      lies.map((behaviour) => ({ node, behaviour })),
    )
    best = await this.#without(best, byzantine, (kept) => ({ ...best, byzantine: groupByNode(kept) }))
    best = await this.#without(best, best.submissions, (submissions) => ({ ...best, submissions }))
    best = await this.#without(best, best.plannedChanges, (plannedChanges) => ({ ...best, plannedChanges }))
    return { scenario: best, report: this.#report, runs: this.#runs }
  }

  /** Removes as many parts as possible. */
  async #without<T>(
    scenario: Scenario,
    parts: readonly T[],
    make: (parts: readonly T[]) => Scenario,
  ): Promise<Scenario> {
    let best = scenario
    let kept = parts
    for (let size = Math.max(1, Math.ceil(kept.length / 2)); kept.length > 0; size = Math.floor(size / 2)) {
      if (size < 1) break
      for (let at = 0; at < kept.length;) {
        const fewer = [...kept.slice(0, at), ...kept.slice(at + size)]
        const candidate = make(fewer)
        if (!(await this.#fails(candidate))) {
          at += size
          continue
        }
        best = candidate
        kept = fewer
      }
    }
    return best
  }

  async #fails(scenario: Scenario): Promise<boolean> {
    if (this.#runs >= this.#runsMax) return false
    this.#runs += 1
    const report = await run(scenario)
    const isSame = report.violation !== undefined && report.violation.check === this.#check
    if (isSame) this.#report = report
    const { faults, byzantine, submissions } = scenario
    this.#onStep?.(
      `${faults.length} faults, ${byzantine.length} Byzantine validators, ${submissions.length} submissions: ${isSame ? 'still fails' : 'passes'}`,
    )
    return isSame
  }
}

function groupByNode(kept: readonly { node: number; behaviour: string }[]): Scenario['byzantine'] {
  const nodes = [...new Set(kept.map(({ node }) => node))]
  return nodes.map((node) => ({
    node,
    lies: kept.filter((each) => each.node === node).map(({ behaviour }) => behaviour),
  }))
}
