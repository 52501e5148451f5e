// The table in docs/internals/reliability.md, cell by cell, and crashes while a trie closes and while runs merge.
// A soak run takes a quarter of the cells. For all: node --test test/soak/damage.test.ts
// To run a part: node --test --test-name-pattern='index run' test/soak/damage.test.ts
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { crashes, survivesCrash } from '../support/damage/crashes.ts'
import { documentedCells, Table, titleOf } from '../support/damage/table.ts'
import { soakSample } from '../support/sample.ts'

const table = new Table({ after })

describe('damage', { concurrency: 3 }, () => {
  for (const cell of soakSample(documentedCells(), 1 / 4))
    it(titleOf(cell), async (t) => assert.equal(await table.run(t, cell), cell.outcome))
})

/** A trie is written in about 60 pieces. A merge writes and syncs once per block. */
const skips = { 'a trie closes': [0, 30, 58], 'runs merge': [0, 5, 12] }

describe('a crash', () => {
  for (const change of ['a trie closes', 'runs merge'] as const)
    for (const validators of [1, 4])
      for (const skip of skips[change])
        it(`after write ${skip + 1} while ${change}, of ${validators} validators`, async (t) =>
          assert.ok(await survivesCrash(t, table, { ...crashes[change], validators, skip })))
})
