// Stored validator sets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { makeSet, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { checked } from '../../../../src/state/storage/checked-store.ts'
import { putSet, readServedSets } from '../../../../src/state/storage/set-records.ts'
import { genesisOf } from '../../../support/set-changes.ts'
import { MemoryStore } from '../../../support/memory-store.ts'

test('a command that opens the bare database reads the validator sets without their checksums', async () => {
  const store = new MemoryStore()
  const set = makeSet({ ...setOfGenesis(genesisOf([1, 1])), number: 1 }, sha256)
  await checked(store).write(putSet({ from: 20, set }), { sync: true })
  const sets = await readServedSets(store).catch((error: Error) => assert.fail(error.message))
  assert.deepEqual(
    sets.map((each) => [each.from, each.set.hash]),
    [[20, set.hash]],
  )
})
