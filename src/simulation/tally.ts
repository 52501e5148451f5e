// Aggregates statistics over many runs, for the progress line and the summary of a long search.
import { type Mark, marks } from '../util/marks.ts'
import type { RunReport } from './report.ts'
import type { FaultKind } from './scenario.ts'

const behaviourPrefix = 'lie: '
const groupOfKind: Readonly<Record<FaultKind, string>> = {
  crash: 'crash',
  partition: 'network',
  'one-way-cut': 'network',
  'link-cut': 'network',
  'gossip-loss': 'network',
  loss: 'network',
  'selective-loss': 'network',
  duplication: 'network',
  reordering: 'network',
  'slow-node': 'network',
  'slow-link': 'network',
  'slow-cpu': 'network',
  'slow-disk': 'disk',
  'clock-jump': 'clock',
  'disk-full': 'disk',
  'flipped-byte': 'disk',
  'damaged-database': 'disk',
  'flipped-record-byte': 'disk',
  'stale-database': 'disk',
  'stale-record': 'disk',
  'lost-record': 'disk',
  'flipped-bit': 'disk',
  'signer-cut': 'network',
  'signer-crash': 'crash',
  'stale-signer': 'disk',
  move: 'operators',
  'start-over': 'operators',
  checkpoint: 'operators',
  gone: 'disk',
}

export class Tally {
  #seeds = 0
  #heights = 0
  #heightsWithMessages = 0
  #heightsUnderFaults = 0
  #messages = 0
  #violations = 0
  #vacuous = 0
  readonly #injected = new Map<string, number>()
  readonly #marks = new Map<Mark, number>(marks.map((mark) => [mark, 0]))

  add(report: RunReport): void {
    this.#seeds += 1
    this.#heights += report.heights
    this.#heightsWithMessages += report.heightsWithMessages
    this.#heightsUnderFaults += report.heightsUnderFaults
    this.#messages += report.messages
    if (report.violation !== undefined) this.#violations += 1
    if (report.isVacuous) this.#vacuous += 1
    for (const [kind, count] of Object.entries(report.faults)) this.#inject(kind, count)
    for (const behaviour of report.lies) this.#inject(`${behaviourPrefix}${behaviour}`, 1)
    for (const mark of marks) this.#marks.set(mark, (this.#marks.get(mark) ?? 0) + (report.marks[mark] ?? 0))
  }

  /** One line: seeds, heights, faults injected by group, violations. */
  get line(): string {
    const groups = new Map<string, number>()
    for (const [kind, count] of this.#injected) {
      const group = groupOf(kind)
      groups.set(group, (groups.get(group) ?? 0) + count)
    }
    const faults = [...groups]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([group, count]) => `${count} ${group}`)
    const vacuous = this.#vacuous === 0 ? '' : ` (${this.#vacuous} vacuous)`
    return `${this.#seeds} seeds${vacuous}, ${this.#heightsWithMessages} heights with messages (${this.#heightsUnderFaults} under a fault), faults injected: ${faults.join(', ') || 'none'}, violations ${this.#violations}`
  }

  /** One line per fault kind, with its count. */
  get faultLines(): string[] {
    return [...this.#injected]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([kind, count]) => `${String(count).padStart(9)} ${kind}`)
  }

  /** One line per rare code path, with the number of times it was reached. */
  get markLines(): string[] {
    return [...this.#marks].map(([mark, count]) => `${String(count).padStart(9)} ${mark}`)
  }

  /** Rare code paths that no run has reached. */
  get missedMarks(): readonly Mark[] {
    return marks.filter((mark) => this.#marks.get(mark) === 0)
  }

  /** All statistics, in machine-readable form. */
  summary() {
    return {
      seeds: this.#seeds,
      vacuous: this.#vacuous,
      heights: this.#heights,
      heightsWithMessages: this.#heightsWithMessages,
      heightsUnderFaults: this.#heightsUnderFaults,
      messages: this.#messages,
      faults: Object.fromEntries([...this.#injected].sort(([a], [b]) => (a < b ? -1 : 1))),
      marks: Object.fromEntries(this.#marks),
      violations: this.#violations,
    }
  }

  #inject(kind: string, count: number): void {
    this.#injected.set(kind, (this.#injected.get(kind) ?? 0) + count)
  }
}

function groupOf(kind: string): string {
  return kind.startsWith(behaviourPrefix) ? 'Byzantine' : (groupOfKind[kind as FaultKind] ?? kind)
}
