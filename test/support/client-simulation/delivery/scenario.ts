// A run of the delivery search as plain data.
import type { ProgramPlan, WorldPlan } from '../scenario.ts'

/** A call of the application. `name` identifies its messages, so a second `send` with that name is a retry. */
export interface Step {
  readonly atMs: number
  readonly kind: 'send' | 'wait' | 'message'
  readonly name: string
  readonly isFinalAwaited?: boolean
  readonly timeoutMs?: number
  /** The message that a lookup concerns, by default the first. */
  readonly index?: number
  /** These describe the messages, so they count only in the first `send`. */
  readonly count?: number
  readonly isGroup?: boolean
  /** `expiresAt` is this many blocks after the chain's last one. */
  readonly lifeBlocks?: number
}

export interface ApplicationPlan extends ProgramPlan {
  readonly fanout: number
  readonly isSpread: boolean
  /** By default true, because steps repeat messages. */
  readonly repeatsAreRetries?: boolean
  /** Whether the client verifies finality. */
  readonly hasGenesis?: boolean
  readonly steps: readonly Step[]
}

/** Other users cause a block every `everyMs`. */
export interface Traffic {
  readonly atMs: number
  readonly blocks: number
  readonly everyMs: number
}

/** A node is down for `forMs`. It returns with the backup of `backupAtMs`, or else with its home but no database. */
export interface Loss {
  readonly node: number
  readonly atMs: number
  readonly forMs: number
  readonly backupAtMs?: number
}

/** The sole validator is restored from the backup of `backupAtMs`, and the operators abandon all later blocks. They stop every
 *  node at `atMs`, and delete the database of each follower that has such a block. */
export interface Rollback {
  readonly backupAtMs: number
  readonly atMs: number
  /** How long each node stays down, so that they can start in any order. */
  readonly downMs: readonly number[]
}

/** A node's wall clock is wrong for `forMs`. */
export interface WrongClock {
  readonly node: number
  readonly atMs: number
  readonly forMs: number
  readonly offsetMs: number
}

/** Every operator does what `diseq status` advises. A `careful` one also gives a restored validator that stays behind a
 *  member's checkpoint, and a `hasty` one runs `signing resume --now` without waiting for the advice. */
export type Temper = 'literal' | 'careful' | 'hasty'

export interface DeliveryScenario extends WorldPlan {
  readonly traffic: readonly Traffic[]
  readonly losses: readonly Loss[]
  readonly rollback?: Rollback | undefined
  readonly clocks: readonly WrongClock[]
  readonly temper: Temper
  /** After all other faults, this node stays cut off until each application has had one more message finalized. */
  readonly lastCut?: { readonly node: number; readonly kind: 'partition' | 'silent-partition' } | undefined
  /** Each has its own client and messages. They share a run because blocks cost far more than calls. */
  readonly applications: readonly ApplicationPlan[]
}

/** The client simulator's own seeds cover other chains and credentials. */
export const plainWorld = { ticketlessNodes: [], hasTokens: false } as const
