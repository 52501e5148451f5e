import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { watchDatabaseSize } from '../../../../../src/node/process/metrics/database-size.ts'
import { NodeMetrics } from '../../../../../src/node/process/metrics/node-metrics.ts'
import { defer, tempDir } from '../../../../support/scope.ts'
import { waitFor } from '../../../../support/wait.ts'

test('the database is measured in steps, and less often as it grows', async () => {
  const counts = [3, 2_000]
  const sizes: number[] = []
  const pausesMs: number[] = []
  const stop = watchDatabaseSize({
    async *fileSizes() {
      yield* Array<number>(counts[sizes.length] ?? 0).fill(2)
    },
    onSize: (sizeBytes) => sizes.push(sizeBytes) === counts.length && stop(),
    pause: async (ms) => void pausesMs.push(ms),
  })
  await waitFor('two results', () => sizes.length === 2)
  assert.deepEqual(sizes, [6, 4_000])
  assert.deepEqual(pausesMs, [15_000, ...Array(20).fill(20), 20_000])
})

test('a scrape omits the size until it is known, and does not wait for it', async (t) => {
  const directory = tempDir(t)
  writeFileSync(join(directory, 'table'), 'abc')
  const metrics = new NodeMetrics()
  defer(t, metrics.watchDatabase(directory))
  const size = async () => /^diseq_storage_database_size_bytes (\d+)/m.exec(await metrics.text())?.[1]
  assert.equal(await size(), undefined)
  assert.equal(await waitFor('a size', size), '3')
})
