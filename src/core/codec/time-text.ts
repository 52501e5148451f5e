// Parses timestamps from user input.
import type { TimeMs } from '../types/index.ts'
import type { Decoded } from './reader.ts'

/** ISO 8601, with or without separators. */
const dateTime =
  /^(\d{4})-?(\d\d)-?(\d\d)(?:[T ]?(\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)? ?(Z|UTC|[-+]\d\d(?::?\d\d)?)?$/i
/** Digits that spell a year, or a date in any usual order with an optional time of day. As milliseconds they would be
 *  before 2001 or after 2286; the years between have 13 digits, and these have an even number. */
const [year, month, day] = ['(?:19|2\\d)\\d\\d', '(?:0[1-9]|1[0-2])', '(?:0[1-9]|[12]\\d|3[01])']
const digitsOfDate = new RegExp(
  `^(?:${year}${month}?|(?:(?:${year}|\\d\\d)${month}${day}|(?:${day}${month}|${month}${day})${year})(?:[0-2]\\d(?:[0-5]\\d){0,2})?)$`,
)
/** Earlier times have fewer than 13 digits, and no chain is that old. */
const earliestBoundMs = 1e12
const example = '2030-01-31T12:00:00Z'

/** Accepts RFC 3339 with a time zone, or milliseconds since the Unix epoch. An error's reason is worded so that the
 *  caller can prefix it with the name of the input. */
export function parseTime(input: string): Decoded<TimeMs> {
  const text = input.trim()
  if (/^\d{10}$/.test(text))
    return refused('this looks like seconds; expected milliseconds since the Unix epoch')
  if (digitsOfDate.test(text))
    return refused(`this looks like a date; write it with a time of day and a time zone, as in ${example}`)
  if (/^\d{1,15}$/.test(text)) return { ok: true, value: Number(text) }
  const [, yyyy, mm, dd, hours, minutes, seconds = '00', fraction = '', zone] = dateTime.exec(text) ?? []
  if (yyyy === undefined)
    return refused(`expected a time such as ${example}, or milliseconds since the Unix epoch`)
  if (minutes === undefined) return refused(`expected a time of day and a time zone too, as in ${example}`)
  if (zone === undefined)
    return refused('the time zone is missing; append Z for UTC, or an offset such as +01:00')
  const local = `${yyyy}-${mm}-${dd}T${hours}:${minutes}:${seconds}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const digits = zone.replace(/\D/g, '').padEnd(4, '0')
  const isWest = zone.startsWith('-')
  const value = Date.parse(`${local}${isWest ? '-' : '+'}${digits.slice(0, 2)}:${digits.slice(2)}`)
  // Date.parse rolls 30 February over to 2 March.
  if (Number.isNaN(value) || new Date(`${local}Z`).toISOString() !== `${local}Z`)
    return refused('there is no such date or time')
  // Such an offset is more likely the end of a range, as in 09:00-17:00.
  if (Number(digits) > (isWest ? 1200 : 1400))
    return refused(`no time zone has the offset ${zone}; expected one time, such as ${example}`)
  return { ok: true, value: Math.max(0, value) }
}

/** The rule for every bound of a period. It is like `parseTime`, and a date alone means 00:00 UTC, which would not suit a
 *  deadline. Python's `parse_bound` has the same rule. */
export function parseDateOrTime(input: string): Decoded<TimeMs> {
  const text = input.trim()
  const time = parseTime(text.replace(/^\d{4}-\d\d-\d\d$/, '$&T00:00Z'))
  // As milliseconds, such a number is before 2001, and would select the whole chain or nothing.
  if (time.ok && /^0*[1-9]\d{0,11}$/.test(text))
    return refused(
      `this looks like a duration; expected a time such as ${example}, or milliseconds since the Unix epoch`,
    )
  return time.ok ? { ok: true, value: boundOf(time.value) } : time
}

/** A time before every chain becomes 0, so that the result is itself a valid bound when it is passed on. */
export function boundOf(ms: number): TimeMs {
  return ms < earliestBoundMs ? 0 : ms
}

function refused(reason: string): Decoded<TimeMs> {
  return { ok: false, reason }
}
