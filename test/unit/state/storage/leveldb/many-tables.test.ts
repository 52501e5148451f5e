// What keeps the work on a database of many tables bounded.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { LevelStore } from '../../../../../src/state/storage/index.ts'
import { newestFirst } from '../../../../../src/state/storage/leveldb/inspection.ts'
import { listInSteps, namesIn } from '../../../../../src/state/storage/leveldb/listing.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

const pathsIn = (directory: string, pattern: RegExp) =>
  readdirSync(directory)
    .filter((name) => pattern.test(name))
    .sort()
    .map((name) => join(directory, name))

test('a directory is listed in steps', async (t) => {
  const directory = tempDir(t)
  for (let at = 0; at < 1_100; at += 1) writeFileSync(join(directory, `${at}`), '')
  assert.equal((await Array.fromAsync(listInSteps(directory, /0$/))).length, 3)
  assert.equal(new Set(await namesIn(directory, /0$/)).size, 110)
})

test('a scan of the tables resumes with the one that it had not finished', () => {
  const tables = new Map(
    [9, 100, 20, 3].map((number) => [number, { sizeBytes: 1, firstKey: Uint8Array.of() }]),
  )
  const scan = { from: 0, onStep: (from: number) => void Object.assign(scan, { from }) }
  assert.deepEqual([...newestFirst(tables, { ...scan }).take(3)], [100, 20, 9])
  assert.deepEqual([...newestFirst(tables, { ...scan })], [9, 3])
})

test('the scrub tells compacted tables from a missing one while the manifest grows', async (t) => {
  const directory = tempDir(t)
  const store = await LevelStore.open(directory)
  defer(t, () => store.close())
  // The manifest names each table's keys, so its edits span several blocks.
  const rewrite = async (first: number) => {
    await store.write([{ type: 'put', key: new Uint8Array(9_000).fill(first), value: Uint8Array.of(1) }], {
      sync: true,
    })
    await store.compact({ gte: Uint8Array.of(first), lt: Uint8Array.of(first + 1) })
  }
  const keys = [0x84, 0x82, 0x80, 0x7e, 0x7c]
  for (const key of keys) await rewrite(key)
  const [oldest = ''] = pathsIn(directory, /\.ldb$/)
  rmSync(oldest)
  const found: string[] = []
  let done = 0
  const onStep = (_: number, count: number) => {
    done = count
  }
  for await (const finding of store.scrubFiles(Infinity, { from: 0, onStep })) {
    if (finding !== undefined) found.push(finding.path)
    const next = keys.length - done - 2
    if (next > 0) await rewrite(keys[next] ?? 0)
  }
  assert.deepEqual(found, [oldest])
})

test('a damaged log counts as having lost writes only if later ones survive', async (t) => {
  for (const damaged of [0, 1, 2]) {
    const directory = tempDir(t)
    const store = await LevelStore.open(directory)
    const [log = ''] = pathsIn(directory, /\.log$/)
    const starts: number[] = []
    for (const at of [0, 1, 2]) {
      starts.push(statSync(log).size)
      await store.write([{ type: 'put', key: Uint8Array.of(0x80, at), value: new Uint8Array(70_000) }], {
        sync: true,
      })
    }
    await store.close()
    const start = (starts[damaged] ?? 0) + 100
    writeFileSync(log, readFileSync(log).fill(7, start, start + 20))
    const again = await LevelStore.open(directory)
    const found = [
      again.droppedBytes > 0,
      again.get(Uint8Array.of(0x80, 2)) !== undefined,
      again.hasLostWrites,
    ]
    await again.close()
    assert.deepEqual(found, [true, damaged < 2, damaged < 2])
  }
})
