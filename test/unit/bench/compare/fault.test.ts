import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyFault, launcherOf } from '../../../../bench/compare/fault.ts'
import { spawn } from '../../../support/spawn.ts'

test('only the first validator is slow or dead, and the load goes to the others', async (t) => {
  const slow = { kind: 'slow', writeDelayMs: 500 }
  assert.match(launcherOf(slow, 0).join(' '), /^strace .*delay_exit=500000$/)
  assert.deepEqual(
    [launcherOf(slow, 1), launcherOf({ kind: 'dead' }, 0), launcherOf(undefined, 0)],
    [[], [], []],
  )

  const first = spawn(t, process.execPath, ['-e', 'setInterval(() => {}, 1e6)'])
  const other = { name: 'node1', pid: process.pid }
  const all = { nodes: ['a', 'b'], processes: [{ name: 'node0', pid: first.process.pid }, other] }
  assert.deepEqual(applyFault(undefined, all), all)
  for (const fault of [slow, { kind: 'dead' }])
    assert.deepEqual(applyFault(fault, all), { nodes: ['b'], processes: [other] })
  assert.equal(await first.ended, 'SIGKILL')
})
