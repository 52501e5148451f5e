// What a run records for its checks.
import type { MessageState } from '../../../src/index.ts'
import type { Clock } from './clock.ts'

/** What all parts of a run share. */
export interface Context {
  readonly clock: Clock
  readonly trace: (who: string, text: string) => void
  /** Reports that a rule is broken, which ends the run. */
  readonly violate: (check: string, text: string) => void
}

/** The messages of one `send`, or of one array of `sendMany`. */
export interface Sent {
  readonly namespace: string
  readonly texts: readonly string[]
  readonly isGroup: boolean
  /** The client has reported that a node has them. */
  isAcknowledged: boolean
  /** The client has reported that no node has them. */
  isRuledOut: boolean
  states?: readonly MessageState[]
}

/** A position that the client has reported for a message. */
export interface Sighting {
  readonly text: string
  readonly height: number | undefined
  readonly index: number | undefined
}

/** A call that has thrown. */
export interface Failure {
  readonly title: string
  readonly error: Error & { readonly code: string }
}
