// The node's logger. It writes to stderr, leaving stdout for results.
import { type Logger, pino, stdSerializers } from 'pino'
import { prettyFactory } from 'pino-pretty'
import type { NodeConfig } from '../home/options.ts'

const standardError = 2
/** Buffer limit for a slow reader. Further lines are dropped. */
const waitingBytesMax = 256 * 1024
/** How long an exiting process waits for the reader to consume the remaining lines. */
const lastLinesMs = 2_000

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
 *  2>&1 | less`) would freeze the node, and no signal could stop the process. Node.js has already made the pipe
 *  non-blocking (`process.stderr`). */
function openOutput(): ReturnType<typeof pino.destination> {
  let waitUntilMs = 0
  const output = pino.destination({
    dest: standardError,
    sync: true,
    maxLength: waitingBytesMax,
    retryEAGAIN: () => performance.now() < waitUntilMs,
  })
  // The pipe is full or closed. Lost log lines are no reason to stop the node.
  output.on('error', () => undefined)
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
