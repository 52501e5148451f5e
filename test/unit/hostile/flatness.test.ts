import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Flatness,
  flatnessOf,
  growthOf,
  memoryUptimeMinMs,
  type Sample,
} from '../../hostile/flatness.ts'

const mebibyte = 2 ** 20
const runMs = 900_000

/** One sample a second, with the given memory and files. */
function samples(at: (second: number) => Partial<Sample>): Sample[] {
  return Array.from({ length: runMs / 1_000 }, (_, second) => ({
    atMs: second * 1_000,
    pid: 1,
    memoryBytes: 100 * mebibyte,
    openFiles: 40,
    ...at(second),
  }))
}

test('values that rise and fall are flat', () => {
  const flatness = flatnessOf(
    samples((second) => ({ memoryBytes: (100 + (second % 60)) * mebibyte, openFiles: 40 + (second % 10) })),
  )
  assert.ok(flatness !== undefined)
  assert.deepEqual(growthOf(flatness), [])
})

test('memory and open files that keep rising are not flat', () => {
  const leaking = (perSecond: Partial<Record<'memoryBytes' | 'openFiles', number>>) =>
    flatnessOf(
      samples((second) => ({
        memoryBytes: 100 * mebibyte + second * (perSecond.memoryBytes ?? 0),
        openFiles: 40 + Math.floor(second * (perSecond.openFiles ?? 0)),
      })),
    ) as Flatness
  assert.match(growthOf(leaking({ memoryBytes: mebibyte })).join(), /^memory grew from 550 MiB to 850 MiB$/)
  assert.match(growthOf(leaking({ openFiles: 0.5 })).join(), /^open files grew from \d+ to \d+$/)
})

test('values that start high and fall are flat, and the first third does not count', () => {
  const flatness = flatnessOf(samples((second) => ({ memoryBytes: (second < 300 ? 10 : 200) * mebibyte })))
  assert.ok(flatness !== undefined)
  assert.deepEqual(growthOf(flatness), [])
})

test('the warm-up of a process that restarted late is not a leak, but steady growth after it is', () => {
  const restartSecond = 290
  const growth = (leakPerSecond: number) => {
    const restarted = samples((second) => {
      const uptime = second - restartSecond
      const mebibytes = 70 + 200 * Math.min(1, uptime / 330) + leakPerSecond * uptime
      return uptime < 0 ? {} : { pid: 2, memoryBytes: mebibytes * mebibyte }
    })
    return growthOf(flatnessOf(restarted) as Flatness)
  }
  assert.deepEqual(growth(0), [])
  assert.match(growth(0.6).join(), /^memory grew/)
})

test('the last value that passes, and the first that does not', () => {
  const files = (last: number): Flatness => ({ uptimeMs: runMs, memoryBytes: [0, 0], openFiles: [40, last] })
  assert.deepEqual(growthOf(files(56)), [])
  assert.equal(growthOf(files(57)).length, 1)
  const memory = (last: number): Flatness => ({
    uptimeMs: runMs,
    memoryBytes: [100 * mebibyte, last * mebibyte],
    openFiles: [0, 0],
  })
  assert.deepEqual(growthOf(memory(152)), [])
  assert.equal(growthOf(memory(153)).length, 1)
})

test('memory is not judged of a run in which the heap still grows to its size', () => {
  const growing: Flatness = {
    uptimeMs: memoryUptimeMinMs,
    memoryBytes: [100 * mebibyte, 300 * mebibyte],
    openFiles: [40, 60],
  }
  assert.equal(growthOf(growing).length, 2)
  assert.match(
    growthOf({ ...growing, uptimeMs: memoryUptimeMinMs - 1 }).join(),
    /^open files grew from 40 to 60$/,
  )
})

test('a process that has just started, or was not seen, is no witness', () => {
  assert.equal(flatnessOf([]), undefined)
  assert.equal(flatnessOf(samples((second) => ({ pid: second < 880 ? 1 : 2 }))), undefined)
})
