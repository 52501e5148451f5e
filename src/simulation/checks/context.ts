// Types shared by all checks. Each check tests a run against one protocol invariant (§6). It uses only the frames that
// honest nodes send, the blocks that they finalize and their disks, never their internal consensus state. Only the checks
// of the specification (rules.ts, authenticity.ts, timeliness.ts) observe the cores' steps.
import type { Frame } from '../../core/codec/index.ts'
import type { FinalEvent } from '../../node/replica/index.ts'
import type {
  FaultModel,
  Genesis,
  Height,
  ProtocolLimits,
  PublicKey,
  ValidatorIndex,
} from '../../core/types/index.ts'
import type { SimulatedSchemes } from '../schemes.ts'

export interface Violation {
  readonly check: string
  readonly text: string
  readonly atMs: number
}

/** Reports an invariant violation. The first one ends the run. */
export type Report = (check: string, text: string) => void

/** The validators and limits at each height, according to the final blocks. */
export interface KnownPowers {
  /** By validator index; 0 for those without power. */
  powersAt(height: Height): readonly number[]
  thresholdsAt(height: Height): {
    readonly faulty: number
    readonly byzantineMax: number
    readonly quorum: number
  }
  /** Voting keys. */
  keysAt(height: Height): readonly PublicKey[]
  limitsAt(height: Height): ProtocolLimits
  erasAt(height: Height): { readonly eraBlocks: number; readonly firstEra: Height }
}

export interface CheckContext {
  readonly genesis: Genesis
  readonly sets: KnownPowers
  readonly schemes: SimulatedSchemes
  readonly isHonest: (validator: ValidatorIndex) => boolean
  /** The synchronous model's delay bound is violated, so two blocks may be final at one height. */
  readonly isOverdue: boolean
  readonly nowMs: () => number
  readonly report: Report
}

/** Quorum thresholds, computed independently of the code under test. */
export function thresholdsOfModel(
  powers: readonly number[],
  model: FaultModel,
): { faulty: number; byzantineMax: number; quorum: number } {
  const total = powers.reduce((sum, power) => sum + power, 0)
  const faulty = Math.floor((total - 1) / (model === 'byzantine' ? 3 : 2))
  return { faulty, byzantineMax: model === 'crash' ? 0 : faulty, quorum: total - faulty }
}

export type { FinalEvent, Frame }
