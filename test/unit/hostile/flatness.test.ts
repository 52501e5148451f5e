import assert from 'node:assert/strict'
import { test } from 'node:test'
import { judgeOpenFiles, judgePeak, judgeResidentMemory, type Sample } from '../../hostile/flatness.ts'

const mebibyte = 2 ** 20

/** One sample a second, with the given memory and files. */
function samples(at: (second: number) => Partial<Sample>, seconds = 900): Sample[] {
  return Array.from({ length: seconds }, (_, second) => ({
    atMs: second * 1_000,
    pid: 1,
    memoryBytes: 100 * mebibyte,
    openFiles: 40,
    ...at(second),
  }))
}

const resultsOf = (all: readonly Sample[]) => [judgeResidentMemory(all).result, judgeOpenFiles(all).result]
const rising = (second: number) => ({ memoryBytes: (100 + second) * mebibyte, openFiles: 40 + second })

test('values that rise and fall are flat', () => {
  const waves = samples((second) => ({
    memoryBytes: (100 + (second % 60)) * mebibyte,
    openFiles: 40 + (second % 10),
  }))
  assert.deepEqual(resultsOf(waves), ['pass', 'pass'])
})

test('memory and open files that keep rising are not flat', () => {
  assert.deepEqual(judgeResidentMemory(samples(rising)), {
    result: 'fail',
    text: 'resident memory went from 550 MiB to 850 MiB',
  })
  assert.deepEqual(judgeOpenFiles(samples(rising)), {
    result: 'fail',
    text: 'open files went from 490 to 790',
  })
})

test('the first third does not count', () => {
  const step = samples((second) => ({ memoryBytes: (second < 300 ? 10 : 200) * mebibyte }))
  assert.equal(judgeResidentMemory(step).result, 'pass')
})

test('the warm-up of a process that restarted late is not a leak, but steady growth after it is', () => {
  const restartSecond = 290
  const resultOf = (leakPerSecond: number) => {
    const restarted = samples((second) => {
      const uptime = second - restartSecond
      const mebibytes = 70 + 200 * Math.min(1, uptime / 330) + leakPerSecond * uptime
      return uptime < 0 ? {} : { pid: 2, memoryBytes: mebibytes * mebibyte }
    })
    return judgeResidentMemory(restarted).result
  }
  assert.deepEqual([resultOf(0), resultOf(0.6)], ['pass', 'fail'])
})

test('the last value that passes, and the first that does not', () => {
  const endingAt = (mebibytes: number, openFiles: number) =>
    samples((second) => (second < 600 ? {} : { memoryBytes: mebibytes * mebibyte, openFiles }))
  assert.deepEqual(resultsOf(endingAt(152, 56)), ['pass', 'pass'])
  assert.deepEqual(resultsOf(endingAt(153, 57)), ['fail', 'fail'])
  assert.equal(judgePeak(endingAt(1_024, 40)).result, 'pass')
  assert.equal(judgePeak(endingAt(1_025, 40)).result, 'fail')
})

test('a process of less than ten minutes gets no verdict on its memory, but one on its files', () => {
  assert.deepEqual(resultsOf(samples(rising, 601)), ['fail', 'fail'])
  assert.deepEqual(resultsOf(samples(rising, 600)), ['none', 'fail'])
})

test('a process that has just started, or was not seen, gets no verdict', () => {
  assert.deepEqual(resultsOf(samples((second) => ({ pid: second < 880 ? 1 : 2 }))), ['none', 'none'])
  assert.deepEqual([...resultsOf([]), judgePeak([]).result], ['none', 'none', 'none'])
})
