import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTime } from '../../../src/codec/index.ts'

test('a time is RFC 3339 with a zone, as people write it, or milliseconds', () => {
  const value = Date.UTC(2030, 0, 31, 12)
  for (const text of [
    ' 2030-01-31T12:00:00Z\r\n',
    '2030-01-31t12:00z',
    '2030-01-31 12:00:00.000999 UTC',
    '2030-01-31T13:00:00+01:00',
    '2030-01-31T13:00:00 01:00',
    '2030-01-31 06:30:00 -0530',
    '2030-01-31 14:00:00+02',
    String(value),
  ])
    assert.deepEqual(parseTime(text), { ok: true, value }, text)
})

test('anything else is refused with its cause', () => {
  for (const [text, cause] of [
    ['2030-01-31T12:00:00', /time zone is missing/],
    ['2030-01-31', /time of day/],
    ['2030-02-30T12:00:00Z', /no such date/],
    ['2030-01-31T25:00:00Z', /no such date/],
    ['2030-01-31T12:00:00+99:00', /no such date/],
    ['1896091200', /looks like seconds/],
    ['tomorrow', /expected a time such as/],
  ] as const) {
    const parsed = parseTime(text)
    assert.match(parsed.ok ? '' : parsed.reason, cause, text)
  }
})
