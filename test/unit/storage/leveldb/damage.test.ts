// Damage to LevelDB's own files: what a store repairs, what it reports, and that it never takes a hidden key for absent.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { type FileHandle, open as openFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { Level } from 'level'
import { checked } from '../../../../src/storage/checked-store.ts'
import { checksumFault, lostValue, putChecksummed } from '../../../../src/storage/checksummed.ts'
import { LevelStore } from '../../../../src/storage/index.ts'
import { allOf, type KeyKind, kinds, metaKeys } from '../../../../src/storage/keys.ts'
import { openLevel } from '../../../../src/storage/leveldb/database.ts'
import { repairLog } from '../../../../src/storage/leveldb/log.ts'
import { repairTable } from '../../../../src/storage/leveldb/table.ts'
import { defer, tempDir } from '../../../support/scope.ts'

const hashOf = (text: string) => createHash('sha256').update(text).digest()
const keyOf = (kind: KeyKind, at: number) => Uint8Array.of(kinds[kind], ...hashOf(`${kind} ${at}`))
const recordOf = (kind: KeyKind, at: number, version = 0) =>
  putChecksummed(keyOf(kind, at), hashOf(`value ${kind} ${at} ${version}`)) as {
    type: 'put'
    key: Uint8Array
    value: Uint8Array
  }
const records = (['blockHeight', 'namespaceHead'] as const).flatMap((kind) =>
  Array.from({ length: 300 }, (_, at) => recordOf(kind, at)),
)
const copyKeyOf = (key: Uint8Array) => Uint8Array.of(0xff, 0xff, 0xff, ...key)

/** A closed database whose records are in one table or, after one start, in its log. */
async function aDatabase(t: TestContext, starts = 2) {
  const directory = tempDir(t)
  const first = await LevelStore.open(directory)
  for (let at = 0; at < records.length; at += 100)
    await first.write(records.slice(at, at + 100), { sync: false })
  await first.close()
  if (starts > 1) await (await LevelStore.open(directory)).close()
  const pathOf = (pattern: RegExp) =>
    join(directory, readdirSync(directory).find((name) => pattern.test(name)) ?? assert.fail())
  const open = async () => {
    const store = await LevelStore.open(directory)
    defer(t, () => store.close())
    return store
  }
  /** Writes as an earlier release would, or as damage that a compaction has given a valid checksum. */
  const writeRaw = async (key: Uint8Array, value: Uint8Array | undefined) => {
    const level = new Level<Uint8Array, Uint8Array>(directory, { keyEncoding: 'view', valueEncoding: 'view' })
    await (value === undefined ? level.del(key) : level.put(key, value))
    await level.close()
  }
  return { directory, pathOf, open, writeRaw }
}

function change(path: string, edit: (bytes: Buffer) => unknown): void {
  const bytes = readFileSync(path)
  edit(bytes)
  writeFileSync(path, bytes, { flag: 'r+' })
}

function flip(bytes: Buffer, at: number): void {
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << (at % 8)), at)
}

function assertWhole(store: LevelStore): void {
  for (const { key, value } of records) assert.deepEqual(store.get(key), value)
}

const found = async <T>(steps: AsyncIterable<T | undefined>) =>
  (await Array.fromAsync(steps)).flatMap((step) => step ?? [])

