// Recognizes a Unix time that a client has passed in place of a block height. Such a height lies so far ahead that the check
// which it was meant for, an expiry or the age of a resend, would always pass.

const yearMs = 365 * 24 * 3_600_000
const earliestMs = Date.UTC(2020, 0)
/** Seconds, milliseconds, microseconds and nanoseconds. */
const unitsMs = [1e3, 1, 1e-3, 1e-6]

/** Whether `value` is a time between 2020 and a year from now. A chain can grow to such a number, so a value counts as a
 *  height if the chain, at one block a second, would reach it within a year. */
export function looksLikeUnixTime(value: number, chainHeight: number, nowMs: number): boolean {
  const isTime = (unitMs: number) => value * unitMs >= earliestMs && value * unitMs < nowMs + yearMs
  return value - chainHeight > yearMs / 1_000 && unitsMs.some(isTime)
}
