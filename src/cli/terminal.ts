// A command's interface to standard I/O, the environment and signals. Tests substitute their own.
import { fstatSync, fsyncSync } from 'node:fs'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { UsageError } from './errors.ts'
import { endsWithinLine, writeWhole } from './output-file.ts'
import { watchReader } from './reader-watch.ts'
import { hasTerminal, outlivesTerminal, untilAbandoned } from './starters.ts'

export interface Terminal {
  /** Prints a line of the result to standard output. */
  print(line: string): void
  /** Resolves once all printed lines have left this process, to whether every one was written.
   *  @param options.isDurable if the output is a file, also waits until it is on disk. */
  flush?(options: { readonly isDurable: boolean }): Promise<boolean>
  /** For commands whose output is appended to that of earlier runs: if standard output is a file that ends within a line,
   *  as after a crash, the next line to be printed first ends that one. */
  endTornLine?(): void
  /** Prints a diagnostic line to standard error. */
  note(line: string): void
  /** Overwrites the last line of standard error. Does nothing if that is not a terminal. */
  progress(line: string): void
  /** The width of the terminal, if standard output is one. */
  readonly columns?: number | undefined
  /** Whether another program reads standard output, and may fail before it has handled the lines that it has accepted. */
  readonly isPiped?: boolean
  /** Whether standard input and standard error are both terminals, so that a person can answer a question. */
  readonly isInteractive?: boolean
  /** Standard input. */
  input(): AsyncIterable<Uint8Array>
  readonly env: Readonly<Record<string, string | undefined>>
  /** Whether the process ends with the command, which may therefore change its user for good. */
  readonly ownsProcess?: boolean
  /** Installs signal handlers, so that Ctrl-C and SIGTERM no longer terminate the process. `signal` resolves with the
   *  name of the first signal, or when the launching process exits. `forced` resolves when a second signal arrives
   *  well after the first. */
  untilStopped(options?: {
    /** For supervised services: ignore SIGHUP, unless there is a terminal that may hang up. */
    readonly isService?: boolean
  }): { readonly signal: Promise<string>; readonly forced: Promise<void> }
  /** For finished commands whose output is not a result: exits even if the last lines are never read, so that a
   *  supervisor sees the exit. */
  endSoon?(): void
  /** Exits as soon as standard output has no reader, even if there is nothing to print. */
  endWithReader?(): void
  /** Discards the output once it has no reader. By default, the next line ends the process. */
  outliveReader?(): void
  /** Runs `action` when the process exits. The exit code that it returns replaces 0. */
  onExit?(action: () => number | undefined): void
  /** Makes Ctrl-C and SIGTERM exit the process instead of killing it, so that exit handlers run. */
  exitOnSignal?(): void
}

// Ctrl-C reaches the terminal's whole process group, and npm and our start script forward it again. Signals within
// this window count as one.
const echoMs = 1_500

/** Time for a slow reader to drain the last lines. */
const lastLinesMs = 2_000

/** The shell's exit code for death by SIGHUP. Supervisors must not mistake a hangup for success. */
const hangupCode = 129

export function processTerminal(): Terminal {
  let hasProgress = false
  const clearProgress = () => {
    if (hasProgress) process.stderr.write('\r\u001b[K')
    hasProgress = false
  }
  const endQuietly = () => process.exit(process.exitCode ?? 0)
  const isFile = fstatSync(1).isFile()
  let isIncomplete = false
  let mayBeTorn = false
  let outlivesReader = false
  const onOutputError = ({ code, message }: NodeJS.ErrnoException) => {
    isIncomplete = true
    // The reader has closed the pipe, as in `diseq … | head`.
    if (code === 'EPIPE') return outlivesReader ? undefined : endQuietly()
    // The terminal hung up. Running work still shuts down gracefully.
    if (code === 'EIO' && !isFile) return
    process.stderr.write(
      `diseq: standard output: ${code === 'ENOSPC' ? 'the disk is full' : message}; the output is incomplete\n`,
    )
    process.exit(1)
  }
  process.stdout.on('error', onOutputError)
  const onWritten = (error?: Error | null) => {
    isIncomplete ||= Boolean(error)
  }
  const toFile = (write: () => void) => {
    try {
      write()
    } catch (error) {
      onOutputError(error as NodeJS.ErrnoException)
    }
  }
  // A command can still print its result if standard error fails.
  process.stderr.on('error', () => undefined)
  const isKept = outlivesTerminal(process.env)
  if (isKept) process.on('SIGHUP', () => undefined)
  return {
    env: process.env,
    ownsProcess: true,
    columns: process.stdout.columns,
    isPiped: isPiped(1),
    isInteractive: isatty(0) && isatty(2),
    input() {
      // Node would read a directory as empty input.
      if (fstatSync(0).isDirectory()) throw new UsageError('standard input is a directory')
      return process.stdin
    },
    print(line) {
      clearProgress()
      if (!isFile) return void process.stdout.write(`${line}\n`, onWritten)
      const isTorn = mayBeTorn && endsWithinLine(1)
      mayBeTorn = false
      toFile(() => writeWhole(1, `${isTorn ? '\n' : ''}${line}\n`))
      if (isTorn)
        process.stderr.write('diseq: standard output ended with an incomplete line, which is left in place\n')
    },
    endTornLine() {
      mayBeTorn = true
    },
    async flush({ isDurable }) {
      if (!isFile) await new Promise((resolve) => process.stdout.write('', resolve))
      else if (isDurable) toFile(() => fsyncSync(1))
      return !isIncomplete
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
      const forced = Promise.withResolvers<void>()
      let firstAt: number | undefined
      const onSignal = (name: string) => {
        firstAt ??= performance.now()
        signal.resolve(name)
        if (performance.now() - firstAt > echoMs) forced.resolve()
      }
      for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, onSignal)
      if (isService && !hasTerminal()) {
        // Log rotation tools send SIGHUP, which would otherwise stop the node every night.
        process.on('SIGHUP', () => undefined)
      } else if (!isKept) {
        process.on('SIGHUP', (name) => {
          process.exitCode = hangupCode
          onSignal(name)
        })
      }
      void untilAbandoned(process.env).then(signal.resolve)
      return { signal: signal.promise, forced: forced.promise }
    },
    // Otherwise, unread output would keep the process alive.
    endSoon: () => void setTimeout(() => process.exit(), lastLinesMs).unref(),
    endWithReader: () => watchReader(endQuietly),
    outliveReader() {
      outlivesReader = true
    },
    onExit(action) {
      process.once('exit', (code) => {
        const failure = action()
        if (code === 0 && failure !== undefined) process.exitCode = failure
      })
    },
    exitOnSignal() {
      for (const name of ['SIGINT', 'SIGTERM', ...(isKept ? [] : ['SIGHUP' as const])] as const)
        process.once(name, () => process.exit(128 + constants.signals[name]))
    },
  }
}

/** Node and some shells connect programs by sockets. So does systemd, but a variable names its journal, which is a log. */
function isPiped(descriptor: number): boolean {
  const stats = fstatSync(descriptor, { bigint: true })
  return (stats.isFIFO() || stats.isSocket()) && process.env.JOURNAL_STREAM !== `${stats.dev}:${stats.ino}`
}
