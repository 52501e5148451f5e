import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ConfirmedEntries } from '../../../src/node/accounts/confirmed-entries.ts'
import { tempDir } from '../../support/scope.ts'

test('a confirmation counts as soon as it is written, and ends with its file', (t) => {
  const path = join(tempDir(t), 'confirmed.json')
  const confirmed = new ConfirmedEntries(path)
  const entry = { kind: 'account', id: 'later' } as const
  assert.equal(confirmed.setNumberOf(entry), 0)
  writeFileSync(path, confirmed.textWith([entry], 2))
  assert.equal(confirmed.setNumberOf(entry), 2)
  rmSync(path)
  assert.equal(confirmed.setNumberOf(entry), 0)
})
