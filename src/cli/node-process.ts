// Arguments and environment for spawning the nodes of a local network, and how they are stopped. Some memory settings
// can only be set from outside the process.
import type { ChildProcess } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Caps the young generation. Together with the setting below, this saves a third of a busy node's memory. With 16 or
 *  32 MiB, four nodes on two cores are up to 10% faster on one machine, slower on another, and use 40 MiB more.
 *  `--single-threaded-gc` only moves the GC work to the main thread. */
const memoryFlags = ['--max-semi-space-size=8']
/** By default, glibc gives each thread its own arena and never reuses freed memory across arenas, which wastes a
 *  seventh of a busy node's memory. */
const memoryEnvironment = { MALLOC_ARENA_MAX: '1' }

/** Arguments for `process.execPath` that start the node in `home`.
 *  @param flags for Node itself.
 *  @param main the program's entry point; defaults to this program's. */
export function nodeArguments(home: string, flags: readonly string[] = [], main = mainFileHere()): string[] {
  return [...memoryFlags, ...flags, main, 'start', '--home', home, '--log-format', 'json']
}

function mainFileHere(): string {
  const here = fileURLToPath(import.meta.url)
  return fileURLToPath(new URL(`./main${extname(here)}`, import.meta.url))
}

/** Adds the memory settings to `env`, which takes precedence. */
export function nodeEnvironment(env: Readonly<Record<string, string | undefined>>): NodeJS.ProcessEnv {
  return { ...memoryEnvironment, ...env }
}

/** Stops a process gracefully, and kills it after the timeout. Resolves with whether it had to be killed. */
export function stopProcess(child: ChildProcess, timeoutMs = 30_000): Promise<boolean> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(false)
  return new Promise((resolve) => {
    let isKilled = false
    const timer = setTimeout(() => {
      isKilled = child.kill('SIGKILL')
    }, timeoutMs)
    child.once('exit', () => {
      clearTimeout(timer)
      resolve(isKilled)
    })
    child.kill('SIGTERM')
  })
}
