// Copies of a database that is written, compacted, pruned and reopened between the steps of the copy.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { linkSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { readRecords } from '../../../src/state/storage/backup/read-records.ts'
import {
  allOf,
  copyDatabase,
  heightKey,
  LevelStore,
  PageFiles,
  type WriteOperation,
} from '../../../src/state/storage/index.ts'
import { pageFileName } from '../../../src/state/storage/pages/page-bytes.ts'
import { distantDir } from '../../support/backups.ts'
import { Random } from '../../support/random.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { testSeed } from '../../support/seed.ts'

const everything = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xfe) }
const keptBlocks = 3

async function digestOf(store: LevelStore): Promise<string> {
  const hash = createHash('sha1')
  for await (const [key, value] of store.iterate(everything)) hash.update(key).update(value)
  return hash.digest('hex')
}

/** Each block has a value file of its own, and prunes an older block. */
async function aWriter(t: TestContext) {
  const from = tempDir(t)
  const open = () => LevelStore.open(from, undefined, { fileBytesMax: 1 })
  let [store, height] = [await open(), 0]
  defer(t, () => store.close())
  const states: string[] = []
  const write = async () => {
    height += 1
    const operations: WriteOperation[] = [
      { type: 'put', key: heightKey('header', height), value: Buffer.from(`header ${height}`) },
      { type: 'put', key: heightKey('blockHead', height), value: Buffer.alloc(33_000, height) },
      { type: 'del', key: heightKey('blockHead', Math.max(0, height - keptBlocks)) },
    ]
    await store.write(operations, { sync: false })
    await store.tidy()
    states.push(await digestOf(store))
  }
  const compact = () => store.compact(everything)
  const reopen = async () => {
    await store.close()
    store = await open()
  }
  /** Asserts that a copy has a state that the database had at this write or a later one. */
  const assertCopy = async (to: string, since = states.length) => {
    const copy = await LevelStore.open(to)
    const digest = await digestOf(copy).finally(() => copy.close())
    assert.deepEqual([copy.findings, copy.hasLostWrites], [[], false])
    assert.ok(states.includes(digest, since - 1), 'the database never had this state')
  }
  for (const step of [write, write, compact, write, write]) await step()
  return { from, earlier: join(from, 'none'), states, write, compact, reopen, assertCopy, store: () => store }
}

describe('the copy of a database', () => {
  it('has one state of it, whatever the node does meanwhile', async (t) => {
    const random = new Random(testSeed)
    const writer = await aWriter(t)
    const { write, compact, reopen } = writer
    for (let run = 0; run < 12; run += 1) {
      const [to, since] = [run % 2 === 0 ? tempDir(t) : distantDir(t), writer.states.length]
      for (const _ of copyDatabase({ ...writer, to, heldMax: run % 3 === 0 ? 100 : 2 }))
        await random.pick([write, write, write, compact, compact, reopen, async () => {}])()
      await writer.assertCopy(to, since)
    }
  })

  it('takes another round if a value file came and went unseen', async (t) => {
    const writer = await aWriter(t)
    const { write, compact } = writer
    const to = tempDir(t)
    const steps = copyDatabase({ ...writer, to })
    steps.next()
    // The log that the copy holds ends with a block that the later writes prune.
    for (const step of [write, compact, write, write, write, write]) await step()
    Array.from(steps)
    await writer.assertCopy(to, 1)
  })

  it('waits until a compaction has retired an empty log, which would look like lost writes', async (t) => {
    const writer = await aWriter(t)
    const pathOf = (name: RegExp) =>
      join(writer.from, readdirSync(writer.from).find((each) => name.test(each)) ?? '')
    const replaceLog = () => writer.store().compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
    await writer.compact()
    await replaceLog()
    const [manifest, emptyLog] = [pathOf(/^MANIFEST/), pathOf(/\.log$/)]
    const before = readFileSync(manifest)
    await replaceLog().then(writer.write)
    await writer.store().close()
    const after = readFileSync(manifest)
    writeFileSync(manifest, before)
    writeFileSync(emptyLog, '')
    t.mock.method(Atomics, 'wait', () => writeFileSync(manifest, after))
    const to = tempDir(t)
    Array.from(copyDatabase({ ...writer, to }))
    await writer.assertCopy(to)
  })

  it('finishes although every file is replaced faster than it is copied', async (t) => {
    const writer = await aWriter(t)
    const to = distantDir(t)
    for (const _ of copyDatabase({ ...writer, to })) await writer.write().then(writer.compact)
    await writer.assertCopy(to, 1)
  })

  it('reuses the files of an earlier or interrupted copy, but not others of the same name', async (t) => {
    const writer = await aWriter(t)
    const [earlier, to] = [distantDir(t), distantDir(t)]
    Array.from(copyDatabase({ ...writer, to: earlier }))
    const [first = '', second = ''] = readdirSync(join(earlier, 'values'))
      .sort()
      .map((name) => `values/${name}`)
    rmSync(join(earlier, second))
    writeFileSync(join(earlier, second), Buffer.alloc(33_000))
    utimesSync(join(earlier, second), 1, 1)
    writeFileSync(join(to, '999999.log'), 'of an interrupted copy')
    Array.from(copyDatabase({ ...writer, to, earlier }))
    assert.equal(statSync(join(to, first)).ino, statSync(join(earlier, first)).ino)
    assert.ok(!readdirSync(to).includes('999999.log'))
    await writer.assertCopy(to)
  })

  it('keeps a linked page file when the node truncates its own', async (t) => {
    const [directory, backup] = [tempDir(t), join(tempDir(t), 'pages')]
    writeFileSync(backup, 'four and more')
    linkSync(backup, join(directory, pageFileName(1)))
    const pages = await PageFiles.open(directory)
    await pages.cut({ first: 1, next: 5 })
    await pages.close()
    assert.equal(readFileSync(join(directory, pageFileName(1)), 'utf8'), 'four')
    assert.equal(readFileSync(backup, 'utf8'), 'four and more')
  })
})

describe("a read from LevelDB's files", () => {
  it('agrees with LevelDB, over tables, logs and a long manifest', async (t) => {
    const random = new Random(testSeed)
    const { from, store } = await aWriter(t)
    const range = allOf('header')
    const keys = [1, 2, 3, 4, 5, 6].map((height) => heightKey('header', height))
    const hex = (entries: readonly (readonly Uint8Array[])[]) =>
      entries.map((entry) => Buffer.concat(entry).toString('hex'))
    for (let round = 0; round < 12; round += 1) {
      // The manifest has each table's first key.
      const long = Buffer.alloc(round === 7 ? 1_500_000 : 100_000, 2)
      const value = Uint8Array.of(round)
      await store().write(
        [
          { type: 'put', key: long, value },
          { type: 'put', key: random.pick(keys), value },
          { type: 'del', key: random.pick(keys) },
        ],
        { sync: false },
      )
      if (round % 3 > 0) await store().compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
      assert.deepEqual(hex(readRecords(from, [range])), hex(await Array.fromAsync(store().iterate(range))))
    }
  })
})
