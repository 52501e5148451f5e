// Supervises the nodes of `devnet` as child processes: spawns them, writes their logs, reports unexpected exits and
// stops them.
import { type ChildProcess, spawn } from 'node:child_process'
import { createWriteStream, existsSync, readFileSync, type WriteStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { environmentNameOf, optionKeys, optionOf } from '../../../state/home/config.ts'
import { homePaths } from '../../../state/home/home.ts'
import type { TestnetNode } from '../../../state/home/testnet.ts'
import { environmentOf } from '../../config-flags.ts'
import { nodeArguments, nodeEnvironment, stopProcess } from '../../node-process.ts'

interface ChildNodesEvents {
  /** Called with each warning or error in a node's log. */
  readonly onProblem: (node: TestnetNode, line: string) => void
  /** Called when a node exits unexpectedly. */
  readonly onEnd: (node: TestnetNode, how: string) => void
}

interface Child {
  readonly node: TestnetNode
  readonly process: ChildProcess
  readonly log: WriteStream
  readonly ended: Promise<void>
}

/** pino's number for `warn`. */
const warnLevel = 40
/** Grace period for shutdown, after which a node is killed. */
const stopTimeoutMs = 15_000

export class ChildNodes {
  readonly #events: ChildNodesEvents
  #children: Child[] = []
  #isStopping = false

  constructor(events: ChildNodesEvents) {
    this.#events = events
  }

  /** Number of running nodes. */
  get count(): number {
    return this.#children.length
  }

  /** The running nodes. */
  get nodes(): readonly TestnetNode[] {
    return this.#children.map(({ node }) => node)
  }

  /** Whether every running node has written its `node.pid`, the last step of startup. A killed node leaves a stale
   *  file. */
  get haveStarted(): boolean {
    return this.#children.every(({ node, process }) => {
      const { processId } = homePaths(node.home)
      return existsSync(processId) && Number(readFileSync(processId, 'utf8')) === process.pid
    })
  }

  start(nodes: readonly TestnetNode[], env: Readonly<Record<string, string | undefined>>): void {
    this.#children.push(...nodes.map((node) => this.#spawn(node, env)))
  }

  processIdOf(node: TestnetNode): number | undefined {
    return this.#childOf(node)?.process.pid
  }

  /** Resolves once the node has exited, which is reported like an unexpected exit. */
  async stopNode(node: TestnetNode): Promise<void> {
    const child = this.#childOf(node)
    if (child !== undefined) await Promise.all([stopProcess(child.process, stopTimeoutMs), child.ended])
  }

  /** Resolves once all nodes have exited, with those that had to be killed. */
  async stop(): Promise<readonly TestnetNode[]> {
    this.#isStopping = true
    const children = [...this.#children]
    const killed = await Promise.all(children.map(({ process }) => stopProcess(process, stopTimeoutMs)))
    await Promise.all(children.map(({ ended }) => ended))
    return children.filter((_, at) => killed[at]).map(({ node }) => node)
  }

  /** Kills all nodes immediately. Accepted messages are already on disk. */
  kill(): void {
    this.#isStopping = true
    for (const { process } of this.#children) process.kill('SIGKILL')
  }

  #childOf(node: TestnetNode): Child | undefined {
    return this.#children.find((child) => child.node === node)
  }

  #spawn(node: TestnetNode, env: Readonly<Record<string, string | undefined>>): Child {
    // Each node gets its own process group, so that Ctrl-C reaches only this process, which stops the nodes
    // gracefully. The IPC channel closes however this process exits, and the nodes then stop on their own.
    const child = spawn(process.execPath, nodeArguments(node.home), {
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: nodeEnvironment({ ...sharedEnvironment(env), ...environmentOf(node.flags ?? {}) }),
    })
    const log = createWriteStream(homePaths(node.home).log, { flags: 'a' })
    // If the log cannot be written (a full disk, say), the node keeps running without it.
    log.on('error', ({ message }) => this.#events.onProblem(node, `cannot write its log: ${message}`))
    if (child.stderr !== null) {
      onEachLine(child.stderr, (line) => {
        log.write(`${line}\n`)
        const problem = problemOf(line)
        if (problem !== undefined) this.#events.onProblem(node, problem)
      })
    }
    const ended = new Promise<void>((resolve) => {
      child.once('close', (code, signal) => {
        this.#children = this.#children.filter(({ process }) => process !== child)
        log.end(() => resolve())
        const how = signal === null ? `exit code ${code}` : `killed by ${signal}`
        if (!this.#isStopping) this.#events.onEnd(node, how)
      })
    })
    return { node, process: child, log, ended }
  }
}

/** Splits on LF only. Node's readline would also split logged text at U+2028. */
export function onEachLine(stream: Readable, listener: (line: string) => void): void {
  let rest = ''
  stream.setEncoding('utf8')
  stream.on('data', (chunk: string) => {
    const lines = `${rest}${chunk}`.split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) listener(line)
  })
  stream.once('end', () => {
    if (rest !== '') listener(rest)
  })
}

/** Environment without the variables that must differ between nodes of one machine. */
function sharedEnvironment(env: Readonly<Record<string, string | undefined>>): NodeJS.ProcessEnv {
  const perNode = optionKeys.filter((key) => optionOf(key).isPerNode === true).map(environmentNameOf)
  return Object.fromEntries(
    Object.entries(env).filter(([name]) => !perNode.includes(name) && name !== 'DISEQ_HOME'),
  )
}

/** The message of a log line at level `warn` or above. Lines that did not come from the logger, such as a crash or a
 *  Node warning, are returned unchanged. */
function problemOf(line: string): string | undefined {
  if (line.trim() === '') return undefined
  let entry: { level?: unknown; msg?: unknown; error?: { message?: unknown } }
  try {
    entry = JSON.parse(line)
  } catch {
    // Not from the logger.
    return line
  }
  if (typeof entry.level !== 'number' || entry.level < warnLevel) return undefined
  const message = String(entry.msg ?? '')
  const cause = entry.error?.message
  return typeof cause === 'string' && !message.includes(cause) ? `${message}: ${cause}` : message
}
