// What a message costs a sole validator at full load, by thread and by kind of request:
// `node bench/request-cost.ts [CHECKOUT...] [--kinds array,single,token,schedule] [--warm-up 15] [--rounds 4] [--duration 2]`.
// Each kind and built checkout has a node of its own, and the load alternates between them, so all see the same drift in the
// machine's speed. Linux only.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { BenchNetwork } from '../src/cli/commands/bench/bench-network.ts'
import { sleep } from '../src/client/transport/signals.ts'
import { DiseqTarget, HttpPool, randomWorkload, runStage, type Target } from '../src/cli/load/index.ts'
import { builtMain } from './compare/diseq.ts'
import { orderOf } from './compare/ratios.ts'
import './steal-time.ts'
import { requireKeptUp } from './verdicts.ts'

const allKinds = ['array', 'single', 'token', 'schedule']
const { values, positionals } = parseArgs({
  options: {
    kinds: { type: 'string', default: allKinds.join() },
    'warm-up': { type: 'string', default: '15' },
    rounds: { type: 'string', default: '4' },
    duration: { type: 'string', default: '2' },
  },
  allowPositionals: true,
})
const kinds = values.kinds.split(',')
if (!kinds.every((kind) => allKinds.includes(kind)) || !(Number(values.rounds) >= 1)) {
  console.error(
    `Usage: node bench/request-cost.ts [CHECKOUT...] [--kinds ${allKinds.join()}] [--warm-up SECONDS] [--rounds COUNT] [--duration SECONDS]`,
  )
  process.exit(2)
}

/** A token has a rate limit even on loopback. It stays on, because it is part of the cost. */
const env = { ...process.env, DISEQ_RATE_LIMIT_PER_SECOND: '1000000', DISEQ_RATE_LIMIT_BURST: '1000000' }
const columns = ['main thread', 'trie', 'V8', 'disk', 'node', 'of it kernel', 'generator', 'of it kernel']
/** V8's threads collect garbage and compile. */
const threadNames = ['node-MainThread', 'trie', 'node-V8Worker', 'libuv-worker']

interface Subject {
  readonly name: string
  readonly isArray: boolean
  readonly pid: number
  readonly target: Target
  readonly bursts: { readonly count: number; readonly perSecond: number; readonly micros: number[] }[]
}

/** A process's CPU time in microseconds. */
function timesOf(pid: number): { readonly threads: number[]; readonly all: number; readonly kernel: number } {
  const read = (path: string) => readFileSync(`/proc/${pid}/${path}`, 'latin1')
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => ({
    name: read(`task/${id}/comm`).trim(),
    micros: Number.parseInt(read(`task/${id}/schedstat`), 10) / 1_000,
  }))
  const microsOf = (some: typeof threads) => sumOf(some.map(({ micros }) => micros))
  return {
    threads: threadNames.map((name) => microsOf(threads.filter((each) => each.name === name))),
    all: microsOf(threads),
    kernel: 10_000 * Number(read('stat').split(') ')[1]?.split(' ')[12]),
  }
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, each) => sum + each, 0)
}

/** The values of `columns`. */
function microsNow(pid: number): number[] {
  const [node, generator] = [timesOf(pid), timesOf(process.pid)]
  return [...node.threads, node.all, node.kernel, generator.all, generator.kernel]
}

async function burst({ target, pid, isArray }: Subject, seconds: string): Promise<Subject['bursts'][number]> {
  const [before, startedMs] = [microsNow(pid), performance.now()]
  const stage = await runStage(target, randomWorkload(200), {
    rate: 'max',
    groupSize: isArray ? 100 : 1,
    inFlight: 64,
    pendingMax: 20_000,
    warmUpMs: 0,
    durationMs: 1_000 * Number(seconds),
    drainMs: 20_000,
    onProgress: console.error,
  })
  requireKeptUp(stage)
  const perSecond = (1_000 * stage.accepted) / (performance.now() - startedMs)
  const micros = microsNow(pid).map((now, at) => now - (before[at] ?? 0))
  return { count: stage.accepted, perSecond, micros }
}

/** Creates an account, and resolves with its header once the node requires it. */
async function authorizationAt(main: string, node: string, home: string): Promise<string> {
  const command = [main, 'accounts', 'add', 'bench', '--home', home, '--all-namespaces', '--bytes-per-day']
  const token = execFileSync(process.execPath, [...command, '1000GB'], { encoding: 'utf8', stdio: 'pipe' })
  while ((await fetch(`${node}/v1/blocks`)).ok) await sleep(100)
  return `Bearer ${token.trim()}`
}

/** Sends through `/schedule`, and reads as `reader` does. */
function scheduling(node: string, reader: Target): Target {
  const pool = new HttpPool(node)
  return {
    name: reader.name,
    endpointCount: 1,
    processes: [],
    follow: (onFinal, onLost) => reader.follow(onFinal, onLost),
    submit: async (_, [data]) => {
      const reply = await pool.request('/schedule', Buffer.from(`{"data":[${data?.join()}],"timestamp":1}`))
      if (reply.status === 200) return { kind: 'accepted' }
      if (reply.status === 503) return { kind: 'refused', retryAfterMs: 1_000 }
      throw new Error(reply.body.toString())
    },
  }
}

const networks: BenchNetwork[] = []

async function start(kind: string, checkout: string | undefined): Promise<Subject> {
  const main = builtMain(checkout)
  const network = await BenchNetwork.start({ validators: 1, profileTo: undefined, env, mainOf: () => main })
  networks.push(network)
  const [node = '', home = ''] = [network.addresses[0], network.homes[0]]
  const authorization = kind === 'token' ? await authorizationAt(main, node, home) : undefined
  const isArray = kind === 'array'
  const form = isArray ? 'array' : 'single'
  const own = new DiseqTarget({ nodes: [node], reader: node, form, authorizationOf: () => authorization })
  return {
    name: checkout === undefined ? kind : `${kind}, ${checkout}`,
    isArray,
    pid: network.processes[0]?.pid ?? -1,
    target: kind === 'schedule' ? scheduling(node, own) : own,
    bursts: [],
  }
}

const subjects: Subject[] = []
try {
  for (const kind of kinds)
    for (const checkout of positionals.length > 0 ? positionals : [undefined])
      subjects.push(await start(kind, checkout))
  for (const subject of subjects) await burst(subject, values['warm-up'])
  for (let round = 0; round < Number(values.rounds); round++)
    for (const subject of orderOf(subjects, round)) subject.bursts.push(await burst(subject, values.duration))
} finally {
  await Promise.all(networks.map((network) => network.stop()))
}

console.log(`| request | messages/s | ${columns.map((name) => `${name}, µs`).join(' | ')} |`)
console.log(`|---|---:|${'---:|'.repeat(columns.length)}`)
for (const { name, bursts } of subjects) {
  const rates = bursts.map(({ perSecond }) => Math.round(perSecond))
  const rate = `${Math.round(sumOf(rates) / rates.length)} (${Math.min(...rates)}–${Math.max(...rates)})`
  const count = sumOf(bursts.map((each) => each.count))
  const costs = columns.map((_, at) => Math.round(sumOf(bursts.map(({ micros }) => micros[at] ?? 0)) / count))
  console.log(`| ${[name, rate, ...costs].join(' | ')} |`)
}
