import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTime } from '../../../../src/core/codec/index.ts'

test('a time is RFC 3339 with a zone, as people write it, or milliseconds', () => {
  const value = Date.UTC(2030, 0, 31, 12)
  for (const text of [
    ' 2030-01-31T12:00:00Z\r\n',
    '2030-01-31t12:00z',
    '2030-01-31 12:00:00.000999 UTC',
    '2030-01-31T13:00:00+01:00',
    '2030-01-31 06:30:00 -0530',
    '2030-01-31 14:00:00+02',
    '20300131T120000Z',
    '20300131120000Z',
    '20300131T1300+0100',
    String(value),
  ])
    assert.deepEqual(parseTime(text), { ok: true, value }, text)
  for (const ms of [0, 1, 1_000, 946_684_800_000, 2_027_010_112_000, 99_999_999_999_999])
    assert.deepEqual(parseTime(String(ms)), { ok: true, value: ms })
})

test('anything else is refused with its cause', () => {
  for (const [text, cause] of [
    ['2030-01-31T12:00:00', /time zone is missing/],
    ['2030-01-31', /time of day/],
    ['2030-02-30T12:00:00Z', /no such date/],
    ['2030-01-31T25:00:00Z', /no such date/],
    ['2030-01-31T12:00:00+99:00', /no such date/],
    ['1896091200', /looks like seconds/],
    ['20300131T120000', /time zone is missing/],
    ...'2030 203001 300131 20300131 31012030 01312030 203001311200 300131120000 20300131120000'
      .split(' ')
      .map((digits) => [digits, /looks like a date/] as const),
    ['2030-01-31T13:00:00 01:00', /expected a time such as/],
    ['tomorrow', /expected a time such as/],
  ] as const) {
    const parsed = parseTime(text)
    assert.match(parsed.ok ? '' : parsed.reason, cause, text)
  }
})
