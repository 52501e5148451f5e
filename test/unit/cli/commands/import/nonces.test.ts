// Which files an import takes for a copy of an earlier one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { marksOf, noncesOf, timestampOf } from '../../../../../src/cli/commands/import/nonces.ts'

function isCopy(earlier: readonly string[], later: readonly string[]): boolean {
  const nonces = noncesOf(earlier)
  return marksOf([later]).some(({ text, timestamps }) =>
    earlier.some((sent, at) => sent === text && timestamps.includes(timestampOf(nonces, at))),
  )
}

test('a copy is recognized if it is longer, shorter or corrected, unlike a file that only starts alike', () => {
  const rows = Array.from({ length: 100 }, (_, at) => `row ${at}`)
  assert.equal(isCopy(rows.slice(0, 3), rows), true)
  assert.equal(isCopy(rows, rows.slice(0, 8)), true)
  for (const earlier of [rows, rows.slice(0, 10)])
    for (let at = 0; at < 20; at++) assert.equal(isCopy(earlier, rows.with(at, 'corrected')), true, `${at}`)
  assert.equal(isCopy(rows, [...rows.slice(0, 7), ...rows.map((row) => `another ${row}`)]), false)
})

test('equal rows get different timestamps', () => {
  const rows = Array.from({ length: 40 }, () => 'ping')
  assert.equal(new Set(rows.map((_, at) => timestampOf(noncesOf(rows), at))).size, 40)
})
