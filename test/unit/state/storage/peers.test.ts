import assert from 'node:assert/strict'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { putChecksummed } from '../../../../src/state/storage/checksummed.ts'
import { findPeers, movePeers, PeerFile } from '../../../../src/state/storage/index.ts'
import { metaKeys } from '../../../../src/state/storage/keys.ts'
import { encodePeers } from '../../../../src/state/storage/peers.ts'
import type { PeerId } from '../../../../src/core/types/index.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { tempDir } from '../../../support/scope.ts'

const folder = tempDir()
const listOf = (name: string) => [{ peerId: name as PeerId, addresses: ['/ip4/127.0.0.1/tcp/9080'] }]

async function anOldStore(name: string): Promise<MemoryStore> {
  const store = new MemoryStore()
  await store.write([putChecksummed(metaKeys.peers, encodePeers(listOf(name)))])
  return store
}

test('peers are remembered in a file, which is replaced whole', async () => {
  const place = join(folder, 'one')
  await mkdir(place)
  const file = new PeerFile(join(place, 'peers.json'))
  assert.equal(await file.load(), undefined)
  await file.save(listOf('a'))
  await file.save(listOf('b'))
  assert.deepEqual(await file.load(), listOf('b'))
  assert.deepEqual(await readdir(place), ['peers.json'])
})

test('the list that an older build kept in the database moves to the file, once', async () => {
  const file = new PeerFile(join(folder, 'moved.json'))
  const store = await anOldStore('old')
  assert.deepEqual(await findPeers(store, file), listOf('old'))
  await movePeers(store, file)
  assert.deepEqual(await file.load(), listOf('old'))
  assert.equal(store.get(metaKeys.peers), undefined)

  await movePeers(await anOldStore('older still'), file)
  assert.deepEqual(await file.load(), listOf('old'))
})

test('the database keeps the list where the file cannot be written', async () => {
  const store = await anOldStore('old')
  await assert.rejects(movePeers(store, new PeerFile(join(folder, 'nowhere', 'peers.json'))), {
    code: 'ENOENT',
  })
  assert.notEqual(store.get(metaKeys.peers), undefined)
})

test('a damaged list is named as such, and counts as none', async () => {
  const path = join(folder, 'damaged.json')
  const file = new PeerFile(path)
  for (const text of ['', '{}', '[{"peerId":1}]', '[{"peerId":"a","addr']) {
    await writeFile(path, text)
    await assert.rejects(file.load(), { code: 'corrupted' })
    assert.deepEqual(await findPeers(new MemoryStore(), file), [])
  }
})