describe("LevelDB's files", () => {
  it('get back any flipped bit of a table, a log or a manifest', async (t) => {
    const [flushed, fresh] = [await aDatabase(t), await aDatabase(t, 1)]
    const cases = [
      { path: flushed.pathOf(/\.ldb$/), repair: repairTable, step: 97, footerBytes: 48 },
      { path: fresh.pathOf(/\.log$/), repair: repairLog, step: 499, footerBytes: 0 },
      { path: flushed.pathOf(/^MANIFEST/), repair: repairLog, step: 1, footerBytes: 0 },
    ]
    for (const { path, repair, step, footerBytes } of cases) {
      const whole = readFileSync(path)
      for (let at = 0; at < whole.length - footerBytes; at += step) {
        const bytes = Buffer.from(whole)
        flip(bytes, at)
        Array.from(repair(bytes))
        assert.ok(bytes.equals(whole), `byte ${at} of ${path}`)
      }
    }
  })

  it('are repaired before LevelDB reads them', async (t) => {
    for (const [starts, name] of [
      [2, /\.ldb$/],
      [1, /\.log$/],
      [2, /^MANIFEST/],
    ] as const) {
      const { pathOf, open } = await aDatabase(t, starts)
      const path = pathOf(name)
      change(path, (bytes) => flip(bytes, 20))
      const store = await open()
      assert.deepEqual(store.findings, [{ path, fault: 'a bit was flipped' }])
      assertWhole(store)
    }
  })

  it('are all verified after a run that left some out and died early', async (t) => {
    const { directory, pathOf } = await aDatabase(t)
    change(pathOf(/\.ldb$/), (bytes) => flip(bytes, 20))
    const findingsOf = async (path: string, whileOpen = () => {}) => {
      const { database, findings } = await openLevel(path, { maxOpenFiles: 100, tableBytesMax: 0 })
      whileOpen()
      await database.close()
      return findings.length
    }
    const crashed = tempDir(t)
    assert.equal(await findingsOf(directory, () => cpSync(directory, crashed, { recursive: true })), 0)
    assert.deepEqual([await findingsOf(directory), await findingsOf(crashed)], [0, 1])
  })

  it('hide no key behind a wiped Bloom filter, in a running store either', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    const store = await open()
    assertWhole(store)
    // The filter ends where the footer's first handle points.
    const end = (bytes: Buffer) =>
      [0, 1, 2].reduce((sum, at) => sum + ((bytes[bytes.length - 48 + at] ?? 0) & 0x7f) * 128 ** at, 0)
    change(pathOf(/\.ldb$/), (bytes) => bytes.fill(0, end(bytes) - 1_500, end(bytes) - 300))
    assert.deepEqual(
      (await found(store.scrubFiles())).map(({ fault }) => fault),
      ['its Bloom filter was corrupted'],
    )
    assertWhole(store)
    assert.deepEqual(await found(store.scrubFiles()), [])
  })

  it('lose only an overwritten block, whose keys return from their copies', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    change(pathOf(/\.ldb$/), (bytes) => bytes.fill(7, 100, 200))
    const store = await open()
    assertWhole(store)
    const lost = await found(store.differences())
    assert.ok(lost.length > 10 && lost.length < 100, `${lost.length} keys`)
    for (const key of lost) assert.ok(await store.reconcile(key))
    assert.deepEqual(await found(store.differences()), [])
  })

  it('keep the neighbors of an overwritten value, and never stop a compaction', async (t) => {
    const { directory, pathOf } = await aDatabase(t)
    const [table, lostCounts] = [basename(pathOf(/\.ldb$/)), new Set<number>()]
    for (let at = 0; at < 4_200; at += 211) {
      const copy = tempDir(t)
      cpSync(directory, copy, { recursive: true })
      change(join(copy, table), (bytes) => hashOf(`${at}`).copy(bytes, at, 0, 8))
      const store = await LevelStore.open(copy)
      await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) })
      await store.write([recordOf('blockHeight', -1)], { sync: false })
      assertWhole(store)
      lostCounts.add((await found(store.differences())).length)
      await store.close()
    }
    assert.ok(lostCounts.has(1) && Math.max(...lostCounts) > 10, [...lostCounts].join())
  })

  it('keep a sector that was unreadable only for a moment', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    const [store, whole] = [await open(), readFileSync(pathOf(/\.ldb$/))]
    const probe = await openFile(pathOf(/\.ldb$/))
    await probe.close()
    const { read } = probe
    // The read of the whole table fails, and then that of its second sector.
    const failing = [whole.length, 4_096]
    t.mock.method(Object.getPrototypeOf(probe), 'read', function (this: FileHandle, ...call: number[]) {
      if (!failing.includes(call[2] === whole.length ? call[2] : (call[3] ?? 0)))
        return read.apply(this, call as never)
      failing.shift()
      return Promise.reject(Object.assign(new Error('i/o error'), { code: 'EIO' }))
    })
    await found(store.scrubFiles())
    assert.deepEqual(failing, [])
    assert.ok(readFileSync(pathOf(/\.ldb$/)).equals(whole))
  })

  const losses: Record<string, (pathOf: (name: RegExp) => string) => void> = {
    'a truncated table': (pathOf) => truncateSync(pathOf(/\.ldb$/), 10_000),
    'keys that are gone with their copies': (pathOf) =>
      change(pathOf(/\.ldb$/), (bytes) => bytes.fill(0, 0, bytes.length - 5_000)),
  }
  for (const [name, lose] of Object.entries(losses))
    it(`are given up for ${name}, running or not`, async (t) => {
      const { pathOf, open } = await aDatabase(t)
      const store = await open()
      lose(pathOf)
      assert.deepEqual(
        (await found(store.scrubFiles())).map(({ isLost }) => isLost),
        [true],
      )
      await assert.rejects(open(), { code: 'home-locked' })
      await store.close()
      await assert.rejects(open(), { code: 'corrupted', message: /\.ldb: / })
    })

  it('get back a missing table while LevelDB has it open, and are given up for it otherwise', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    const store = await open()
    // The first round moves the table to the last level, which a plain compaction leaves alone.
    for (const _ of [1, 2]) {
      rmSync(pathOf(/\.ldb$/))
      assert.deepEqual(
        (await found(store.scrubFiles())).map(({ isLost }) => isLost),
        [false],
      )
      assertWhole(store)
    }
    await store.close()
    rmSync(pathOf(/\.ldb$/))
    await assert.rejects(open(), { code: 'corrupted', message: /\.ldb: it is missing/ })
  })

  it('keep the tables that a truncated manifest no longer lists', async (t) => {
    const { pathOf, open } = await aDatabase(t, 1)
    const store = await open()
    const [manifest, before] = [pathOf(/^MANIFEST/), readFileSync(pathOf(/^MANIFEST/))]
    await store.write([recordOf('blockHeight', -1)], { sync: false })
    await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
    await store.close()
    truncateSync(manifest, before.length)
    await assert.rejects(open(), { code: 'corrupted' })
  })

  for (const [name, lose] of Object.entries({ missing: rmSync, emptied: truncateSync }))
    it(`keep the writes of a log that is ${name} while the store runs`, async (t) => {
      const { pathOf, open } = await aDatabase(t)
      const [store, record] = [await open(), recordOf('blockHeight', -1)]
      await store.write([record], { sync: true })
      lose(pathOf(/\.log$/))
      await found(store.scrubFiles(0))
      await store.close()
      assert.deepEqual((await open()).get(record.key), record.value)
    })
})

