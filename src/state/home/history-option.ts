// The values of the option `history`.
import { keywordOf, type OptionType, type Read } from './option-types.ts'

export type History = 'all' | 'eras' | `${number}${'h' | 'd'}`

const hourMs = 3_600_000
/** "m" is not accepted as a unit, because it could mean minutes or months. */
const units = [
  { pattern: /^(h|hrs?|hours?)$/, hours: 1 },
  { pattern: /^(d|days?)$/, hours: 24 },
  { pattern: /^(w|wks?|weeks?)$/, hours: 7 * 24 },
  { pattern: /^(y|yrs?|years?)$/, hours: 366 * 24 },
]

export const history: OptionType<History> = {
  form: 'all|eras|PERIOD',
  fromYaml: readHistory,
  fromText: readHistory,
  toYaml: (value) => value,
}

/** The period for which blocks are retained; undefined for `all` and `eras`. */
export function retentionMsOf(value: History): number | undefined {
  if (value === 'all' || value === 'eras') return undefined
  return Number.parseInt(value, 10) * (value.endsWith('d') ? 24 : 1) * hourMs
}

/** Rounds a period up to whole hours. Three decimals are refused, because "1.000" may mean a thousand. */
function readHistory(value: unknown): Read<History> {
  const text = keywordOf(value)?.trim() ?? ''
  if (text === 'all' || text === 'eras') return { value: text }
  const [, count, unit = ''] = /^(\d{1,6}(?:\.\d{1,2})?)\s*([a-z]+)$/.exec(text) ?? []
  const exact = Number(count) * (units.find(({ pattern }) => pattern.test(unit))?.hours ?? 0)
  if (!(exact >= 1))
    return {
      needed: 'expected all, eras, or a period of at least one hour in days or hours, such as 30d or 12h',
    }
  const hours = Math.ceil(exact)
  return { value: hours % 24 === 0 ? `${hours / 24}d` : `${hours}h` }
}
