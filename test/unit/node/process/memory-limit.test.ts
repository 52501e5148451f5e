import assert from 'node:assert/strict'
import { totalmem } from 'node:os'
import { test } from 'node:test'
import { loadSettings } from '../../../../src/state/home/config.ts'
import {
  budgetShare,
  fittedConfig,
  memoryProblem,
  memoryView,
} from '../../../../src/node/process/memory-limit.ts'
import { tempDir } from '../../../support/scope.ts'

const MiB = 1024 * 1024

test('the default budgets shrink below 1 GB, and a pool size that the operator has set stays', (t) => {
  const home = tempDir(t)
  const poolAt = (limit: number, env = {}) =>
    fittedConfig(loadSettings({ home, env }), limit).poolMaxBytes / MiB
  const limits = [2 ** 40, 1e9, 768 * MiB, 512 * MiB, 128 * MiB]
  assert.deepEqual(
    limits.map((limit) => budgetShare(limit).toFixed(2)),
    ['1.00', '1.00', '0.73', '0.37', '0.25'],
  )
  assert.deepEqual(
    limits.map((limit) => Math.round(poolAt(limit))),
    [256, 256, 188, 128, 128],
  )
  assert.equal(poolAt(512 * MiB, { DISEQ_POOL_MAX_BYTES: String(256 * MiB) }), 256)
})

test('warns of settings that cannot fit, and not of the defaults from 512 MiB up', (t) => {
  const settings = loadSettings({ home: tempDir(t), env: {} })
  const problemAt = (limit: number, change = {}) =>
    memoryProblem({ ...fittedConfig(settings, limit), ...change }, limit)
  for (const limit of [512e6, 512 * MiB, 768 * MiB, 1e9]) assert.equal(problemAt(limit), undefined)
  assert.match(problemAt(256 * MiB) ?? '', /its limit is 256 MiB, but a node needs 512 MiB/)
  assert.match(problemAt(1024 * MiB, { poolMaxBytes: 1024 * MiB }) ?? '', /need 2106 MiB; lower them/)
})

test('the memory in use follows what the process touches', () => {
  const { usedBytes, limitBytes } = memoryView()
  const touched = Buffer.alloc(64 * MiB, 1)
  assert.ok(usedBytes > 0 && memoryView().usedBytes > touched.length)
  assert.ok(usedBytes < limitBytes && limitBytes <= totalmem())
})
