// The CPU seconds of each test file when it runs alone, as `--record` has measured them.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './paths.mjs'

const path = join(root, 'test', 'cpu-seconds.json')

/** @type {Record<string, number>} */
const times = JSON.parse(readFileSync(path, 'utf8'))

/** Zero for a file that is newer than the record. @param {string} file its path from the root. */
export function cpuSecondsOf(file) {
  return times[file] ?? 0
}

/** Stores new measurements, and forgets files that are gone. @param {Map<string, number>} measured */
export function recordTimes(measured) {
  const rounded = [...measured].map(([file, seconds]) => [file, Math.round(10 * seconds) / 10])
  const entries = Object.entries({ ...times, ...Object.fromEntries(rounded) })
    .filter(([file, seconds]) => Number.isFinite(seconds) && existsSync(join(root, file)))
    .sort(([a], [b]) => (a < b ? -1 : 1))
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`)
}
