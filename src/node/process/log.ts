// The node's logger. It writes to stderr, leaving stdout for results.
import { constants, fstatSync, openSync, readFileSync } from 'node:fs'
import type { WriteStream } from 'node:tty'
import { type Logger, pino, stdSerializers } from 'pino'
import { prettyFactory } from 'pino-pretty'
import type { NodeConfig } from '../../state/home/options.ts'
import { errorCode } from '../../util/errors.ts'

const standardError = 2
/** Buffer limit for a slow reader. Further lines are dropped. */
const waitingBytesMax = 256 * 1024
/** How long an exiting process waits for the reader to consume the remaining lines. */
const lastLinesMs = 2_000
/** How often lines that the reader did not take are offered again. */
const retryMs = 200

/** Shared by all loggers in the process, because each destination registers an exit handler. */
let output: ReturnType<typeof openOutput> | undefined

/** Creates a logger. Writes are synchronous, because a worker thread would lose the last lines before a crash, which
 *  matter most. */
export function createLogger({ logLevel, logFormat }: Pick<NodeConfig, 'logLevel' | 'logFormat'>): Logger {
  const { err } = stdSerializers
  const options = { level: logLevel, base: null, serializers: { err, error: err } }
  const isTerminal = process.stderr.isTTY === true
  output ??= openOutput()
  const destination = output
  if (logFormat === 'json' || (logFormat === 'auto' && !isTerminal)) return pino(options, destination)
  const pretty = prettyFactory({
    errorLikeObjectKeys: ['err', 'error'],
    colorize: isTerminal,
    translateTime: 'SYS:HH:MM:ss.l',
  })
  return pino(options, { write: (line: string) => destination.write(pretty(line)) })
}

/** Opens a destination that never blocks while the process runs. With blocking writes, an unread pipe (`diseq start
 *  2>&1 | less`) or a paused terminal (Ctrl-S) would freeze the node, and no signal could stop the process. */
function openOutput(): ReturnType<typeof pino.destination> {
  unblock(process.stdout)
  const dest = unblock(process.stderr) ? standardError : (openOwnTerminal() ?? standardError)
  let waitUntilMs = 0
  const output = pino.destination({
    dest,
    sync: true,
    maxLength: waitingBytesMax,
    retryEAGAIN: () => performance.now() < waitUntilMs,
  })
  let retry: NodeJS.Timeout | undefined
  // The reader is behind or gone. Lost log lines are no reason to stop the node.
  output.on('error', (error: unknown) => {
    clearTimeout(retry)
    if (errorCode(error) === 'EAGAIN') retry = setTimeout(() => output.write(''), retryMs).unref()
  })
  // Once its buffer is full, the destination does not retry on its own.
  let isTryingAgain = false
  output.on('drop', (line: string) => {
    if (isTryingAgain) return
    isTryingAgain = true
    output.write('')
    output.write(line)
    isTryingAgain = false
  })
  process.once('exit', () => {
    waitUntilMs = performance.now() + lastLinesMs
    output.write('')
  })
  return output
}

/** Node.js makes a pipe non-blocking, but a terminal blocking, and has no public way to change that. It reopens the
 *  terminal if it may, which it may not after `su`. The mode would then change for every program on that terminal.
 *  @returns false if the stream still blocks. */
function unblock(stream: WriteStream & { readonly fd: number }): boolean {
  if (!stream.isTTY) return true
  const { _handle: handle } = stream as { _handle?: { fd?: number; setBlocking?(is: boolean): void } }
  if (handle?.fd === stream.fd) return false
  handle?.setBlocking?.(false)
  return true
}

/** A non-blocking descriptor of the controlling terminal, which any user may open, if standard error goes there. */
function openOwnTerminal(): number | undefined {
  try {
    const [, , , , device] = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ')
    if (Number(device) !== fstatSync(standardError).rdev) return undefined
    return openSync('/dev/tty', constants.O_WRONLY | constants.O_NONBLOCK)
  } catch {
    return undefined
  }
}
