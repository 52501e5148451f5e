import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { heapFlagsFor } from '../../../src/cli/heap-settings.ts'

test('this Node knows every flag that a node sets for it', () => {
  const known = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })
  for (const flag of heapFlagsFor(process.versions.v8, [], 1))
    assert.ok(known.includes(`${flag.replace('--no-', '--').split('=')[0]} (`), flag)
})

test('other versions of V8 get no flag, and the flags of the operator win', () => {
  assert.equal(heapFlagsFor('14.6.202', [], 1).length, 4)
  assert.deepEqual(heapFlagsFor('12.4.254', [], 1), [])
  const own = [
    '--no-external-memory-accounted-in-global-limit',
    '--allocation-site-pretenuring',
    '--heap_growing_percent=50',
    '--no-optimize-gc-for-battery',
  ]
  assert.deepEqual(heapFlagsFor('14.6.202', own, 1), [])
})

test('only a machine with a single core limits the collector to one thread', () => {
  const isLimited = (cores) => heapFlagsFor('14.6.202', [], cores).includes('--optimize-gc-for-battery')
  assert.deepEqual([1, 2, 64].map(isLimited), [true, false, false])
})

test('the heap may grow by 150% between collections, and by 120% on a single core', () => {
  const growthOf = (cores) => /growing-percent=(\d+)/.exec(heapFlagsFor('14.6.202', [], cores).join())?.[1]
  assert.deepEqual([1, 2, 64].map(growthOf), ['120', '150', '150'])
})
