// `diseq bench`: measures a network's throughput and time to finality.
import { join } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  DiseqTarget,
  type Form,
  fillChain,
  givenWorkload,
  plotOf,
  randomWorkload,
  runStage,
  type StageFigures,
  tableOf,
  type Workload,
} from '../load/index.ts'
import { sleep } from '../../client/transport/signals.ts'
import { plainHex, readTextFile } from '../../state/home/text.ts'
import { makeFolderSync, replaceFileSync } from '../../state/storage/whole-file.ts'
import {
  addNode,
  type CommonOptions,
  type Context,
  integerOption,
  newCommand,
  noteIdleOptions,
} from '../command.ts'
import { authorizationOf } from '../credentials.ts'
import { Failure, UsageError } from '../errors.ts'
import type { Terminal } from '../terminal.ts'
import { reportUnready } from '../unready-notes.ts'
import { BenchNetwork } from './bench/bench-network.ts'

interface Options extends CommonOptions {
  readonly network?: 'local'
  readonly validators: number
  readonly node?: readonly string[]
  readonly rate: readonly (number | 'max')[]
  readonly form: Form
  readonly group: number
  readonly size: number
  readonly data?: string
  readonly oneNode?: true
  readonly warmUp: number
  readonly duration: number
  readonly inFlight?: number
  readonly pending: number
  readonly prefill: number
  readonly kill?: number
  readonly output?: string
  readonly profile?: string
}

/** A request completes once its message is on disk, after a group commit. With too few concurrent requests, the
 *  benchmark would measure that latency instead of the nodes' capacity. */
const inFlight = { many: 64, single: 512 }
const drainMs = 60_000
const defaultValidators = 4
const afterKillMs = 10_000

export function addBenchCommand(program: Command, context: Context): void {
  const count = (min: number, max: number) => integerOption({ min, max })
  const command = newCommand(program, 'bench', "benchmark a network's throughput and time to finality")
  noteIdleOptions(command, context, { validators: ['network'], profile: ['network'] })
  command
    .addOption(new Option('--network <kind>', 'local: start validators on this machine').choices(['local']))
    .option('--validators <n>', 'with --network local: number of validators', count(1, 64), defaultValidators)
    .option('--node <url>', 'a node of the network to benchmark (repeatable)', addNode)
    .addOption(
      new Option('--rate <list>', 'messages/s, one stage per number; max: as fast as nodes accept them')
        .default(['max'], 'max')
        .argParser(ratesOf),
    )
    .addOption(
      new Option('--form <form>', 'single: one message per request; array, ndjson: many')
        .choices(['single', 'array', 'ndjson'])
        .default('array'),
    )
    .option('--group <n>', 'messages per request, except with --form single', count(1, 10_000), 100)
    .option('--size <bytes>', 'size of each message', count(8, 65_536), 200)
    .option('--data <file>', 'file of messages to send instead of random ones, in hex, one per line')
    .option('--one-node', 'send to the first node only')
    .option('--warm-up <seconds>', 'warm-up time before measuring', count(0, 86_400), 10)
    .option('--duration <seconds>', 'duration of each stage', count(1, 86_400), 20)
    .option(
      '--in-flight <n>',
      `maximum concurrent requests (default: ${inFlight.many}, or ${inFlight.single} with --form single)`,
      count(1, 4_096),
    )
    .option(
      '--pending <n>',
      'with rate max: maximum number of pending messages',
      count(1, 10_000_000),
      20_000,
    )
    .option(
      '--prefill <n>',
      'prefill the chain to this many messages before the first stage',
      count(0, 100_000_000),
      0,
    )
    .option(
      '--kill <index>',
      'with --network local: kill this validator ten seconds before the first stage',
      count(0, 15),
    )
    .option('--output <dir>', 'directory for figures.json, table.md and latency.svg')
    .option('--profile <dir>', "with --network local: directory for each node's CPU profile")
    .action((options: Options) => bench(options, context))
}

async function bench(options: Options, { terminal }: Context): Promise<void> {
  if ((options.network === undefined) === (options.node === undefined))
    throw new UsageError('either --network local or --node is required')
  const workload = workloadOf(options)
  const network =
    options.network === undefined
      ? undefined
      : await BenchNetwork.start({
          validators: options.validators,
          profileTo: options.profile,
          env: terminal.env,
        })
  const endNotes = reportUnready(options.node ?? [], terminal)
  try {
    const stages = await runStages(options, { workload, network, terminal })
    report(options, stages, terminal)
  } finally {
    endNotes()
    await network?.stop()
  }
}

