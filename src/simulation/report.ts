// The result of a run.
import type { Mark } from '../util/marks.ts'
import type { Violation } from './checks/judge.ts'
import type { FaultKind } from './scenario.ts'

export interface RunReport {
  readonly seed: number
  readonly violation: Violation | undefined
  readonly heights: number
  /** Two blocks of a height became final, and all who signed for both are liars. Only where the bound is broken. */
  readonly isForked: boolean
  readonly heightsWithMessages: number
  /** Number of those heights that became final during a fault. */
  readonly heightsUnderFaults: number
  readonly messages: number
  /** Number of validator sets after the first. */
  readonly setChanges: number
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>
  readonly lies: readonly string[]
  /** How often each rare branch was reached. */
  readonly marks: Readonly<Partial<Record<Mark, number>>>
  /** Number of checks by name. */
  readonly checks: Readonly<Record<string, number>>
  readonly events: number
  readonly virtualMs: number
  /** Digest of all final blocks. Equal runs have equal digests. */
  readonly digest: string
}
