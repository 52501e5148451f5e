// The processes of a peer and their folder, which is deleted with them.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { MeasuredProcess } from '../../src/cli/load/index.ts'
import { Failure } from '../../src/cli/errors.ts'
import { stopProcess } from '../../src/cli/node-process.ts'

const readyTimeoutMs = 60_000
const replyTimeoutMs = 5_000
const logTailChars = 600

interface Started {
  readonly name: string
  readonly log: string
  readonly child: ChildProcess
}

export class PeerProcesses {
  readonly folder: string
  readonly #started: Started[] = []

  constructor(name: string) {
    this.folder = mkdtempSync(join(tmpdir(), `diseq-compare-${name}-`))
  }

  get measured(): readonly MeasuredProcess[] {
    return this.#started.flatMap(({ name, child }) =>
      child.pid === undefined ? [] : [{ name, pid: child.pid }],
    )
  }

  /** Returns a subfolder and makes it if necessary. */
  folderOf(name: string): string {
    const path = join(this.folder, name)
    mkdirSync(path, { recursive: true })
    return path
  }

  /** Returns the process id, or −1 if the program could not be started. */
  start(name: string, program: string, args: readonly string[], env = process.env): number {
    const log = join(this.folder, `${name}.log`)
    const file = openSync(log, 'a')
    const child = spawn(program, args, { cwd: this.folder, env, stdio: ['ignore', file, file] })
    // A program that cannot be started counts as one that ended.
    child.on('error', () => undefined)
    this.#started.push({ name, log, child })
    return child.pid ?? -1
  }

  /** Resolves when `isReady` returns true; its errors count as false. @throws Failure if a process ends, or it takes
   *  too long. */
  async untilReady(isReady: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + readyTimeoutMs
    while (!(await isReady().catch(() => false))) {
      const gone = this.#started.find(
        ({ child }) => child.exitCode !== null || child.signalCode !== null || child.pid === undefined,
      )
      if (gone !== undefined) throw new Failure(`${gone.name} ended while it started: ${tailOf(gone.log)}`)
      if (performance.now() > deadlineMs) {
        const [first] = this.#started
        throw new Failure(`not ready after a minute: ${first === undefined ? '' : tailOf(first.log)}`)
      }
      await pause(100)
    }
  }

  async stop(): Promise<void> {
    const running = this.#started.filter(({ child }) => child.pid !== undefined)
    await Promise.all(running.map(({ child }) => stopProcess(child)))
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** Output of a program; undefined if it is missing or fails. */
export function outputOf(program: string, args: readonly string[]): string | undefined {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8', timeout: 30_000 })
  return status === 0 ? `${stdout}${stderr}`.trim() : undefined
}

/** The JSON answer of an address. Rejects for any other answer. */
export async function jsonFrom(address: string, headers: Record<string, string> = {}): Promise<unknown> {
  const reply = await fetch(address, { headers, signal: AbortSignal.timeout(replyTimeoutMs) })
  if (!reply.ok) throw new Error(`${address} answered ${reply.status}`)
  return reply.json()
}

function tailOf(log: string): string {
  return readFileSync(log, 'utf8').slice(-logTailChars).trim().replace(/\s+/g, ' ')
}
