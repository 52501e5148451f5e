// What the readers of all formats yield.
import type { Line } from '../../text-lines.ts'

/** The text of one message, with the line on which it starts. */
export interface Row extends Line {
  /** It ends the file without a line end, and its syntax does not show that it is whole. */
  readonly isOpen?: boolean
  /** Why it must not be sent, as a whole error message. A reader throws instead, unless the row is open, and so may yet
   *  become valid, or an earlier release may have sent it. */
  readonly problem?: string | undefined
}

/** A reading of a table that is likely, but not certain. A new import asks about it, or else refuses the file. */
export interface Doubt {
  /** Starts with the line. */
  readonly cause: string
  readonly remedy: string
}
