import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { openAttesterFile } from '../../../../src/node/process/attester-file.ts'
import type { Hash } from '../../../../src/core/types/index.ts'
import { tempDir } from '../../../support/scope.ts'

test('lists come back from the file; one that is damaged or of another chain counts as empty, with a warning', async (t) => {
  const folder = tempDir(t)
  const path = join(folder, 'attesters.json')
  const hash = 'ab'.repeat(32) as Hash
  let warnings = 0
  const open = () => openAttesterFile(path, hash, { warn: () => void warnings++ })
  const card = { validator: 1, address: new Uint8Array(20).fill(1), card: new Uint8Array(64).fill(2) }
  const list = { height: 1, threshold: 1, attesters: [{ ...card, power: 1 }], attestations: [] }
  const kept = { cards: [card], lists: Array(20).fill(list), signed: [list] }
  await (await open()).save(kept)
  assert.deepEqual([(await open()).known, warnings], [kept, 0])
  const text = readFileSync(path, 'utf8')
  for (const wrong of ['', 'null', text.replace('AgIC', 'AgID'), text.replace(hash, 'cd'.repeat(32))]) {
    writeFileSync(path, wrong)
    assert.deepEqual((await open()).known, { cards: [], lists: [] })
  }
  assert.equal(warnings, 4)
  assert.equal(readFileSync(`${path}.damaged-2`, 'utf8'), 'null', 'no save may overwrite it')
})
