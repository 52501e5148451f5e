// Finds the tests of the gate that a soak run changes. The others would only repeat what the gate has done.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from './paths.mjs'

const sources = ['test/support/seed.ts', 'test/support/extent.ts']

/** Whether a file imports the run's seed or extent, directly or through other files of test/. */
export function variesWithRun(file) {
  const reached = new Set([file])
  for (const each of reached) {
    if (sources.includes(each)) return true
    const text = readFileSync(join(root, each), 'utf8')
    for (const [, relative] of text.matchAll(/^(?:import|export|\}) (?:.* )?from '(\.[^']+)'$/gm)) {
      const imported = posix.join(posix.dirname(each), relative)
      if (imported.startsWith('test/')) reached.add(imported)
    }
  }
  return false
}
