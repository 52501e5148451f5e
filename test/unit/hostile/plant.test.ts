import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { plantedChanges } from '../../hostile/plant.ts'

test('the leaks that a hostile run can plant each name one line of the source', () => {
  for (const { file, from } of ['memory-leak', 'open-files-leak'].flatMap(plantedChanges)) {
    const text = readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8')
    assert.equal(text.split(from).length, 2, `${file}: ${from}`)
  }
})
