// A real node on a home, with the requests that the benchmark times.
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { usageOf } from '../../src/cli/load/processes.ts'

const pollMs = 10
const timeoutMs = 300_000

export class MeasuredNode {
  readonly #args: readonly string[]
  readonly #url: string
  #child: ChildProcess | undefined

  /** @param port and the next one. */
  constructor(main: string, home: string, port: number) {
    this.#url = `http://127.0.0.1:${port}`
    this.#args = [
      main,
      'start',
      '--home',
      home,
      '--http',
      `127.0.0.1:${port}`,
      '--p2p',
      `/ip4/127.0.0.1/tcp/${port + 1}`,
    ]
  }

  /** Resolves when the node is ready. */
  async start(): Promise<void> {
    const child = spawn(process.execPath, this.#args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#child = child
    let log = ''
    for (const output of [child.stdout, child.stderr])
      output.on('data', (text) => {
        log = `${log}${text}`.slice(-2_000)
      })
    const deadline = performance.now() + timeoutMs
    while (!(await this.#request('/health/ready').catch(() => false))) {
      if (!this.#isRunning || performance.now() > deadline)
        throw new Error(`the node did not get ready:\n${log}`)
      await pause(pollMs)
    }
  }

  async stop(): Promise<void> {
    if (this.#isRunning && this.#child?.kill() === true) await once(this.#child, 'exit')
  }

  /** Makes one block of one message. */
  finalize(): Promise<unknown> {
    const body = JSON.stringify({ namespace: 'app-0', data: randomBytes(200).toString('base64') })
    return this.#request('/v1/messages?wait=final', {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json' },
    })
  }

  scrape(): Promise<unknown> {
    return this.#request('/metrics')
  }

  get cpuMs(): number {
    return 1_000 * (usageOf(this.#child?.pid ?? 0)?.cpuSeconds ?? Number.NaN)
  }

  /** The most resident memory since the start or `resetPeak`, including the mapped parts of tables. */
  get peakMib(): number {
    return (
      Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${this.#child?.pid}/status`, 'latin1'))?.[1]) / 1_024
    )
  }

  resetPeak(): void {
    writeFileSync(`/proc/${this.#child?.pid}/clear_refs`, '5')
  }

  get #isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null
  }

  async #request(path: string, init: RequestInit = {}): Promise<true> {
    const reply = await fetch(`${this.#url}${path}`, { ...init, signal: AbortSignal.timeout(timeoutMs) })
    const text = await reply.text()
    if (reply.status !== 200) throw new Error(`${path}: ${reply.status} ${text}`)
    return true
  }
}
