// Which files an import takes for a copy of an earlier one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { surveyOf } from '../../../../../src/cli/commands/import/survey.ts'

async function noncesOf(texts: readonly string[]): Promise<readonly number[]> {
  async function* rows() {
    for (const [at, text] of texts.entries()) yield { text, line: at + 1 }
  }
  return (await surveyOf(rows(), { path: 'f', state: undefined, onRow: () => undefined })).nonces
}

test('a copy is recognized if it is longer, shorter or corrected after its first rows, unlike a file that only starts alike', async () => {
  const rows = Array.from({ length: 100 }, (_, at) => `row ${at}`)
  const isCopy = async (earlier: string[], later: string[]) =>
    (await noncesOf(later)).includes((await noncesOf(earlier)).at(-1) as number)
  assert.equal(await isCopy(rows.slice(0, 3), rows), true)
  assert.equal(await isCopy(rows, rows.slice(0, 8)), true)
  assert.equal(await isCopy(rows, rows.with(8, 'corrected')), true)
  assert.equal(await isCopy(rows, rows.with(7, 'another')), false)
})