describe('the copy of a record', () => {
  const [id, head] = [recordOf('blockHeight', 7), recordOf('namespaceHead', 7)]

  /** What each way of reading gives for a key. */
  async function readsOf(store: LevelStore, key: Uint8Array) {
    const range = { gte: key, lt: Uint8Array.of(...key, 0) }
    const many = await store.getMany([key, ...records.slice(0, 30).map((record) => record.key)])
    const [forward] = await Array.fromAsync(store.iterate(range))
    const [reverse] = await Array.fromAsync(store.iterate({ ...range, reverse: true, limit: 1 }))
    return [store.get(key), many[0], forward?.[1], reverse?.[1]]
  }

  const cases = [
    ['stands in for a missing id', id, id.key, undefined, id.value],
    ['is not needed for an id', id, copyKeyOf(id.key), undefined, id.value],
    ['stands in for a corrupt value', head, head.key, Uint8Array.of(1, 2, 3, 4, 5), head.value],
    ['is ignored if it is corrupt', head, copyKeyOf(head.key), Uint8Array.of(1, 2, 3, 4, 5), head.value],
    ['shows that a namespace is missing', head, head.key, undefined, lostValue],
    ['shows that a value is outdated', head, head.key, recordOf('namespaceHead', 7, -1).value, lostValue],
  ] as const
  for (const [title, { key }, changed, value, due] of cases)
    it(title, async (t) => {
      const { open, writeRaw } = await aDatabase(t)
      await writeRaw(changed, value)
      const store = await open()
      assert.deepEqual(await readsOf(store, key), [due, due, due, due])
      assert.equal(checksumFault(key, due) === undefined, due !== lostValue)
      assert.equal(
        (await Array.fromAsync(store.iterate(allOf(key === id.key ? 'blockHeight' : 'namespaceHead'))))
          .length,
        300,
      )
      assert.deepEqual(
        (await found(store.differences())).map((each) => [...each]),
        [[...key]],
      )
      assert.equal(await store.reconcile(key), due !== lostValue)
    })

  it('does not stand in for an intact value of any size', async (t) => {
    const key = metaKeys.indexManifest
    for (const sizeBytes of [100, 2_000]) {
      const { open, writeRaw } = await aDatabase(t)
      const first = await open()
      await checked(first).write([{ type: 'put', key, value: new Uint8Array(sizeBytes) }], { sync: false })
      await first.close()
      await writeRaw(copyKeyOf(key), (putChecksummed(copyKeyOf(key), hashOf('outdated')) as typeof id).value)
      assert.equal((await open()).get(key), lostValue)
    }
  })

  it('never differs because of a write in flight', async (t) => {
    const store = await (await aDatabase(t)).open()
    let isWriting = true
    const writes = Array.from({ length: 2_000 }, (_, at) =>
      store.write([recordOf('namespaceHead', 7, at)], { sync: false }),
    )
    const written = Promise.all(writes).then(() => {
      isWriting = false
    })
    for (let count = 0; count < 5_000; count += 1) assert.notEqual(store.get(head.key), lostValue)
    while (isWriting) assert.ok(!(await readsOf(store, head.key)).includes(lostValue))
    await written
  })

  it('is ignored after an earlier release has run, until the scrub has made it anew', async (t) => {
    const { open, writeRaw } = await aDatabase(t)
    const newer = recordOf('namespaceHead', 7, 1)
    const tip = putChecksummed(metaKeys.tip, new Uint8Array(40).fill(1)) as typeof newer
    await writeRaw(newer.key, newer.value)
    await writeRaw(id.key, undefined)
    await writeRaw(tip.key, tip.value)
    const first = await open()
    // This makes the tip's copies equal again.
    await first.write([tip], { sync: true })
    await first.close()
    const store = await open()
    assert.deepEqual([store.get(newer.key), store.get(id.key)], [newer.value, undefined])
    await found(store.addCopies())
    assert.deepEqual([store.get(newer.key), store.get(id.key)], [newer.value, undefined])
    await store.close()
    await writeRaw(newer.key, undefined)
    assert.equal((await open()).get(newer.key), lostValue)
  })
})
