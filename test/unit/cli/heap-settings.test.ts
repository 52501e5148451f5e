import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { heapFlagsFor } from '../../../src/cli/heap-settings.ts'

test('this Node knows every flag that a node sets for it', () => {
  const known = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })
  for (const flag of heapFlagsFor(process.versions.v8, [], 1))
    assert.ok(known.includes(`${flag.split('=')[0].replace('--no-', '--')} (`), flag)
})

test('other versions of V8 get no flag, and the flags of the operator win', () => {
  assert.equal(heapFlagsFor('14.6.202', [], 1).length, 3)
  assert.deepEqual(heapFlagsFor('12.4.254', [], 1), [])
  const own = [
    '--no-external-memory-accounted-in-global-limit',
    '--heap_growing_percent=50',
    '--concurrent-marking',
  ]
  assert.deepEqual(heapFlagsFor('14.6.202', own, 1), [])
})

test('only a machine with fewer than four cores does without marking threads', () => {
  const isStepwise = (cores) => heapFlagsFor('14.6.202', [], cores).includes('--no-concurrent-marking')
  assert.deepEqual([1, 3, 4, 64].map(isStepwise), [true, true, false, false])
})

test('a collection in progress is finished before the marking threads are turned off', (context) => {
  if (!heapFlagsFor(process.versions.v8, [], 1).length) return context.skip('this Node gets no flags')
  const program = `
    import { writeSync } from 'node:fs'
    import os from 'node:os'
    import { syncBuiltinESMExports } from 'node:module'
    os.availableParallelism = () => 1
    syncBuiltinESMExports()
    const { applyHeapSettings } = await import('${new URL('../../../src/cli/heap-settings.ts', import.meta.url)}')
    const kept = []
    const churn = () => { for (let at = 0; at < 600_000; at++) kept[at % 200_000] = { at, list: [at] } }
    churn()
    applyHeapSettings()
    writeSync(1, 'applied')
    churn()
    churn()
    churn()`
  const flags = ['--stress-incremental-marking', '--trace-gc', '--input-type=module']
  const output = execFileSync(process.execPath, [...flags, '--eval', program], {
    encoding: 'utf8',
    maxBuffer: 2 ** 26,
  })
  const [before, after] = output.split('applied')
  assert.match(before.trim().split('\n').at(-1), /Mark-Compact.* testing/)
  assert.match(after, /Mark-Compact/)
})
