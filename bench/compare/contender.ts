// A compared system. It starts afresh for its turn and leaves nothing behind.
import type { Target } from '../../src/cli/load/index.ts'
import type { Fault } from './fault.ts'

export type Form = 'single' | 'array'

/** Returns the port at which other sites reach the node that listens on `port`. */
export type PortTo = (port: number) => Promise<number>

/** Whether a contender of this name runs this checkout. */
export function isOwn(name: string): boolean {
  return name === 'diseq' || name === 'launch'
}

export interface Contender {
  readonly name: string
  /** Human-readable version and settings. */
  readonly description: string
  /** Starts a new network on free ports of this machine. Only systems with validators support a fault. */
  start(portTo: PortTo, fault?: Fault): Promise<RunningContender>
}

export interface RunningContender {
  readonly target: Target
  /** Absent if new members of this system do not fetch a chain. */
  readonly syncing?: Syncing
  /** Stops its processes and deletes their files. */
  stop(): Promise<void>
}

export interface Syncing {
  /** Final height and message count of its nodes. */
  chain(): Promise<{ readonly height: number; readonly messages: number }>
  /** Starts an empty node beside the others. It ends with them. */
  join(): Promise<JoiningNode>
}

export interface JoiningNode {
  /** Time of `performance.now()` at which its process was started. */
  readonly startedMs: number
  readonly pid: number
  /** The folder with all its files. */
  readonly home: string
  /** Height of its chain. Rejects while the node does not answer. */
  height(): Promise<number>
}

/** A contender, or the reason why it is unavailable. */
export type Found = { readonly contender: Contender } | { readonly absent: string }
