// The CPU seconds of each test file. They decide which unit tests are quick, and which files start first.
// `node scripts/test-times.mjs LOG…` updates them from the saved output of test runs.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './paths.mjs'

const path = join(root, 'test', 'cpu-seconds.json')

/** @type {Record<string, number>} */
const times = JSON.parse(readFileSync(path, 'utf8'))

/** Undefined for a job that is newer than the record. @param {string} name a path from the root, perhaps with a suffix. */
export function cpuSecondsOf(name) {
  return times[name]
}

/** The CPU seconds of the slow files that passed in a run's output. Unit tests share processes, so their rows say little. */
export function timesIn(output) {
  const rows = output.matchAll(/^ok +[\d.]+ s wall +([\d.]+) s CPU {2}(test\/(?!unit\/).*?)\r?$/gm)
  return new Map([...rows].map(([, seconds, name]) => [name, Number(seconds)]))
}

/** Stores new measurements, and drops those of deleted files. @param {Map<string, number>} measured */
export function recordTimes(measured) {
  const rounded = [...measured].map(([name, seconds]) => [name, Math.round(10 * seconds) / 10])
  const entries = Object.entries({ ...times, ...Object.fromEntries(rounded) })
    .filter(([name, seconds]) => Number.isFinite(seconds) && existsSync(join(root, name.split(' ')[0])))
    .sort(([a], [b]) => (a < b ? -1 : 1))
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`)
}

if (process.argv[1] === import.meta.filename) {
  const logs = process.argv.slice(2).map((log) => readFileSync(log, 'utf8'))
  const measured = timesIn(logs.join('\n'))
  if (measured.size > 0) {
    recordTimes(measured)
    console.log(`Recorded ${measured.size} times in test/cpu-seconds.json.`)
  } else {
    console.error('No times found: pass a file with the output of .ci/run or another test run.')
    process.exitCode = 2
  }
}
