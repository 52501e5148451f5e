import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { Level } from 'level'
import type { CheckProgress } from '../../../../../src/state/storage/index.ts'
import {
  compactRange,
  type Database,
  openLevel,
  repairAllFiles,
} from '../../../../../src/state/storage/leveldb/database.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

/** A database of four tables of one size, whose check was interrupted after two. */
async function halfChecked(t: TestContext) {
  const directory = tempDir(t)
  const level: Database = new Level(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    compression: false,
  })
  for (const key of [1, 2, 3, 4]) {
    await level.put(Uint8Array.of(key), new Uint8Array(100))
    await compactRange(level, { gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  }
  await level.close()
  const tables = readdirSync(directory)
    .filter((name) => name.endsWith('.ldb'))
    .sort()
  const pathOf = (at: number) => join(directory, tables[at] ?? assert.fail())
  const interrupt = ({ doneBytes, totalBytes }: CheckProgress) => {
    if (2 * doneBytes >= totalBytes) throw new Error('interrupted')
  }
  await assert.rejects(repairAllFiles(directory, { stepBytes: 1, onProgress: interrupt }), /interrupted/)
  const damage = (at: number) => writeFileSync(pathOf(at), readFileSync(pathOf(at)).fill(1, 20, 21))
  const start = async () => {
    const shares: number[] = []
    const onProgress = ({ doneBytes, totalBytes }: CheckProgress) => shares.push(doneBytes / totalBytes)
    const { database, findings } = await openLevel(directory, {
      maxOpenFiles: 100,
      tableBytesMax: 0,
      stepBytes: 1,
      onProgress,
    })
    await database.close()
    return { shares, repaired: findings.map(({ path }) => path) }
  }
  return { directory, pathOf, damage, start }
}

describe('a check of all tables', () => {
  it('resumes after an interruption, with the first table that it has not verified', async (t) => {
    const { pathOf, damage, start } = await halfChecked(t)
    damage(2)
    assert.deepEqual(await start(), { shares: [0.5, 0.75, 1], repaired: [pathOf(2)] })
    assert.deepEqual((await start()).shares, [])
  })

  it('starts with the oldest table after one that finished', async (t) => {
    const { directory, pathOf, damage, start } = await halfChecked(t)
    await start()
    writeFileSync(join(directory, 'starting'), '')
    damage(0)
    assert.deepEqual((await start()).repaired, [pathOf(0)])
  })

  it('skips nothing if its saved progress is damaged', async (t) => {
    const { directory, start } = await halfChecked(t)
    const path = join(directory, 'verified')
    writeFileSync(path, `9${readFileSync(path)}`)
    assert.deepEqual((await start()).shares, [0, 0.25, 0.5, 0.75, 1])
  })

  it('reports a lost table every time', async (t) => {
    const { directory, pathOf } = await halfChecked(t)
    rmSync(pathOf(2))
    for (const _ of [1, 2]) assert.equal((await repairAllFiles(directory, { stepBytes: 1 }))[0]?.isLost, true)
  })

  it('refuses a database that is in use', async (t) => {
    const directory = tempDir(t)
    const { database } = await openLevel(directory, { maxOpenFiles: 100 })
    defer(t, () => database.close())
    await assert.rejects(repairAllFiles(directory, {}), { code: 'home-locked' })
  })
})
