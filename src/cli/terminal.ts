// A command's access to the outside. Tests pass their own.
import { watchReader } from './reader-watch.ts'
import { hasTerminal, outlivesTerminal, untilAbandoned } from './starters.ts'

export interface Terminal {
  /** Prints a line of the result to standard output. */
  print(line: string): void
  /** Prints a line about progress to standard error. */
  note(line: string): void
  /** Overwrites the last line of standard error. Does nothing if that is not a terminal. */
  progress(line: string): void
  /** Standard input. */
  input(): AsyncIterable<Uint8Array>
  readonly env: Readonly<Record<string, string | undefined>>
  /** From this call on, Ctrl-C and requests to end do not end the process. `signal` resolves with the name of the first
   *  one, or when the program that started this process is gone. `insisted` resolves when another signal follows well
   *  after it. */
  untilStopped(options?: {
    /** For work that a supervisor runs: SIGHUP does not end it, unless there is a terminal that may hang up. */
    readonly isService?: boolean
  }): { readonly signal: Promise<string>; readonly insisted: Promise<void> }
  /** For commands whose work has ended and whose output is no result: the process ends even if nobody reads the last
   *  lines, so that its supervisor sees it end. */
  endSoon?(): void
  /** Ends the process as soon as nobody reads its output any more, even if there is nothing to print. */
  endWithReader?(): void
}

// Ctrl-C reaches every process of the terminal's group, and npm and our own starter pass it on again. Signals within
// this time count as one.
const echoMs = 1_500

/** Time for a slow reader to take the last lines. */
const lastLinesMs = 2_000

/** A shell's code for a program that SIGHUP ended. Supervisors must not take this for success. */
const hangupCode = 129

export function processTerminal(): Terminal {
  let hasProgress = false
  const clearProgress = () => {
    if (hasProgress) process.stderr.write('\r\u001b[K')
    hasProgress = false
  }
  const endQuietly = () => process.exit(process.exitCode ?? 0)
  process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    // `diseq … | head` closes our output, so nobody is left to read it.
    if (code === 'EPIPE') return endQuietly()
    // The terminal hung up. Running work still ends in order.
    if (code === 'EIO') return
    process.stderr.write(
      `diseq: standard output: ${code === 'ENOSPC' ? 'the disk is full' : message}; the output is incomplete\n`,
    )
    process.exit(1)
  })
  // Without its notes a command can still print its result.
  process.stderr.on('error', () => undefined)
  const isKept = outlivesTerminal(process.env)
  if (isKept) process.on('SIGHUP', () => undefined)
  return {
    env: process.env,
    input: () => process.stdin,
    print(line) {
      clearProgress()
      process.stdout.write(`${line}\n`)
    },
    note(line) {
      clearProgress()
      process.stderr.write(`${line}\n`)
    },
    progress(line) {
      if (process.stderr.isTTY !== true) return
      hasProgress = true
      process.stderr.write(`\r\u001b[K${line}`)
    },
    untilStopped({ isService = false } = {}) {
      const signal = Promise.withResolvers<string>()
      const insisted = Promise.withResolvers<void>()
      let firstAt: number | undefined
      const onSignal = (name: string) => {
        firstAt ??= performance.now()
        signal.resolve(name)
        if (performance.now() - firstAt > echoMs) insisted.resolve()
      }
      for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, onSignal)
      if (isService && !hasTerminal()) {
        // Tools that rotate logs send it, and would end a node each night.
        process.on('SIGHUP', () => undefined)
      } else if (!isKept) {
        process.on('SIGHUP', (name) => {
          process.exitCode = hangupCode
          onSignal(name)
        })
      }
      void untilAbandoned(process.env).then(signal.resolve)
      return { signal: signal.promise, insisted: insisted.promise }
    },
    // The last lines would otherwise keep it alive until somebody reads them.
    endSoon: () => void setTimeout(() => process.exit(), lastLinesMs).unref(),
    endWithReader: () => watchReader(endQuietly),
  }
}
