import assert from 'node:assert/strict'
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Level } from 'level'
import { ChainStore, LevelStore, OldDatabase, ReadFailure } from '../../../../src/state/storage/index.ts'
import { blockBatchKey, heightKey, metaKeys } from '../../../../src/state/storage/keys.ts'
import { Cursor } from '../../../../src/state/storage/leveldb/cursor.ts'
import { aLogEntry, type ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { defer, tempDir } from '../../../support/scope.ts'
import { aFullStore } from '../../node/replica/full-store.ts'

test('of a database with a damaged table the whole blocks can be read, and what no peer has is carried over', async (t) => {
  const folder = tempDir(t)
  let store = await LevelStore.open(folder)
  const chain: ChainBuilder = await aFullStore(store, 60)
  await store.close()
  // The next start sorts the log into tables.
  store = await LevelStore.open(folder)
  await store.close()
  const table = readdirSync(folder).find((name) => name.endsWith('.ldb')) ?? assert.fail()
  const bytes = readFileSync(join(folder, table))
  for (let at = 20_000; at < 24_000; at++) bytes[at] = 0x55
  writeFileSync(join(folder, table), bytes)
  rmSync(join(folder, 'CURRENT'))

  const old = await OldDatabase.open(folder, chain.genesis)
  let wholeCount = 0
  for (let height = 1; height <= old.tipHeight; height++) {
    const block = await old.blockAt(height)
    if (block === undefined) continue
    wholeCount += 1
    assert.equal(block.block.header.height, height)
  }
  assert.ok(wholeCount > 30 && wholeCount < 60, `${wholeCount} whole blocks`)

  const fresh = await ChainStore.open({ store: new MemoryStore(), genesis: chain.genesis })
  assert.equal(await old.carryOver(fresh), 2)
  assert.deepEqual((await fresh.loadPool()).map(({ pinned }) => pinned).toSorted(), [false, true])
  assert.deepEqual(await fresh.loadLog(), [aLogEntry('logged')])
  assert.equal((await fresh.loadEvidence()).length, 2)
  assert.equal(old.signingNumber, 3)
  await old.remove()
  assert.throws(() => readdirSync(folder))
  // For the clean-up of the test.
  writeFileSync(folder, '')
})

test('the signing number is the latest one, even if an older table has a higher file number', async (t) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const chain = await aFullStore(store, 3)
  const flush = () => store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  await flush()
  const older = readdirSync(folder).find((name) => name.endsWith('.ldb')) ?? assert.fail()
  await chain.store.noteSigningNumber(9, { sync: true })
  await flush()
  await store.close()
  // A compaction of the deeper levels does the same.
  renameSync(join(folder, older), join(folder, '000999.ldb'))
  const old = await OldDatabase.open(folder, chain.genesis)
  defer(t, () => old.close())
  assert.equal(old.signingNumber, 9)
})

test('the signing number comes from its file if the copies in the database are damaged', async (t) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const chain = await aFullStore(store, 3)
  await chain.store.noteSigningNumber(503)
  await store.write([{ type: 'put', key: metaKeys.signingNumber, value: new Uint8Array(12) }], { sync: true })
  await store.close()
  const old = await OldDatabase.open(folder, chain.genesis)
  defer(t, () => old.close())
  assert.equal(old.signingNumber, 503)
})

test('a database that cannot be opened for another reason than damage is no empty one', async (t) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const { genesis } = await aFullStore(store, 3)
  // The folder was gone through before, and another process has it open.
  writeFileSync(join(folder, 'repaired'), '')
  await assert.rejects(OldDatabase.open(folder, genesis), { code: 'home-locked' })
  await store.close()
  const old = await OldDatabase.open(folder, genesis)
  assert.ok(old.tipHeight >= 3)
  await old.close()

  // As on a disk without room.
  const blocked = join(folder, 'blocked')
  writeFileSync(blocked, '')
  await assert.rejects(OldDatabase.open(blocked, genesis), { code: 'open-failed' })
})

test('a damaged key or block is not the end of the chain in a damaged database', async (t) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const { genesis } = await aFullStore(store, 8)
  const head = store.get(heightKey('blockHead', 6)) ?? assert.fail()
  await store.write(
    [
      { type: 'put', key: heightKey('blockHead', 2 ** 40 + 6), value: head },
      { type: 'put', key: heightKey('header', 6).with(1, 1), value: store.get(heightKey('header', 6)) },
      { type: 'put', key: heightKey('blockHead', 9), value: Uint8Array.of(1) },
      { type: 'put', key: heightKey('blockHead', 5), value: head },
      { type: 'del', key: blockBatchKey(8, 0) },
    ],
    { sync: true },
  )
  await store.close()
  const old = await OldDatabase.open(folder, genesis)
  defer(t, () => old.close())
  assert.equal(old.tipHeight, 7)
  assert.equal(await old.blockAt(5), undefined, 'another block stands there')
  assert.equal((await old.blockAt(6))?.block.header.height, 6)
})

