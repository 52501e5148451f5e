import assert from 'node:assert/strict'
import { cp, readdir, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, describe, it } from 'node:test'
import { LevelStore, type StorageError } from '../../../../src/state/storage/index.ts'
import { tempDir } from '../../../support/scope.ts'

const parent = tempDir()

let directory = ''
let count = 0
beforeEach(() => {
  count += 1
  directory = join(parent, String(count), 'database')
})

const key = Uint8Array.of(1)
const value = Uint8Array.of(2, 3)
const put = { type: 'put', key, value } as const

async function writeSomething(): Promise<void> {
  const store = await LevelStore.open(directory)
  await store.write([put], { sync: true })
  await store.close()
}

/** Half a megabyte, with the same keys each time. */
function manyPuts(): (typeof put)[] {
  return Array.from({ length: 1_000 }, (_, at) => {
    const wide = new Uint8Array(500).fill(at)
    return { ...put, key: Uint8Array.of(at >> 8, at & 0xff), value: wide }
  })
}

describe('LevelStore', () => {
  it('keeps what was written over a close', async () => {
    await writeSomething()

    const store = await LevelStore.open(directory)
    assert.deepEqual(store.get(key), value)
    await store.close()
  })

  it('refuses a home that is open already, and takes it once that is closed', async () => {
    const first = await LevelStore.open(directory)

    await assert.rejects(LevelStore.open(directory), { name: 'StorageError', code: 'home-locked' })

    await first.close()
    await (await LevelStore.open(directory)).close()
  })

  it('refuses a home whose file CURRENT is garbage', async () => {
    await writeSomething()
    await writeFile(join(directory, 'CURRENT'), 'garbage')

    await assert.rejects(LevelStore.open(directory), { name: 'StorageError', code: 'corrupted' })
  })

  it('refuses a home without its file CURRENT instead of starting an empty one there', async () => {
    await writeSomething()
    const current = join(directory, 'CURRENT')
    const content = await readFile(current)
    await rm(current)

    await assert.rejects(LevelStore.open(directory), { name: 'StorageError', code: 'corrupted' })

    await writeFile(current, content)
    const store = await LevelStore.open(directory)
    assert.deepEqual(store.get(key), value)
    await store.close()
  })

  it('refuses a home whose manifest is gone or damaged', async () => {
    await writeSomething()
    const manifest = (await readFile(join(directory, 'CURRENT'), 'utf8')).trim()
    const content = await readFile(join(directory, manifest))
    await writeFile(join(directory, manifest), content.subarray(0, 5))
    await assert.rejects(LevelStore.open(directory), { name: 'StorageError', code: 'corrupted' })

    await rm(join(directory, manifest))
    await assert.rejects(LevelStore.open(directory), { name: 'StorageError', code: 'corrupted' })
  })

  it('says of a write that a damaged table stopped that the database is damaged, not that the disk is full', async () => {
    const first = await LevelStore.open(directory)
    await first.write(manyPuts(), { sync: false })
    await first.close()
    // Opening turns the log into a table.
    const store = await LevelStore.open(directory)
    const [table] = (await readdir(directory)).filter((name) => name.endsWith('.ldb'))
    assert.ok(table !== undefined)
    const content = await readFile(join(directory, table))
    content.fill(0xff, 0, content.length >> 1)
    await writeFile(join(directory, table), content, { flag: 'r+' })

    // LevelDB merges in a thread of its own, and other processes affect when.
    const writeUntilMerged = async () => {
      for (let round = 0; round < 1_000; round++) await store.write(manyPuts(), { sync: false })
    }
    await assert.rejects(writeUntilMerged(), {
      name: 'StorageError',
      code: 'corrupted',
      message: /Corruption: [^?]*$/,
    })
    await store.close()
  })

  it('opens a home that a crash left before anything was in it', async () => {
    await (await LevelStore.open(directory)).close()
    for (const name of await readdir(directory)) {
      if (name === 'CURRENT' || name.endsWith('.log')) await rm(join(directory, name))
    }

    await (await LevelStore.open(directory)).close()
  })

  it('loses whole writes only, the last ones first, wherever its log was cut', async () => {
    const store = await LevelStore.open(directory)
    const twoPuts = (number: number) => [
      { type: 'put', key: Uint8Array.of(1, number), value: new Uint8Array(100).fill(number) } as const,
      { type: 'put', key: Uint8Array.of(2, number), value: Uint8Array.of(number) } as const,
    ]
    for (const number of [0, 1, 2]) await store.write(twoPuts(number), { sync: true })
    await store.close()
    const name = (await readdir(directory)).find((file) => file.endsWith('.log')) ?? ''
    const log = await readFile(join(directory, name))

    let fewest = 3
    for (let size = log.length; size > 0; size -= 13) {
      const cut = join(parent, `${count}-${size}`)
      await cp(directory, cut, { recursive: true })
      await truncate(join(cut, name), size)
      const reopened = await LevelStore.open(cut)
      const found = [0, 1, 2].map((number) =>
        twoPuts(number).map((put) => reopened.get(put.key) !== undefined),
      )
      await reopened.close()
      for (const [first, second] of found) assert.equal(first, second, `half a write at ${size} bytes`)
      const whole = found.filter(([first]) => first).length
      assert.deepEqual(
        found.map(([first]) => first),
        [0, 1, 2].map((number) => number < whole),
      )
      assert.ok(whole <= fewest)
      fewest = whole
    }
    assert.equal(fewest, 0)
  })

  it('says so where the folder cannot be made', async () => {
    await writeFile(join(parent, 'file'), '')

    await assert.rejects(LevelStore.open(join(parent, 'file', 'database')), {
      name: 'StorageError',
      code: 'open-failed',
    })
  })

  it('fails a write that the disk does not take', async () => {
    const store = await LevelStore.open(directory)
    // Without its folder the current log file can still grow, but a new one cannot be made.
    await rm(directory, { recursive: true })
    const large = new Uint8Array(1 << 20)
    const fill = async () => {
      for (let number = 0; number < 40; number += 1) {
        await store.write([{ type: 'put', key: Uint8Array.of(number), value: large }], { sync: true })
      }
    }

    await assert.rejects(fill(), { name: 'StorageError', code: 'write-failed' })
    await store.close()
  })

  it('takes nothing more after a write that failed, though there is room again, and tells of it once', async () => {
    const failures: StorageError[] = []
    const store = await LevelStore.open(directory, (error) => failures.push(error))
    await store.write([put], { sync: true })
    const aside = `${directory}-aside`
    await rename(directory, aside)
    const large = { ...put, value: new Uint8Array(1 << 20) }
    const fill = async () => {
      for (let number = 0; number < 40; number += 1) await store.write([large], { sync: false })
    }
    await assert.rejects(fill(), { code: 'write-failed' })
    await rename(aside, directory)

    await assert.rejects(store.write([put], { sync: true }), { code: 'write-failed' })
    await assert.rejects(store.pages.append({ firstId: 0, bytes: new Uint8Array(8) }), {
      code: 'write-failed',
    })
    assert.equal(store.get(key)?.length, large.value.length)
    assert.equal(failures.length, 1)
    await store.close()
  })

  it('tells how much of its log was damaged and left out, once', async () => {
    const store = await LevelStore.open(directory)
    assert.equal(store.droppedBytes, 0)
    for (const number of [1, 2]) await store.write([{ ...put, key: Uint8Array.of(number) }], { sync: true })
    await store.close()
    const name = (await readdir(directory)).find((file) => file.endsWith('.log')) ?? ''
    const log = await readFile(join(directory, name))
    await writeFile(join(directory, name), log.with(log.length - 1, 0xff))

    const reopened = await LevelStore.open(directory)
    assert.ok(reopened.droppedBytes > 0)
    assert.deepEqual([reopened.get(Uint8Array.of(1)), reopened.get(Uint8Array.of(2))], [value, undefined])
    await reopened.close()
    const again = await LevelStore.open(directory)
    assert.equal(again.droppedBytes, 0)
    await again.close()
  })
})
