// Gives one process its own clock with libfaketime. Linux time namespaces change only the monotonic clock, and setting
// the machine's clock would affect every process.
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Undefined if it is not installed. */
export function fakeTimeLibrary(): string | undefined {
  const folders = ['/usr/lib', '/usr/lib64', '/usr/local/lib']
  const candidates = folders
    .filter(existsSync)
    .flatMap((folder) => [folder, ...readdirSync(folder).map((name) => join(folder, name))])
  return candidates.map((candidate) => join(candidate, 'faketime', 'libfaketime.so.1')).find(existsSync)
}

/** Environment of a process whose clock is off by the value in the file.
 *  @param library path as the process sees it, like that of the file. */
export function fakeTimeVariables(clockFile: string, library: string): Record<string, string> {
  return {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: clockFile,
    // The process notices a jump within a second. Checking each time would cost more than reading the clock.
    FAKETIME_CACHE_DURATION: '1',
    // As on a real machine, timers continue when the clock is set.
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
  }
}

/** Writes whole seconds. */
export function writeOffset(clockFile: string, offsetMs: number): void {
  const seconds = Math.round(offsetMs / 1_000)
  writeFileSync(clockFile, `${seconds < 0 ? '' : '+'}${seconds}\n`)
}
