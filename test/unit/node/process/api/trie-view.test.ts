// The API's searches in the latest state, when that state is missing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { triePorts } from '../../../../../src/node/process/api/trie-view.ts'
import { openStateTrie } from '../../../../../src/node/replica/index.ts'
import { emptyCheckpoint, encodeCheckpoint } from '../../../../../src/core/trie/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'

const key = new Uint8Array(32)

test('a node that has just joined at an era finds no key, instead of searching forever', async () => {
  const { store } = await ChainBuilder.create({ validatorCount: 1 })
  const height = 100
  const bytes = encodeCheckpoint(emptyCheckpoint(height, 1))
  await store.saveTrie({ pages: [], checkpoint: { bytes, firstPageId: 1 } })
  const joined = await openStateTrie({ store })
  let searches = 0
  const search = (...query) => {
    searches += 1
    assert.ok(searches < 10, 'it would never yield to the event loop')
    return joined.search(...query)
  }
  const replica = { head: { state: { height } }, onFinal: () => () => undefined }
  const ports = triePorts({ replica, trie: { search }, store, pendingKeys: new Set() })
  assert.equal(await ports.merkleProof(key), undefined)
  assert.equal(await ports.waitForKey(key, new AbortController().signal), false)
})
