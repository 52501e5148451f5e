// Damage to LevelDB's own files: what a store repairs, what it reports, and that it never takes a hidden key for absent.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import {
  appendFileSync,
  cpSync,
  linkSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { type FileHandle, open as openFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { Level } from 'level'
import { checked } from '../../../../../src/state/storage/checked-store.ts'
import { checksumFault, lostValue, putChecksummed } from '../../../../../src/state/storage/checksummed.ts'
import { LevelStore, type ReadFailure } from '../../../../../src/state/storage/index.ts'
import { allOf, type KeyKind, kinds, metaKeys } from '../../../../../src/state/storage/keys.ts'
import { openLevel, rawStoreOf, readFailure } from '../../../../../src/state/storage/leveldb/database.ts'
import { repairLog } from '../../../../../src/state/storage/leveldb/log.ts'
import { repairTable } from '../../../../../src/state/storage/leveldb/table.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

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

/** Calls `after` with the result of each read of this size. */
async function onReadsOf(t: TestContext, sizeBytes: number, after: (bytes: Buffer) => void) {
  const probe = await openFile(import.meta.filename)
  await probe.close()
  const { read } = probe
  return t.mock.method(
    Object.getPrototypeOf(probe),
    'read',
    async function (this: FileHandle, ...call: Buffer[]) {
      const result = await read.apply(this, call as never)
      if (call[0]?.length === sizeBytes) after(call[0])
      return result
    },
  ).mock
}

/** Opening a symlink to itself fails, for root too. @returns a function that puts the file back. */
function makeUnreadable(path: string): () => void {
  renameSync(path, `${path}.away`)
  symlinkSync(path, path)
  return () => renameSync(`${path}.away`, path)
}

/** Runs `before` and its result around the next time that LevelDB opens a database. */
function aroundOpen(t: TestContext, before: () => () => void): void {
  type Open = (options: { errorIfExists: boolean }) => Promise<void>
  const prototype = Level.prototype as unknown as { _open: Open }
  const original = prototype._open
  const { mock } = t.mock.method(prototype, '_open', function (this: unknown, options: Parameters<Open>[0]) {
    if (options.errorIfExists) return original.call(this, options)
    mock.restore()
    const after = before()
    return original.call(this, options).finally(after)
  })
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

  it('get a lossy repair in a new file if a backup shares them, and are then opened again', async (t) => {
    const { directory, pathOf, open } = await aDatabase(t)
    const failures: string[] = []
    const store = await LevelStore.open(directory, ({ code }) => failures.push(code))
    const backup = join(tempDir(t), 'table')
    linkSync(pathOf(/\.ldb$/), backup)
    change(backup, (bytes) => bytes.fill(7, 100, 200))
    const damaged = readFileSync(backup)
    await found(store.scrubFiles())
    await store.close()
    assert.ok(readFileSync(backup).equals(damaged))
    assert.deepEqual(failures, ['read-failed'])
    const reopened = await open()
    assert.deepEqual(reopened.findings, [])
    assertWhole(reopened)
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

  it('are left as they are however long reads fail, running or not', async (t) => {
    const { directory, pathOf, open } = await aDatabase(t)
    const [store, path] = [await open(), pathOf(/\.ldb$/)]
    const [whole, names] = [readFileSync(path), readdirSync(directory)]
    const reads = await onReadsOf(t, whole.length, () => {
      throw Object.assign(new Error('i/o error'), { code: 'EIO' })
    })
    await assert.rejects(found(store.scrubFiles()), { code: 'read-failed', path })
    await store.close()
    await assert.rejects(open(), { code: 'read-failed', message: /\.ldb could not be read.*check the disk/ })
    assert.ok(readFileSync(path).equals(whole))
    assert.deepEqual(readdirSync(directory), names)
    reads.restore()
    assertWhole(await open())
  })

  it('are not repaired for damage that a second read does not find', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    const whole = readFileSync(pathOf(/\.ldb$/))
    const reads = await onReadsOf(t, whole.length, (bytes) => {
      bytes.fill(0, 0, 4_096)
      reads.restore()
    })
    await assert.rejects(open(), { code: 'read-failed', message: /two reads returned different bytes/ })
    assert.ok(readFileSync(pathOf(/\.ldb$/)).equals(whole))
  })

  it('are saved before a repair drops any of their bytes', async (t) => {
    for (const [starts, name] of [
      [2, /\.ldb$/],
      [1, /\.log$/],
    ] as const) {
      const { directory, pathOf, open } = await aDatabase(t, starts)
      change(pathOf(name), (bytes) => bytes.fill(7, 100, 200))
      const damaged = readFileSync(pathOf(name))
      await open()
      const saved = readdirSync(directory).filter((each) => each.endsWith('.damaged'))
      assert.deepEqual(
        saved.map((each) => readFileSync(join(directory, each)).equals(damaged)),
        [true],
      )
    }
  })

  it('hide no key from a short iteration when a table cannot be opened', async (t) => {
    const { directory, pathOf } = await aDatabase(t)
    const { database } = await openLevel(directory, { maxOpenFiles: 100 })
    defer(t, () => database.close())
    await database.batch([recordOf('blockHeight', -1), recordOf('blockHeight', -2)])
    const [store, path] = [rawStoreOf(database), pathOf(/\.ldb$/)]
    const first = async (reverse: boolean) => {
      for await (const [key] of store.iterate({ ...allOf('blockHeight'), reverse, limit: 1 })) return key
      return undefined
    }
    const isReadFailure = (error: unknown) => (readFailure(error) as ReadFailure).path === path
    const restore = makeUnreadable(path)
    for (const reverse of [false, true]) await assert.rejects(first(reverse), isReadFailure)
    assert.throws(() => store.get([keyOf('blockHeight', 1)]), isReadFailure)
    restore()
    assert.ok((await first(false)) && (await first(true)))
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

describe("LevelDB's recovery", () => {
  /** LevelDB cannot open the log, and deletes it. */
  const losingLog = (path: string) => () => {
    rmSync(path)
    symlinkSync(path, path)
    return () => undefined
  }

  it('loses no write of a log that it could not read', async (t) => {
    const { directory, pathOf, open } = await aDatabase(t, 1)
    aroundOpen(t, losingLog(pathOf(/\.log$/)))
    assertWhole(await open())
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.endsWith('.kept')),
      [],
    )
  })

  it('loses no write of a log whose read failed with an invalid argument', async (t) => {
    const { directory, pathOf, open } = await aDatabase(t, 1)
    const log = pathOf(/\.log$/)
    aroundOpen(t, () => {
      // LevelDB finds no write in the log, and says why only afterwards.
      rmSync(log)
      writeFileSync(log, '')
      return () => appendFileSync(join(directory, 'LOG'), `IO error: ${log}: Invalid argument\n`)
    })
    assertWhole(await open())
  })

  it('is completed by the next start, unless an earlier release has written since', async (t) => {
    for (const hasWritten of [false, true]) {
      const { pathOf, open, writeRaw } = await aDatabase(t, 1)
      const log = pathOf(/\.log$/)
      aroundOpen(t, () => {
        losingLog(log)()
        return () =>
          t.mock.method(Level.prototype, 'batch', () => Promise.reject(new Error('no')), { times: 1 })
      })
      await assert.rejects(open(), { code: 'open-failed' })
      const newer = recordOf('blockHeight', 0, 1)
      if (hasWritten) await writeRaw(newer.key, newer.value)
      const store = await open()
      if (hasWritten) assert.deepEqual(store.get(newer.key), newer.value)
      else assertWhole(store)
    }
  })

  it('does not take a database whose CURRENT it cannot see for a new one', async (t) => {
    const { pathOf, open } = await aDatabase(t)
    const current = pathOf(/^CURRENT$/)
    aroundOpen(t, () => makeUnreadable(current))
    await assert.rejects(open(), { code: 'open-failed' })
    assertWhole(await open())
  })

  it('reports a write that is missing between two logs', async (t) => {
    for (const kept of [2, 1, 0]) {
      const { directory, pathOf, open } = await aDatabase(t)
      const [store, log, manifest] = [await open(), pathOf(/\.log$/), pathOf(/^MANIFEST/)]
      const sizes = [0]
      for (const at of [-1, -2]) {
        await store.write([recordOf('blockHeight', at)], { sync: false })
        sizes.push(statSync(log).size)
      }
      const [writes, edits] = [readFileSync(log), readFileSync(manifest)]
      await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
      await store.write([recordOf('blockHeight', -3)], { sync: true })
      await store.close()
      writeFileSync(log, writes.subarray(0, sizes[kept]))
      writeFileSync(manifest, edits)
      const again = await LevelStore.open(directory)
      await again.close()
      assert.equal(again.hasLostWrites, kept < 2)
    }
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

  it('is compared with its original wherever the scrub resumes', async (t) => {
    const { open, writeRaw } = await aDatabase(t)
    for (const { key } of [id, head]) await writeRaw(copyKeyOf(key), undefined)
    const store = await open()
    const keys: Uint8Array[] = []
    const steps: { from: number; before: number }[] = []
    for await (const key of store.differences({
      from: 0,
      onStep: (from) => steps.push({ from, before: keys.length }),
    }))
      if (key !== undefined) keys.push(key)
    assert.equal(keys.length, 2)
    for (const { from, before } of steps)
      assert.deepEqual(await found(store.differences({ from, onStep: () => undefined })), keys.slice(before))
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
