// What a program gets through the shipped client, beside NATS JetStream through its own:
// `npm run bench:application -- --help`. docs/performance.md has the figures.
import { setTimeout as pause } from 'node:timers/promises'
import { Command } from 'commander'
import { usageOf } from '../src/cli/load/processes.ts'
import { integerOption } from '../src/cli/command.ts'
import { startDiseq } from './application/diseq.ts'
import { startNats } from './application/nats.ts'
import { programs } from './application/programs.ts'
import { pythonPrograms, runPython } from './application/python.ts'
import type { System } from './application/system.ts'
import { DelayProxy } from './compare/delay-proxy.ts'
import { findNats } from './compare/nats.ts'
import './steal-time.ts'

interface Options {
  readonly nats: string
  readonly python?: readonly string[]
  readonly warmUp: number
  readonly duration: number
  readonly delay: number
  readonly only?: string
  readonly profile?: string
}

const options = new Command('bench:application')
  .description('measure typical programs on four validators, and on NATS JetStream')
  .option('--nats <path>', 'its program', 'nats-server')
  .option('--python <paths...>', 'also run the Python programs, with the package that each interpreter has')
  .option(
    '--warm-up <seconds>',
    'time at full load before measuring',
    integerOption({ min: 1, max: 3_600 }),
    20,
  )
  .option('--duration <seconds>', 'duration of each program', integerOption({ min: 1, max: 3_600 }), 10)
  .option(
    '--delay <ms>',
    'one-way delay between validators; leaves out NATS',
    integerOption({ min: 0, max: 1_000 }),
    0,
  )
  .option('--only <pattern>', 'after the arrays, only the programs whose names match')
  .option('--profile <dir>', 'write a CPU profile of each node')
  .parse()
  .opts<Options>()

/** CPU seconds of the nodes and of this process. */
function cpuOf({ processes }: System): readonly [number, number] {
  const { user, system } = process.cpuUsage()
  return [
    processes.reduce((sum, { pid }) => sum + (usageOf(pid)?.cpuSeconds ?? Number.NaN), 0),
    (user + system) / 1e6,
  ]
}

/** A message is final before every node has stored and indexed it. Gives up after ten seconds. */
async function untilIdle(system: System): Promise<void> {
  for (let round = 0; round < 40; round++) {
    const [before] = cpuOf(system)
    await pause(250)
    if (!(cpuOf(system)[0] - before > 0.025)) return
  }
}

async function measure(system: System): Promise<void> {
  const client = await system.connect()
  const wanted = Object.entries(programs).filter(([name], at) => at === 0 || name.match(options.only ?? ''))
  await wanted[0]?.[1]({ system, client, topic: 'warm-up', seconds: options.warmUp, begin: async () => {} })
  let arraysRate: number | undefined
  for (const [at, [name, program]] of wanted.entries()) {
    const now = () => ({ ms: performance.now(), cpu: cpuOf(system) })
    let start = now()
    const begin = async () => {
      await untilIdle(system)
      start = now()
    }
    const handled = await program({ system, client, topic: `topic${at}`, seconds: options.duration, begin })
    if (handled === undefined) continue
    const { count, latenciesMs = [], note } = handled
    const end = now()
    const rate = (1_000 * count) / (end.ms - start.ms)
    arraysRate ??= rate
    const median = latenciesMs.sort((a, b) => a - b)[latenciesMs.length >> 1]
    const cpu = end.cpu.map((seconds, each) => Math.round((1e6 * (seconds - (start.cpu[each] ?? 0))) / count))
    printRow([system.name, note ? `${name}: ${note}` : name], rate, arraysRate, median, cpu)
  }
}

/** The interpreters take turns at each program, so that two releases meet the same network. Shares are of `send_many`. */
async function measurePython(system: System): Promise<void> {
  const { clientArguments } = system
  if (clientArguments === undefined) return
  const offered = new Map(options.python?.map((python) => [python, pythonPrograms(python)]))
  const names = [...new Set([...offered.values()].flat())]
  const manyRates = new Map<string, number>()
  let topic = 0
  for (const name of names.filter((name, at) => at === 0 || `Python ${name}`.match(options.only ?? '')))
    for (const [python, own] of offered) {
      if (!own.includes(name)) continue
      let nodesCpu = 0
      const args = [name, `python${topic++}`, String(options.duration), ...clientArguments]
      const { count, seconds, cpuSeconds, medianMs, note } = await runPython(python, args, () => {
        nodesCpu = cpuOf(system)[0]
      })
      const cpu = [cpuOf(system)[0] - nodesCpu, cpuSeconds].map((each) => Math.round((1e6 * each) / count))
      const rate = count / seconds
      if (!manyRates.has(python)) manyRates.set(python, rate)
      printRow([python, note ? `${name}: ${note}` : name], rate, manyRates.get(python) ?? rate, medianMs, cpu)
    }
}

function printRow(
  names: readonly string[],
  rate: number,
  arraysRate: number,
  medianMs: number | undefined,
  cpu: readonly number[],
): void {
  const share = `${((100 * rate) / arraysRate).toFixed(1)}%`
  console.log(`| ${[...names, Math.round(rate), share, medianMs?.toFixed(1) ?? '', ...cpu].join(' | ')} |`)
}

async function run(start: () => Promise<System>): Promise<void> {
  const system = await start()
  await measure(system)
    .then(() => measurePython(system))
    .finally(() => system.stop())
}

console.log('| system | program | messages/s | of arrays | p50 ms | µs CPU, nodes | µs CPU, client |')
console.log('|---|---|---:|---:|---:|---:|---:|')
const proxy = new DelayProxy(options.delay)
await run(() => startDiseq({ portTo: (port) => proxy.portTo(port), profileTo: options.profile })).finally(
  () => proxy.close(),
)
const nats = findNats(options.nats)
if ('absent' in nats) console.error(nats.absent)
else if (options.delay === 0) await run(() => startNats(options.nats))
