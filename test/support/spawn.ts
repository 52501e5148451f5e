// Child processes that end with their test.
import assert from 'node:assert/strict'
import { type ChildProcess, type SpawnOptions, spawn as spawnProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { defer, type TestScope } from './scope.ts'
import { testSeed } from './seed.ts'
import { attachLog, waitFor } from './wait.ts'

/** This process's environment without settings for nodes. All children share one compile cache. */
export const childEnvironment: NodeJS.ProcessEnv = {
  NODE_COMPILE_CACHE: fileURLToPath(new URL('../../node_modules/.cache/compiled', import.meta.url)),
  // Otherwise Python iterates over a set of strings in a different order in each run.
  PYTHONHASHSEED: String(testSeed >>> 0),
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('DISEQ_'))),
}
const stopTimeoutMs = 60_000

export class Child {
  readonly process: ChildProcess
  /** Resolves with the exit code or signal once the process has exited and its output is complete. */
  readonly ended: Promise<number | string>
  out = ''
  err = ''
  /** Both streams, in order of arrival. */
  output = ''
  isRunning = true

  constructor(child: ChildProcess) {
    this.process = child
    for (const [name, stream] of [['out', child.stdout] as const, ['err', child.stderr] as const])
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this[name] += text
        this.output += text
      })
    // A program need not read its input.
    child.stdin?.on('error', () => undefined)
    this.ended = new Promise((resolve, reject) => {
      child.once('error', reject)
      child.once('close', (code, signal) => {
        this.isRunning = false
        resolve(signal ?? code ?? 0)
      })
    })
  }

  /** Resolves with the first match in the output. Fails at once if the process ends without one. */
  waitForOutput(pattern: RegExp): Promise<RegExpExecArray> {
    return waitFor(`the output matches ${pattern}`, () => {
      const match = pattern.exec(this.output)
      assert(
        match !== null || this.isRunning,
        `the process ended without printing ${pattern}:\n${this.output}`,
      )
      return match
    })
  }

  /** Sends a signal, and SIGKILL if that does not end the process. Resolves like `ended`. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | string> {
    const { process: child } = this
    child.kill(signal)
    // The test may have frozen it.
    child.kill('SIGCONT')
    const timer = setTimeout(() => {
      child.kill('SIGKILL')
      // Its own children may hold the pipes open.
      for (const stream of child.stdio) stream?.destroy()
    }, stopTimeoutMs)
    return this.ended.finally(() => clearTimeout(timer))
  }
}

/** Starts a program and collects its output. It is stopped when the test ends. */
export function spawn(
  scope: TestScope,
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): Child {
  let child: Child | undefined
  // First, because this throws if the test is over.
  defer(scope, () => child?.isRunning && child.stop())
  const started = new Child(spawnProcess(command, args, { env: childEnvironment, ...options }))
  child = started
  const log = () => `--- ${[command, ...args].join(' ')}\n${started.output.slice(-3_000)}`
  attachLog(() => (started.process.exitCode === 0 ? '' : log()), scope)
  return started
}

/** Runs a program to its end, without input. `code` is null if a signal ended it. @throws if it cannot be started. */
export async function runProgram(
  scope: TestScope,
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): Promise<{ readonly code: number | null; readonly out: string; readonly err: string }> {
  const child = spawn(scope, command, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options })
  await child.ended
  return { code: child.process.exitCode, out: child.out, err: child.err }
}
