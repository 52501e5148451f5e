// A run of the delivery search as plain data.
import type { ProgramPlan, WorldPlan } from '../scenario.ts'

/** The client assumes that a node remembers a message for at least 41 s, the shortest real era. Here a node has at least the
 *  64 blocks before an era (protocol E7), which at this pace last as long. */
export const blockMs = 650

/** A call of the application. `name` identifies its messages, so a second `send` with that name is a retry. */
export interface Step {
  readonly atMs: number
  readonly kind: 'send' | 'wait' | 'message'
  readonly name: string
  readonly isFinalAwaited?: boolean
  readonly timeoutMs?: number
  /** These describe the messages, so they count only in the first `send`. */
  readonly count?: number
  readonly isGroup?: boolean
  /** `expiresAt` is this many blocks after the chain's last one. */
  readonly lifeBlocks?: number
}

export interface ApplicationPlan extends ProgramPlan {
  readonly fanout: number
  readonly isSpread: boolean
  readonly steps: readonly Step[]
}

/** Other users cause a block every `everyMs`. */
export interface Traffic {
  readonly atMs: number
  readonly blocks: number
  readonly everyMs: number
}

export interface DeliveryScenario extends WorldPlan {
  readonly traffic: readonly Traffic[]
  /** Each has its own client and messages. They share a run because blocks cost far more than calls. */
  readonly applications: readonly ApplicationPlan[]
}

/** The client simulator's own seeds cover other chains and credentials. */
export const plainWorld = { oldNodes: [], isForeignOld: false, hasTokens: false } as const
