// Prints times in the user's locale, and reads them back.
import { parseDateOrTime } from '../../core/codec/index.ts'

/** With these, every locale's text has the same numbers. */
const common = { calendar: 'gregory', numberingSystem: 'latn' } as const
const dateAndTime = new Intl.DateTimeFormat([], {
  ...common,
  year: 'numeric',
  month: 'numeric',
  day: 'numeric',
  hour: 'numeric',
  minute: '2-digit',
  second: '2-digit',
})
const preciseTime = new Intl.DateTimeFormat([], {
  ...common,
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  fractionalSecondDigits: 3,
})

/** @param ms may come from a message, and be out of range. */
export function timeText(ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? 'an invalid time' : dateAndTime.format(ms)
}

/** The time of day with milliseconds, because they decide the order. */
export function preciseTimeText(ms: number): string {
  return preciseTime.format(ms)
}

/** Parses a time as the page prints it, an ISO date, or a time of today. Returns Unix milliseconds, or undefined if the text
 *  is none of these or there is no such day. */
export function timeOf(text: string): number | undefined {
  return (
    isoTimeOf(text) ??
    timeOfToday(text) ??
    printedTimeOf(text, dateAndTime) ??
    printedTimeOf(text, preciseTime)
  )
}

function isoTimeOf(text: string): number | undefined {
  if (!/^\d{4}-\d\d-\d\d/.test(text)) return undefined
  const zoned = parseDateOrTime(text)
  if (zoned.ok) return zoned.value
  const asUtc = parseDateOrTime(`${text}Z`)
  // Without its Z, the same text is a local time.
  return asUtc.ok ? Date.parse(new Date(asUtc.value).toISOString().slice(0, -1)) : undefined
}

function timeOfToday(text: string): number | undefined {
  const [, hours, minutes, seconds = '0', fraction = '', period] =
    /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,3}))?)?\s*(?:([ap])m)?$/i.exec(text) ?? []
  if (hours === undefined || (period !== undefined && Number(hours) > 12)) return undefined
  const hour = period === undefined ? Number(hours) : (Number(hours) % 12) + (/p/i.test(period) ? 12 : 0)
  return new Date().setHours(hour, Number(minutes), Number(seconds), Number(fraction.padEnd(3, '0')))
}

/** Takes the numbers in the format's order, and accepts the reading that prints as the same text. */
function printedTimeOf(text: string, format: Intl.DateTimeFormat): number | undefined {
  const types = format.formatToParts(0).flatMap(({ type, value }) => (/^\d+$/.test(value) ? type : []))
  const numbers = text.match(/\d+/g) ?? []
  const field = (type: Intl.DateTimeFormatPartTypes, fallback = 0) =>
    Number(numbers[types.indexOf(type)] ?? fallback)
  const today = new Date()
  const day = [
    field('year', today.getFullYear()),
    field('month', today.getMonth() + 1) - 1,
    field('day', today.getDate()),
  ] as const
  const lettersAndDigits = (printed: string) => printed.toLowerCase().replaceAll(/[^\p{L}\d]/gu, '')
  return [0, 12]
    .map((offset) =>
      new Date(
        ...day,
        (field('hour') % 12) + offset,
        field('minute'),
        field('second'),
        field('fractionalSecond'),
      ).getTime(),
    )
    .find((time) => !Number.isNaN(time) && lettersAndDigits(format.format(time)) === lettersAndDigits(text))
}
