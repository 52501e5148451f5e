// The result of a run.
import type { Mark } from '../util/marks.ts'
import type { Violation } from './checks/context.ts'
import type { FaultKind } from './scenario.ts'

export interface RunReport {
  readonly seed: number
  readonly violation: Violation | undefined
  /** The run proves little, because some check was never evaluated. */
  readonly isVacuous: boolean
  readonly heights: number
  /** Two blocks became final at one height, and only Byzantine validators signed both. Possible only if the delay bound
   *  is violated. */
  readonly isForked: boolean
  readonly heightsWithMessages: number
  /** Number of those heights that became final during a fault. */
  readonly heightsUnderFaults: number
  readonly messages: number
  /** Number of validator sets after the first. */
  readonly setChanges: number
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>
  readonly lies: readonly string[]
  /** How often each rare code path was reached. */
  readonly marks: Readonly<Partial<Record<Mark, number>>>
  /** How often each check was evaluated, by name. */
  readonly checks: Readonly<Record<string, number>>
  /** Time from healing until all accepted messages were final on all nodes that have to make progress. */
  readonly recoveryMs: number | undefined
  readonly events: number
  readonly virtualMs: number
  /** A digest of all final blocks. Identical runs have identical digests. */
  readonly digest: string
}
