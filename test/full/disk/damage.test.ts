// A sample of the table in docs/internals/reliability.md. test/soak/damage.test.ts runs all of it.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { crashes, survivesCrash } from '../../support/damage/crashes.ts'
import { documentedCells, Table, titleOf } from '../../support/damage/table.ts'

const sample = [
  'value file, recent block, zeroed, at startup, 4 validators',
  'LevelDB table, EIO, while running, 1 validator',
  'LevelDB log, EIO, at startup, 1 validator',
  'index run, missing, while running, 4 validators',
  'namespace index, bit in a key, while running, 1 validator',
  'LevelDB table, truncated, at startup, 4 validators',
  'LevelDB log, truncated, at startup, 1 validator',
  'value file, old block, bit in a value, while running, 1 validator',
]
const table = new Table({ after })
const cells = documentedCells()

for (const title of sample)
  test(title, async (t) => {
    const cell = cells.find((each) => titleOf(each) === title) ?? assert.fail('no such cell')
    assert.equal(await table.run(t, cell), cell.outcome)
  })

test('a node that dies while runs merge loses nothing', async (t) => {
  assert.ok(await survivesCrash(t, table, { ...crashes['runs merge'], validators: 1, skip: 1 }))
})
