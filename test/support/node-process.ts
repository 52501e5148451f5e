// A node of a test network as a child process that can be stopped, killed and restarted. Its log is kept.
import { type ChildProcess, spawn } from 'node:child_process'
import { basename } from 'node:path'
import type { NodeConfig } from '../../src/state/home/config.ts'
import { makeHome } from '../../src/state/home/home.ts'
import { publicKeysOf } from '../../src/state/home/keys.ts'
import type { Genesis } from '../../src/core/types/index.ts'
import { commandFile, quickImports, sourceCommandFile } from './command.ts'
import { freePorts } from './free-ports.ts'
import { NodeHttp } from './node-http.ts'
import { defer, type TestScope } from './scope.ts'
import { childEnvironment } from './spawn.ts'
import { attachLog } from './wait.ts'

export type { Reply } from './node-http.ts'
export { childEnvironment, commandFile }

const startTimeoutMs = 180_000
const stopTimeoutMs = 60_000
const logLinesKept = 4_000

const running = new Set<ChildProcess>()
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

export class NodeProcess extends NodeHttp {
  readonly home: string
  /** Multiaddr with the peer id. */
  readonly p2pAddress: string
  readonly #launcher: readonly string[]
  readonly #environment: NodeJS.ProcessEnv
  readonly #logLevel: string
  readonly #log: string[] = []
  #child: ChildProcess | undefined
  #ended: Promise<number | string> = Promise.resolve(0)
  #ending: number | string | undefined

  constructor(options: {
    name: string
    home: string
    httpPort: number
    p2pAddress: string
    logLevel?: string
    /** Address of its HTTP API; default loopback. */
    host?: string
    /** A command that runs the command after it, such as one that enters a namespace. */
    launcher?: readonly string[]
    /** Variables besides those of all nodes. */
    environment?: NodeJS.ProcessEnv
  }) {
    super(options.name, `http://${options.host ?? '127.0.0.1'}:${options.httpPort}`)
    this.home = options.home
    this.p2pAddress = options.p2pAddress
    this.#launcher = options.launcher ?? []
    this.#environment = { ...childEnvironment, ...options.environment }
    this.#logLevel = options.logLevel ?? 'info'
    // A module that is loaded first patches the sources.
    this.program = options.environment?.NODE_OPTIONS?.includes('--import') ? sourceCommandFile : commandFile
  }

  /** Stops the node when the test ends, and attaches its log to timeouts. The test fails unless it stops cleanly. */
  ownedBy(scope: TestScope): this {
    defer(scope, () => this.stop())
    attachLog(() => `--- log of ${this.name}\n${this.tail(25)}`, scope)
    return this
  }

  get isRunning(): boolean {
    return this.#child !== undefined
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** Exit code or signal of the last run; undefined while the node runs. */
  get ending(): number | string | undefined {
    return this.#ending
  }

  /** All lines of the log so far. */
  get log(): readonly string[] {
    return this.#log
  }

  /** Warnings and errors in the log. */
  get troubles(): string[] {
    return this.#log.filter((line) => /"level":(40|50|60)/.test(line) || !line.startsWith('{'))
  }

  /** Resolves when the node serves HTTP. */
  async start(...args: readonly string[]): Promise<void> {
    if (this.#child !== undefined) throw new Error(`${this.name} runs already`)
    const defaults = { '--home': this.home, '--log-format': 'json', '--log-level': this.#logLevel }
    const flags = Object.entries(defaults).flatMap((flag) => (args.includes(flag[0]) ? [] : flag))
    // The channel closes when this process ends, in whatever way, and then the node stops by itself.
    const [command, ...before] = [...this.#launcher, process.execPath, quickImports]
    const child = spawn(command ?? '', [...before, this.program, 'start', ...flags, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: this.#environment,
    })
    this.#child = child
    this.#ending = undefined
    running.add(child)
    this.#note(`--- ${this.name} starts, pid ${child.pid}`)
    this.#ended = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        this.#note(`--- ${this.name} ended: ${signal ?? `exit code ${code}`}`)
        running.delete(child)
        if (this.#child === child) this.#child = undefined
        this.#ending = signal ?? code ?? 0
        resolve(this.#ending)
      })
    })
    this.#keepLines(child)
    await this.#untilServing(child)
  }

  /** Kills the node, and resolves when it is gone. */
  async kill(): Promise<void> {
    this.#child?.kill('SIGKILL')
    await this.#ended
  }

  /** Stops the node as an operator would. @throws unless it ends by itself without an error. */
  async stop(): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    child.kill('SIGTERM')
    // The test may have frozen it.
    child.kill('SIGCONT')
    const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs)
    const how = await this.#ended
    clearTimeout(timer)
    if (how !== 0) throw new Error(`${this.name} did not stop cleanly: ${how}\n${this.tail(40)}`)
  }

  /** The end of the log. */
  tail(count: number): string {
    return this.#log.slice(-count).join('\n')
  }

  /** Log of the last run. */
  logOfLastRun(): string {
    const start = this.#log.findLastIndex((line) => line.startsWith(`--- ${this.name} starts`))
    return this.#log.slice(Math.max(0, start)).join('\n')
  }

  #untilServing(child: ChildProcess): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (why: string) => {
        clearTimeout(timer)
        reject(new Error(`${this.name} ${why}\n${this.tail(40)}`))
      }
      const timer = setTimeout(() => fail(`does not serve after ${startTimeoutMs} ms`), startTimeoutMs)
      child.once('close', (code, signal) => fail(`ended at its start: ${signal ?? code}`))
      child.stdout?.on('data', (chunk: Buffer) => {
        if (!chunk.includes('Running')) return
        clearTimeout(timer)
        resolve()
      })
    })
  }

  #keepLines(child: ChildProcess): void {
    let rest = ''
    child.stderr?.setEncoding('utf8')
    child.stderr?.on('data', (chunk: string) => {
      const lines = (rest + chunk).split('\n')
      rest = lines.pop() ?? ''
      for (const line of lines) this.#note(line)
    })
  }

  #note(line: string): void {
    this.#log.push(line)
    if (this.#log.length > logLinesKept) this.#log.shift()
  }
}

/** Completes a home, which may already have keys and blocks, with a config on free ports. Does not start its node. */
export async function aNodeProcess(
  scope: TestScope,
  { home, genesis, config }: { home: string; genesis: Genesis; config?: Partial<NodeConfig> },
  environment: NodeJS.ProcessEnv = {},
): Promise<NodeProcess> {
  const httpPort = await freePorts(2)
  const address = `/ip4/127.0.0.1/tcp/${httpPort + 1}`
  const http = { host: '127.0.0.1', port: httpPort }
  const { keys } = makeHome({ home, genesis, config: { http, p2p: [address], ...config } })
  const p2pAddress = `${address}/p2p/${publicKeysOf(keys).peerId}`
  return new NodeProcess({ name: basename(home), home, httpPort, p2pAddress, environment }).ownedBy(scope)
}
