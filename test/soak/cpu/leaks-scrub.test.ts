// The leak check samples a node at any moment, so the scrub may be in the middle of a file.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { writeHeapSnapshot } from 'node:v8'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { kinds } from '../../../src/state/storage/keys.ts'
import { wholeScan } from '../../../src/util/progress.ts'
import { sizeOfHeap } from '../../hostile/heap-snapshot.ts'
import { defer, tempDir } from '../../support/scope.ts'

/** Each step holds over a megabyte. The test runner's own table of promises grows by up to 300 KB. */
const countedMaxBytes = 500_000

test('what a paused scrub holds is not counted as a leak', async (t) => {
  const store = await LevelStore.open(tempDir(t))
  defer(t, () => store.close())
  const write = () =>
    store.write(
      Array.from({ length: 600 }, (_, at) => ({
        type: 'put' as const,
        key: Uint8Array.of(kinds.batchPosition, at >> 8, at),
        // Incompressible, so that a table is as large as the log.
        value: createHash('shake256', { outputLength: 2_500 }).update(`${at}`).digest(),
      })),
      { sync: true },
    )
  const path = join(tempDir(t), 'heap')
  const sample = async () => {
    // As in a pause, nothing of the last step is on the stack.
    await nextTurn()
    return sizeOfHeap(JSON.parse(readFileSync(writeHeapSnapshot(path), 'utf8')))
  }
  /** Samples each step, up to the second one in the generator `holder`. Its first may come before it reads. */
  const assertNotCounted = async (holder: string, steps: AsyncIterable<unknown>) => {
    const before = (await sample()).unboundedBytes
    let pauses = 0
    for await (const _ of steps) {
      const { unboundedBytes, byHolder } = await sample()
      assert.ok(unboundedBytes - before < countedMaxBytes, `${holder}: ${unboundedBytes - before} bytes`)
      if (byHolder.has(holder) && ++pauses === 2) return
    }
    assert.fail(`the scrub paused ${pauses} times in ${holder}`)
  }

  await write()
  await assertNotCounted('inspectLogs', store.scrubFiles())
  await store.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) })
  await assertNotCounted('inspectTables', store.scrubFiles())
  const from = kinds.batchPosition * 2 ** 40
  await assertNotCounted('#differencesFrom', store.differences({ ...wholeScan, from }))
})
