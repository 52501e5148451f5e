import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { inspectHome } from '../../../../src/node/check/inspect.ts'
import { homePaths, makeHome } from '../../../../src/state/home/home.ts'
import { writeKeys } from '../../../../src/state/home/keys.ts'
import { withSigningRecord } from '../../../../src/state/home/signing-file.ts'
import { LevelStore } from '../../../../src/state/storage/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { tempDir } from '../../../support/scope.ts'

test('a line that a signer is writing stays in the record that is inspected', async (t) => {
  const home = tempDir(t)
  const { database, signingRecord } = homePaths(home)
  const store = await LevelStore.open(database)
  const { genesis, keys } = await ChainBuilder.create({ store })
  await store.close()
  writeKeys(home, keys[0] ?? assert.fail())
  makeHome({ home, genesis, config: {} })
  await withSigningRecord(home, ({ record }) => record.startRecovery())
  appendFileSync(signingRecord, '{"number":')
  const before = readFileSync(signingRecord, 'utf8')
  const { record } = await inspectHome(home)
  assert.equal(record?.count, 0)
  assert.equal(readFileSync(signingRecord, 'utf8'), before)
})