async function runStages(
  options: Options,
  run: { workload: Workload; network: BenchNetwork | undefined; terminal: Terminal },
): Promise<StageFigures[]> {
  const { workload, network, terminal } = run
  const all = network?.addresses ?? options.node ?? []
  if (options.kill !== undefined) {
    if (network === undefined) throw new UsageError('--kill requires --network local')
    if (options.kill >= options.validators) throw new UsageError(`there is no validator ${options.kill}`)
    network.kill(options.kill)
    terminal.note(`Killed node${options.kill}; measurement starts in ${afterKillMs / 1000} s.`)
    await sleep(afterKillMs)
  }
  const alive = all.filter((_, index) => index !== options.kill)
  const [first, reader] = [alive[0], alive.at(-1)]
  if (first === undefined || reader === undefined) throw new UsageError('no nodes left to send to')
  const processes = (network?.processes ?? []).filter((_, index) => index !== options.kill)
  const nodes = options.oneNode === true ? [first] : alive
  const targetWith = (form: Form) => new DiseqTarget({ nodes, reader, form, processes, authorizationOf })
  const common = { drainMs, onProgress: (line: string) => terminal.note(line) }
  if (options.prefill > 0) {
    const onProgress = (count: number) => terminal.progress(`${count} messages prefilled`)
    await fillChain(targetWith('array'), { count: options.prefill, onProgress })
  }
  const stages: StageFigures[] = []
  for (const rate of options.rate) {
    terminal.note(`Offering ${rate} messages/s (${workload.description}) …`)
    const stage = await runStage(targetWith(options.form), workload, {
      ...common,
      ...loadOf(options, rate),
    })
    terminal.note(tableOf([stage]))
    stages.push(stage)
  }
  return stages
}

function report(options: Options, stages: readonly StageFigures[], terminal: Terminal): void {
  const table = tableOf(stages)
  terminal.print(options.json === true ? JSON.stringify(stages) : table)
  const isWhole = stages.every(({ missing, doubled }) => missing === 0 && doubled === 0)
  if (options.output !== undefined) {
    makeFolderSync(options.output)
    const parameters = { ...options, node: process.version, platform: `${process.platform} ${process.arch}` }
    const write = (name: string, text: string) => replaceFileSync(join(options.output ?? '.', name), text)
    write('figures.json', `${JSON.stringify({ parameters, stages }, null, 2)}\n`)
    write('table.md', `${table}\n`)
    write('latency.svg', plotOf(stages, `${stages[0]?.messages ?? ''}, ${options.form}`))
  }
  if (!isWhole) throw new Failure('accepted messages are missing from the chain, or duplicated in it')
  if (stages.every(({ accepted }) => accepted === 0)) throw new Failure('the network accepted no message')
}

/** Also used by the benchmarks that compare DISEQ with other systems. */
export function workloadOf({ data, size }: Pick<Options, 'data' | 'size'>): Workload {
  if (data === undefined) return randomWorkload(size)
  const lines = readTextFile(data)
    .split('\n')
    .map(plainHex)
    .filter((line) => line !== '')
  const messages = lines.map((line) => Buffer.from(line, 'hex')).filter(({ length }) => length >= 8)
  if (messages.length === 0) throw new UsageError(`${data}: expected one hex-encoded message per line`)
  return givenWorkload(messages, `the ${messages.length} messages of ${data}`)
}

export function ratesOf(text: string): (number | 'max')[] {
  return text.split(',').map((part) => {
    if (part === 'max') return part
    const rate = Number(part)
    if (!Number.isFinite(rate) || rate <= 0 || rate > 1_000_000)
      throw new InvalidArgumentError('Expected comma-separated rates in messages/s, or max.')
    return rate
  })
}

/** The load parameters (rate, concurrency, duration) for these options. */
export function loadOf(
  options: Pick<Options, 'group' | 'inFlight' | 'pending' | 'warmUp' | 'duration'> & { readonly form: Form },
  rate: number | 'max',
) {
  return {
    rate,
    groupSize: options.form === 'single' ? 1 : options.group,
    inFlight: options.inFlight ?? (options.form === 'single' ? inFlight.single : inFlight.many),
    pendingMax: options.pending,
    warmUpMs: 1000 * options.warmUp,
    durationMs: 1000 * options.duration,
  }
}
