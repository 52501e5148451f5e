// Decides whether a block can prove the end of a period (protocol N8).
import type { TimeMs } from '../types/index.ts'

const clockToleranceMs = 60_000

/** Block times never decrease, so after one block from a clock that was ahead, later messages are dated in the future too.
 *  Such a block would make every period up to its time look empty. */
export function canEndPeriod(blockTime: TimeMs, nowMs: TimeMs): boolean {
  return blockTime <= nowMs + clockToleranceMs
}
