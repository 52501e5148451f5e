// An I/O error in one of the files beside LevelDB is no proof of damage or absence. LevelDB's own files are in
// leveldb/damage.test.ts.
import assert from 'node:assert/strict'
import fs, { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Level } from 'level'
import { openAttesterFile } from '../../../../src/node/process/attester-file.ts'
import { ChainStore, LevelStore, PeerFile, poolBatchKey } from '../../../../src/state/storage/index.ts'
import { behindLinks, exists } from '../../../../src/state/storage/whole-file.ts'
import type { Hash, PeerId } from '../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { defer, tempDir } from '../../../support/scope.ts'

/** Runs `action` while a function of `node:fs` fails. */
async function whileFailing(
  t: TestContext,
  owner: object,
  name: string,
  action: () => unknown,
): Promise<void> {
  const { mock } = t.mock.method(owner as Record<string, () => never>, name, () => {
    throw Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })
  })
  syncBuiltinESMExports()
  try {
    await action()
  } finally {
    mock.restore()
    syncBuiltinESMExports()
  }
}

const failed = { code: 'read-failed' }

async function withPendingBatch(t: TestContext) {
  const directory = tempDir(t)
  const level = await LevelStore.open(directory, undefined, { fileBytesMax: 1 })
  defer(t, () => level.close())
  const chain = await ChainBuilder.create({ store: level })
  const save = async (text: string) => {
    const batch = chain.batch([aMessage(text.repeat(40_000))])
    await chain.store.saveStep({ batches: [{ batch, receivedAt: 5, pinned: true }] })
    return batch.id
  }
  return { directory, level, chain, save, id: await save('a') }
}

test('a pending message whose file cannot be read is neither discarded nor overwritten', async (t) => {
  const { level, chain, save } = await withPendingBatch(t)
  await whileFailing(t, fs, 'readSync', async () => {
    await assert.rejects(ChainStore.open({ store: level, genesis: chain.genesis }), failed)
    // With this many later files, the first one's values are due to move into LevelDB.
    for (const text of 'bcdefghijk') await save(text)
    await chain.store.saveStep({ removedPoolBatches: [await save('l')] })
    await level.tidy()
  })
  await level.tidy()
  assert.equal((await chain.store.loadPool()).length, 11)
})

test('a damaged reference keeps its value file', async (t) => {
  const { directory, level, id } = await withPendingBatch(t)
  await level.close()
  const raw = new Level<Uint8Array, Uint8Array>(directory, { keyEncoding: 'view', valueEncoding: 'view' })
  await raw.put(poolBatchKey(id), (await raw.get(poolBatchKey(id))).with(3, 0xff))
  await raw.close()
  const again = await LevelStore.open(directory)
  await again.tidy()
  await again.close()
  assert.equal(readdirSync(join(directory, 'values')).length, 1)
})

test('a value file is kept if LevelDB has lost the writes that refer to it', async (t) => {
  const damages: Record<string, (path: string) => void> = {
    'a corrupted log': (path) =>
      path.endsWith('.log') && writeFileSync(path, readFileSync(path).fill(0x55, 10, 20)),
    'a missing log': (path) => path.endsWith('.log') && rmSync(path),
    'no files': (path) => rmSync(path),
  }
  for (const [what, damage] of Object.entries(damages)) {
    const { directory, level } = await withPendingBatch(t)
    await level.close()
    const values = join(directory, 'values')
    const before = readdirSync(values)
    for (const entry of readdirSync(directory, { withFileTypes: true }))
      if (entry.isFile()) damage(join(directory, entry.name))
    const again = await LevelStore.open(directory)
    await again.tidy()
    await again.close()
    assert.deepEqual(readdirSync(values), [`${before[0]}.damaged`], what)
  }
})

test('a trie page that cannot be read is not a damaged one', async (t) => {
  const { directory, level, chain } = await withPendingBatch(t)
  await chain.addBlocksUpTo(40)
  const first = Number.parseInt(readdirSync(join(directory, 'pages'))[0] ?? '', 10)
  await whileFailing(t, fs, 'readSync', () => assert.throws(() => level.pages.get(first), failed))
  assert.ok(level.pages.get(first))
})

test('small files that cannot be read are not overwritten', async (t) => {
  const [peers, attesters] = ['peers.json', 'attesters.json'].map((name) => join(tempDir(t), name)) as [
    string,
    string,
  ]
  const file = new PeerFile(peers)
  const known = [{ peerId: 'one' as PeerId, addresses: [] }]
  await file.save(known)
  writeFileSync(attesters, 'lists')
  await whileFailing(t, promises, 'open', async () => {
    await assert.rejects(file.load(), failed)
    await assert.rejects(openAttesterFile(attesters, '' as Hash, { warn() {} }), failed)
  })
  await assert.rejects(file.save([]), failed)
  assert.deepEqual([await file.load(), readFileSync(attesters, 'utf8')], [known, 'lists'])
})

test('a path that cannot be examined is neither absent nor a plain file', async (t) => {
  const folder = tempDir(t)
  assert.deepEqual([folder, join(folder, 'none'), join(import.meta.filename, 'below')].map(exists), [
    true,
    false,
    false,
  ])
  await whileFailing(t, fs, 'statSync', () => assert.throws(() => exists(folder), { code: 'EIO' }))
  await whileFailing(t, fs, 'readlinkSync', () => assert.throws(() => behindLinks(folder), { code: 'EIO' }))
})