/** The next repair by LevelDB does not see the only table, and `afterwards` gets its path. Then all blocks must be there. */
async function repairWithoutTable(t: TestContext, afterwards: (table: string, hidden: string) => void) {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const chain = await aFullStore(store, 4)
  // The new log gets its number just before the table does.
  await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  await chain.addBlocksUpTo(6)
  await store.close()
  const level = Level as unknown as { repair(directory: string): Promise<void> }
  const { repair } = level
  const repairing = async () => {
    const table = join(folder, readdirSync(folder).find((name) => name.endsWith('.ldb')) ?? assert.fail())
    const hidden = join(folder, 'hidden')
    renameSync(table, hidden)
    await repair(folder)
    afterwards(table, hidden)
  }
  t.mock.method(level, 'repair', repairing, { times: 1 })
  await assert.rejects(OldDatabase.open(folder, chain.genesis))
  const old = await OldDatabase.open(folder, chain.genesis)
  defer(t, () => old.close())
  for (let height = 1; height <= 6; height++) assert.ok(await old.blockAt(height), `block ${height}`)
}

test("LevelDB's repair overwrites no table that a failed listing has left out", (t) =>
  repairWithoutTable(t, (table, hidden) => {
    if (!existsSync(table)) renameSync(hidden, table)
  }))

test('an invalid argument in reading an intact table is an I/O error', (t) =>
  repairWithoutTable(t, (table, hidden) => {
    renameSync(hidden, join(dirname(table), 'lost', basename(table)))
    appendFileSync(join(dirname(table), 'LOG'), `dropped: IO error: ${table}: Invalid argument\n`)
  }))

async function anOldDatabase(damage: (store: MemoryStore, chain: ChainBuilder) => Promise<unknown>) {
  const store = new MemoryStore()
  const chain = await aFullStore(store, 12)
  await damage(store, chain)
  return { chain, old: await OldDatabase.of({ store, genesis: chain.genesis, remove: async () => {} }) }
}

const without = (keys: Uint8Array[]) => (store: MemoryStore) =>
  store.write(keys.map((key) => ({ type: 'del', key })))

test('the last block of a damaged database is found beyond a gap, without the record of the tip', async () => {
  const heads = Array.from({ length: 20 }, (_, at) => heightKey('blockHead', 4 + at))
  const gap = [4, 5].map((height) => heightKey('header', height))
  const { chain, old } = await anOldDatabase(without([metaKeys.tip, ...heads, ...gap]))
  assert.deepEqual([old.tipHeight, old.tip], [3, chain.store.tip])
})

test('a lost header is read from its block', async () => {
  const { chain, old } = await anOldDatabase(without([heightKey('header', 12)]))
  assert.equal((await old.readHeader(12))?.id, (await chain.readFinal(12)).block.id)
})

test('a damaged record of the first height does not cost a pruned database its blocks', async (t) => {
  const { chain, old } = await anOldDatabase(async (store, chain) => {
    await Array.fromAsync(chain.store.prune({ whole: 5, ids: 1 }))
    const value = store.get(metaKeys.firstHeight).map((byte) => byte ^ 1)
    await store.write([
      { type: 'put', key: metaKeys.firstHeight, value },
      { type: 'put', key: heightKey('blockHead', 2), value: store.get(heightKey('blockHead', 6)) },
    ])
    t.mock.method(store, 'write', () => assert.fail('a write could spoil blocks from before checksums'))
  })
  assert.deepEqual([old.firstHeight, old.tip], [5, chain.store.tip])
})

test('an I/O error hides no block, pending message or signature of a damaged database', async (t) => {
  const store = new MemoryStore()
  const { genesis } = await aFullStore(store, 3)
  const open = () => OldDatabase.of({ store, genesis, remove: async () => {} })
  const [old, fresh] = [await open(), await ChainStore.open({ store: new MemoryStore(), genesis })]
  const fail = () => {
    throw new ReadFailure('a table', new Error('i/o error'))
  }
  t.mock.method(store, 'getMany', fail)
  await assert.rejects(open(), { code: 'read-failed' })
  t.mock.method(store, 'iterate', fail)
  await assert.rejects(old.carryOver(fresh), { code: 'read-failed' })
  t.mock.method(store, 'get', fail)
  assert.throws(() => old.signingNumber, { code: 'read-failed' })
  assert.throws(() => old.recordedIdAt(2), { code: 'read-failed' })
})

test('a table without one intact block is set aside', async (t) => {
  const folder = tempDir(t)
  const store = await LevelStore.open(folder)
  const { genesis } = await aFullStore(store, 3)
  await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  await store.close()
  const table = readdirSync(folder).find((name) => name.endsWith('.ldb')) ?? assert.fail()
  const bytes = readFileSync(join(folder, table))
  // The footer starts with the offset of the metaindex, which follows the data and the filter.
  writeFileSync(join(folder, table), bytes.fill(0, 0, new Cursor(bytes.subarray(-48)).varint()))
  const old = await OldDatabase.open(folder, genesis)
  await old.close()
  assert.deepEqual([old.tip.height, old.isWhole], [0, false])
  assert.ok(readdirSync(join(folder, 'lost')).includes(table))
})
