// Overloads a validator that has a memory limit, and measures what its operator and its other clients see. The network
// has two validators, so every block needs this one. The chain is halted by killing the other.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { BenchNetwork } from '../../src/cli/commands/bench/bench-network.ts'
import { limitMemory } from '../../test/hostile/memory-limit.ts'
import type { ClientOptions, Load, Responses } from './clients.ts'

export interface Overload {
  readonly loads: readonly Load[]
  readonly isHalted: boolean
  readonly limitMiB: number
  readonly durationMs: number
  /** Directory for the nodes' CPU profiles. */
  readonly profileTo?: string | undefined
}

export interface Figures {
  /** False if no cgroup could be made, so that only the heap was limited. */
  readonly hasCgroup: boolean
  readonly isAlive: boolean
  /** Resident memory without mapped files, which the kernel can drop. */
  readonly peakMiB: number
  readonly slowestProbeMs: number
  readonly probeCount: number
  /** Probes that took more than a second. */
  readonly lateProbeCount: number
  readonly responses: Responses
  /** Undefined on a halted chain. */
  readonly chain: ChainFigures | undefined
}

interface ChainFigures {
  readonly longestGapMs: number
  /** The longest time from the first attempt to send a small message to its finality. */
  readonly slowestWriteMs: number
}

const main = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
const pollMs = 100
const probeGoalMs = 1_000

export async function overload({
  loads,
  isHalted,
  limitMiB,
  durationMs,
  profileTo,
}: Overload): Promise<Figures> {
  const limit = limitMemory(limitMiB)
  const network = await BenchNetwork.start({
    validators: 2,
    profileTo,
    env: { ...process.env, NODE_OPTIONS: [process.env.NODE_OPTIONS, ...limit.nodeOptions].join(' ') },
    mainOf: () => main,
    launcherOf: (index) => (index === 0 ? limit.launcher : []),
  })
  let worker: Worker | undefined
  try {
    const [url = '', otherUrl = ''] = network.addresses
    const pid = network.processes[0]?.pid ?? 0
    await writeHistory(url)
    if (isHalted) network.kill(1)
    const workerData: ClientOptions = { url, loads, durationMs }
    worker = new Worker(new URL('./clients.ts', import.meta.url), { workerData })
    const stop = new AbortController()
    const { signal } = stop
    const [[responses], peakMiB, probesMs, chain] = await Promise.all([
      once(worker, 'message').finally(() => stop.abort()),
      highestOf(async () => anonymousMiB(pid), signal),
      samplesOf(() => timeOf(() => isLive(url)), signal),
      isHalted ? undefined : watchChain(url, otherUrl, signal),
    ])
    const hasCgroup = limit.launcher.length > 0
    const probes = {
      slowestProbeMs: Math.max(...probesMs),
      probeCount: probesMs.length,
      lateProbeCount: probesMs.filter((ms) => ms > probeGoalMs).length,
    }
    return { hasCgroup, isAlive: await isLive(url), peakMiB, ...probes, responses, chain }
  } finally {
    await worker?.terminate()
    await network.stop()
    await limit.remove()
  }
}

/** Gives the readers something to request. */
async function writeHistory(url: string): Promise<void> {
  for (let round = 0; round < 4; round++) {
    const messages = Array.from({ length: 10 }, () => messageOf('history', 200_000))
    if (!(await finalize(url, messages))) throw new Error('the idle network did not finalize a message')
  }
}

async function watchChain(url: string, otherUrl: string, signal: AbortSignal): Promise<ChainFigures> {
  let newest = { height: -1, atMs: 0 }
  const sinceLastBlock = async (): Promise<number> => {
    const { finalHeight } = (await (await fetch(`${otherUrl}/v1/status`)).json()) as { finalHeight: number }
    if (finalHeight > newest.height) newest = { height: finalHeight, atMs: performance.now() }
    return performance.now() - newest.atMs
  }
  const write = async (): Promise<void> => {
    const message = messageOf('small', 200)
    while (!(await finalize(url, message)) && !signal.aborted) await sleep(pollMs)
  }
  const [longestGapMs, slowestWriteMs] = await Promise.all([
    highestOf(sinceLastBlock, signal),
    highestOf(() => timeOf(write), signal),
  ])
  return { longestGapMs, slowestWriteMs }
}

function messageOf(namespace: string, sizeBytes: number): object {
  return { namespace, data: randomBytes(sizeBytes).toString('base64') }
}

async function finalize(url: string, body: object): Promise<boolean> {
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  try {
    const response = await fetch(`${url}/v1/messages?wait=final`, request)
    await response.arrayBuffer()
    return response.status === 200
  } catch {
    return false
  }
}

/** Opens a new connection, as Kubernetes does for each probe. */
function isLive(url: string): Promise<boolean> {
  return new Promise((resolve) => {
    get(`${url}/health/live`, { agent: false }, (response) =>
      resolve(response.resume().statusCode === 200),
    ).on('error', () => resolve(false))
  })
}

/** Zero once the process has exited. */
function anonymousMiB(pid: number): number {
  try {
    return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1] ?? 0) / 1024
  } catch {
    return 0
  }
}

/** Infinite if the work returns false. */
async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  return (await work()) === false ? Number.POSITIVE_INFINITY : performance.now() - startMs
}

async function highestOf(measure: () => Promise<number>, signal: AbortSignal): Promise<number> {
  return Math.max(...(await samplesOf(measure, signal)))
}

async function samplesOf(measure: () => Promise<number>, signal: AbortSignal): Promise<number[]> {
  const samples: number[] = []
  for (; !signal.aborted; await sleep(pollMs)) samples.push(Math.round(await measure()))
  return samples
}
