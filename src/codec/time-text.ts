// Parses timestamps from user input.
import type { TimeMs } from '../types/index.ts'
import type { Decoded } from './reader.ts'

/** Accepts a space for `+`, because URL query decoding turns `+` into a space. */
const dateTime =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)?)? ?(Z|UTC|[-+ ]\d\d(?::?\d\d)?)?$/i
const example = '2030-01-31T12:00:00Z'

/** Accepts RFC 3339 with a time zone, or milliseconds since the Unix epoch. An error's reason is worded so that the
 *  caller can prefix it with the name of the input. */
export function parseTime(input: string): Decoded<TimeMs> {
  const text = input.trim()
  if (/^\d{10}$/.test(text))
    return refused('this looks like seconds; expected milliseconds since the Unix epoch')
  if (/^\d{1,15}$/.test(text)) return { ok: true, value: Number(text) }
  const [, date, minutes, seconds = '00', fraction = '', zone] = dateTime.exec(text) ?? []
  if (date === undefined)
    return refused(`expected a time such as ${example}, or milliseconds since the Unix epoch`)
  if (minutes === undefined) return refused(`expected a time of day and a time zone too, as in ${example}`)
  if (zone === undefined)
    return refused('the time zone is missing; append Z for UTC, or an offset such as +01:00')
  const local = `${date}T${minutes}:${seconds}.${fraction.padEnd(3, '0').slice(0, 3)}`
  const digits = zone.replace(/\D/g, '').padEnd(4, '0')
  const value = Date.parse(
    `${local}${zone.startsWith('-') ? '-' : '+'}${digits.slice(0, 2)}:${digits.slice(2)}`,
  )
  // Date.parse rolls 30 February over to 2 March.
  if (Number.isNaN(value) || new Date(`${local}Z`).toISOString() !== `${local}Z`)
    return refused('there is no such date or time')
  return { ok: true, value: Math.max(0, value) }
}

function refused(reason: string): Decoded<TimeMs> {
  return { ok: false, reason }
}
