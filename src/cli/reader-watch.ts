// Detects when the reader of standard output exits (`diseq follow | head`). A write would fail with EPIPE, but a
// command that prints nothing for hours would not notice, and the shell would keep waiting. Node cannot watch a
// write-only pipe, but GNU `tail` can: it dies of SIGPIPE when the reader is gone, and it also exits with this
// process.
import { spawn } from 'node:child_process'
import { fstatSync } from 'node:fs'

/** Most commands finish sooner. */
const startAfterMs = 1_000

/** Calls `onGone` once the standard output pipe has no reader. Does nothing for other kinds of output, or on systems
 *  without GNU `tail`, where the next write ends the command instead. */
export function watchReader(onGone: () => void): void {
  if (!isPipe(1)) return
  const start = (): void => {
    const watcher = spawn('tail', ['-f', `--pid=${process.pid}`, '/dev/null'], {
      stdio: ['ignore', 'inherit', 'ignore'],
    })
    watcher.on('error', () => undefined)
    watcher.on('exit', (_code, signal) => {
      if (signal === 'SIGPIPE') onGone()
    })
    watcher.unref()
    process.once('exit', () => watcher.kill())
  }
  setTimeout(start, startAfterMs).unref()
}

function isPipe(descriptor: number): boolean {
  try {
    return fstatSync(descriptor).isFIFO()
  } catch {
    // The output was closed from the start.
    return false
  }
}
