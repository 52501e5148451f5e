// Measures DISEQ and its peers in one run, in turns and with the same work: `npm run bench:compare -- --help`.
// Everything is on one machine; each system starts afresh for its turn and is deleted after it. docs/performance.md
// explains use and figures.
import { mkdirSync, writeFileSync } from 'node:fs'
import { cpus, loadavg } from 'node:os'
import { join } from 'node:path'
import { Command, InvalidArgumentError, Option } from 'commander'
import { fillChain, plotOf, runStage, tableOf } from '../src/cli/load/index.ts'
import { integerOption } from '../src/cli/command.ts'
import { loadOf, ratesOf, workloadOf } from '../src/cli/commands/bench.ts'
import { exitCodes, explain, Failure, UsageError } from '../src/cli/errors.ts'
import { runBackground } from './compare/background.ts'
import { findCometbft } from './compare/cometbft.ts'
import { type Contender, type Form, type Found, isOwn, type RunningContender } from './compare/contender.ts'
import { DelayProxy } from './compare/delay-proxy.ts'
import { diseqContender } from './compare/diseq.ts'
import { launchContender } from './compare/diseq-launch.ts'
import { findEtcd } from './compare/etcd.ts'
import type { Fault } from './compare/fault.ts'
import { findNats } from './compare/nats.ts'
import { keepToOneCore } from './compare/one-core.ts'
import { quietRound } from './compare/quiet-round.ts'
import { outputOf } from './compare/peer-processes.ts'
import { orderOf, ratiosOf, ratioTableOf, type Turn } from './compare/ratios.ts'
import { areWritesDelayed, rerunWithWriteDelay } from './compare/slow-disk.ts'
import { measureSync, type SyncFigures, syncTableOf } from './compare/sync.ts'
import {
  isInOwnNamespace,
  type LinkOptions,
  rerunInOwnNamespace,
  TcpLinks,
  tcpSettings,
} from './compare/tcp-links.ts'

const otherSystems = ['cometbft', 'nats', 'etcd'] as const
const peerNames = [...otherSystems, 'launch', 'baseline'] as const
type PeerName = (typeof peerNames)[number]

interface Options {
  readonly peers: readonly PeerName[]
  readonly cometbft: string
  readonly nats: string
  readonly etcd: string
  readonly baseline?: string
  readonly validators: number
  readonly rounds: number
  readonly stealMax: number
  readonly rate: readonly (number | 'max')[]
  readonly form: Form
  readonly group: number
  readonly size: number
  readonly data?: string
  readonly background?: number
  readonly leadIn: number
  readonly warmUp: number
  readonly duration: number
  readonly inFlight: number
  readonly pending: number
  readonly prefill: number
  readonly sync?: number
  readonly oneCore?: true
  readonly coreEach?: true
  readonly sentries?: true
  readonly delay: number
  readonly bandwidth?: number
  readonly tcp?: LinkOptions['tcp']
  readonly writeDelay: number
  readonly slowValidator?: number
  readonly deadValidator?: true
  readonly output?: string
  readonly json?: true
}

/** Longest wait at the end of a stage for accepted messages. A peer that drops messages would otherwise delay
 *  everything. */
const drainMs = 20_000
const usualValidators = 4
/** Enough for the JIT compiler to optimize the hot code within half a minute. */
const leadInRate = 300

async function main(args: readonly string[]): Promise<number> {
  const program = makeProgram()
  try {
    program.parse([...args], { from: 'user' })
    const options = program.opts<Options>()
    if (options.bandwidth !== undefined && !isInOwnNamespace()) return rerunInOwnNamespace()
    if (options.writeDelay > 0 && !areWritesDelayed()) return rerunWithWriteDelay(options.writeDelay)
    await compare(options)
    return exitCodes.done
  } catch (error) {
    const { exitCode, line } = explain(error)
    if (line !== undefined) console.error(`bench:compare: ${line}`)
    return exitCode
  }
}

function makeProgram(): Command {
  const count = (min: number, max: number) => integerOption({ min, max })
  return new Command('bench:compare')
    .description('measure DISEQ and its peers in turns, with the same work, on this machine')
    .addOption(
      new Option(
        '--peers <list>',
        "any of cometbft, nats, etcd, launch (DISEQ with the launch page's settings) and baseline, comma-separated",
      )
        .default(otherSystems, otherSystems.join())
        .argParser(peersOf),
    )
    .option('--cometbft <path>', 'its program', 'cometbft')
    .option('--nats <path>', 'its program', 'nats-server')
    .option('--etcd <path>', 'its program', 'etcd')
    .option('--baseline <checkout>', 'another built checkout for the peer "baseline"')
    .option(
      '--validators <n>',
      'validators of each system; needs --peers cometbft',
      count(1, 64),
      usualValidators,
    )
    .option('--rounds <n>', 'turns of each system', count(1, 100), 3)
    .option('--steal-max <percent>', 'repeat a round with more steal time', count(0, 100), 100)
    .addOption(
      new Option('--rate <list>', 'messages/s, one stage per number; max: as fast as systems accept them')
        .default(['max'], 'max')
        .argParser(ratesOf),
    )
    .addOption(
      new Option('--form <form>', 'single: one message per request; array: many')
        .choices(['single', 'array'])
        .default('array'),
    )
    .option('--group <n>', 'messages per request, except with --form single', count(2, 10_000), 100)
    .option('--size <bytes>', 'size of each message', count(8, 65_536), 200)
    .option('--data <file>', 'file of messages to send instead of random ones, in hex, one per line')
    .addOption(
      new Option('--background <MB/s>', 'also send 64 KiB messages at this rate, unmeasured')
        .argParser(count(1, 100))
        .conflicts('data'),
    )
    .option(
      '--lead-in <seconds>',
      `unmeasured load of ${leadInRate} messages/s before the first stage`,
      count(0, 3_600),
      0,
    )
    .option('--warm-up <seconds>', 'warm-up time before measuring', count(0, 3_600), 10)
    .option('--duration <seconds>', 'duration of each stage', count(1, 3_600), 20)
    .option('--in-flight <n>', 'maximum concurrent requests', count(1, 4_096), 64)
    .option(
      '--pending <n>',
      'with rate max: maximum number of pending messages',
      count(1, 10_000_000),
      20_000,
    )
    .option(
      '--prefill <n>',
      'prefill each chain to this many messages before the first stage',
      count(0, 100_000_000),
      0,
    )
    .option(
      '--sync <seconds>',
      'maximum time for a new node to sync the chain at the end of a turn, if the system supports it',
      count(1, 3_600),
    )
    .option('--one-core', 'give each system, and the load generator with it, one core')
    .addOption(
      new Option('--core-each', 'keep each validator on a core of its own; needs --peers cometbft').conflicts(
        'oneCore',
      ),
    )
    .addOption(
      new Option('--sentries', 'put each validator behind a sentry; needs --peers cometbft').conflicts([
        'coreEach',
        'sync',
      ]),
    )
    .option(
      '--delay <ms>',
      'one-way delay between validators or their sentries, added by a TCP proxy or the links of --bandwidth; needs --peers cometbft',
      count(0, 1_000),
      0,
    )
    .option(
      '--bandwidth <mbit>',
      'uplink of each validator or sentry in Mbit/s, with real TCP in a network namespace; needs --peers cometbft',
      count(1, 10_000),
    )
    .addOption(
      new Option('--tcp <settings>', 'with --bandwidth; cubic unless given').choices(
        Object.keys(tcpSettings),
      ),
    )
    .option('--write-delay <ms>', 'delay of every synced write, added by strace', count(0, 1_000), 0)
    .addOption(
      new Option('--slow-validator <ms>', "delay of one validator's synced writes; needs --peers cometbft")
        .argParser(count(1, 2_000))
        .conflicts(['deadValidator', 'writeDelay']),
    )
    .option('--dead-validator', 'kill one validator before the load starts; needs --peers cometbft')
    .option('--output <dir>', 'directory for compare.json, table.md and latency.svg')
    .option('--json', 'print results as JSON')
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
}

async function compare(options: Options): Promise<void> {
  workloadOf(options)
  checkOptions(options)
  const { delay, bandwidth, tcp = 'cubic' } = options
  if (options.oneCore === true) keepToOneCore()
  const found = options.peers.map((name) => findPeer(name, options))
  for (const peer of found) if ('absent' in peer) console.error(`Left out: ${peer.absent}.`)
  const contenders = [
    diseqContender(options),
    ...found.flatMap((peer) => ('contender' in peer ? [peer.contender] : [])),
  ]
  for (const { name, description } of contenders) console.error(`${name}: ${description}.`)
  const measure = async (round: number) => {
    const turns: Turn[] = []
    const syncs: SyncFigures[] = []
    for (const contender of orderOf(contenders, round)) {
      const proxy =
        bandwidth === undefined ? new DelayProxy(delay) : await TcpLinks.open({ delay, bandwidth, tcp })
      try {
        await takeTurn(contender, round, options, { turns, syncs, proxy })
      } catch (error) {
        // A peer that fails has no figures for this round. Without DISEQ's figures there is nothing to compare.
        if (isOwn(contender.name) || !(error instanceof Error)) throw error
        console.error(`${contender.name} has no figures of round ${round + 1}: ${error.message}`)
      } finally {
        await proxy.close()
      }
    }
    return { turns, syncs }
  }
  const rounds = []
  for (let round = 0; round < options.rounds; round++)
    rounds.push(await quietRound(() => measure(round), options.stealMax))
  const [turns, syncs] = [rounds.flatMap(({ turns }) => turns), rounds.flatMap(({ syncs }) => syncs)]
  report(options, { contenders, found, turns, syncs })
}

function checkOptions(options: Options): void {
  const hasOthers = options.peers.some((name) => name === 'nats' || name === 'etcd')
  if (hasOthers && options.delay > 0) throw new UsageError('--delay works only with --peers cometbft')
  if (hasOthers && options.bandwidth !== undefined)
    throw new UsageError('--bandwidth works only with --peers cometbft')
  if (options.tcp !== undefined && options.bandwidth === undefined)
    throw new UsageError('--tcp needs --bandwidth')
  if (hasOthers && options.validators !== usualValidators)
    throw new UsageError('--validators works only with --peers cometbft')
  if (hasOthers && options.sentries) throw new UsageError('--sentries works only with --peers cometbft')
  if (hasOthers && options.coreEach) throw new UsageError('--core-each works only with --peers cometbft')
  if (options.coreEach && options.validators > cpus().length)
    throw new UsageError(`--core-each allows at most ${cpus().length} validators on this machine`)
  if (options.peers.includes('launch') && (options.sentries || faultOf(options)))
    throw new UsageError('the peer "launch" supports no sentries or faults')
  checkFault(options, { hasOthers })
}

function faultOf({ slowValidator, deadValidator }: Options): Fault | undefined {
  if (deadValidator === true) return { kind: 'dead' }
  return slowValidator === undefined ? undefined : { kind: 'slow', writeDelayMs: slowValidator }
}

function checkFault(options: Options, { hasOthers }: { readonly hasOthers: boolean }): void {
  const fault = faultOf(options)
  if (fault === undefined) return
  const flag = `--${fault.kind}-validator`
  if (hasOthers) throw new UsageError(`${flag} works only with --peers cometbft`)
  if (options.validators < usualValidators) throw new UsageError(`${flag} needs at least four validators`)
  if (fault.kind === 'slow' && outputOf('strace', ['-V']) === undefined)
    throw new Failure(`${flag} needs the program "strace" (on Linux)`)
}

function findPeer(name: PeerName, options: Options): Found {
  switch (name) {
    case 'cometbft':
      return findCometbft(options.cometbft, options)
    case 'nats':
      return findNats(options.nats)
    case 'etcd':
      return findEtcd(options.etcd)
    case 'launch':
      return { contender: launchContender(options) }
    case 'baseline':
      return { contender: { ...diseqContender({ ...options, checkout: options.baseline }), name } }
  }
}

/** Runs all loads on one system, from an empty chain. Figures measured before a failure are kept. */
async function takeTurn(
  contender: Contender,
  round: number,
  options: Options,
  {
    turns,
    syncs,
    proxy,
  }: { readonly turns: Turn[]; readonly syncs: SyncFigures[]; readonly proxy: DelayProxy | TcpLinks },
): Promise<void> {
  const running = await contender.start((port) => proxy.portTo(port), faultOf(options))
  // After a signal the system leaves neither processes nor files.
  const release = stoppedBySignals(running)
  try {
    if (options.prefill > 0) await fill(running, { contender, round, count: options.prefill })
    const stageOf = (rate: number | 'max') => ({
      ...loadOf(options, rate),
      drainMs,
      onProgress: console.error,
    })
    const leadIn = { ...stageOf(leadInRate), warmUpMs: 0, durationMs: 1_000 * options.leadIn }
    if (options.leadIn > 0) await runStage(running.target, workloadOf(options), leadIn)
    for (const rate of options.rate) {
      const loadAverage = loadavg()[0] ?? Number.NaN
      console.error(
        `Round ${round + 1}, ${contender.name}: ${rate} messages/s (load average ${loadAverage.toFixed(2)}) …`,
      )
      const stage = stageOf(rate)
      const [figures] = await Promise.all([
        runStage(running.target, workloadOf(options), stage),
        options.background && runBackground(running.target, options.background, stage),
      ])
      if (figures.accepted === 0) throw new Failure(`${contender.name} accepted no message`)
      // A stage shares a block's bytes equally among its messages, which is wrong if their sizes differ this much.
      const bytes = options.background ? { finalBytesPerSecond: figures.finalPerSecond * options.size } : {}
      turns.push({ round, figures: { ...figures, ...bytes, target: contender.name }, loadAverage })
    }
    const { syncing } = running
    if (options.sync === undefined || syncing === undefined) return
    console.error(`Round ${round + 1}, ${contender.name}: syncing a new node …`)
    const timeoutMs = options.sync * 1_000
    syncs.push(await measureSync(syncing, { target: contender.name, round, timeoutMs }))
  } finally {
    release()
    await running.stop()
  }
}

async function fill(
  { target }: RunningContender,
  { contender, round, count }: { contender: Contender; round: number; count: number },
): Promise<void> {
  console.error(`Round ${round + 1}, ${contender.name}: prefilling ${count} messages …`)
  const startedMs = performance.now()
  const put = await fillChain(target, { count })
  const seconds = (performance.now() - startedMs) / 1_000
  console.error(`${put} messages in ${seconds.toFixed(1)} s.`)
}

/** Stops the system on a signal. The returned function removes the handlers. */
function stoppedBySignals(running: RunningContender): () => void {
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
  const stop = () => {
    release()
    void running.stop().finally(() => process.exit(exitCodes.failed))
  }
  const release = () => {
    for (const signal of signals) process.off(signal, stop)
  }
  for (const signal of signals) process.on(signal, stop)
  return release
}

function report(
  options: Options,
  {
    contenders,
    found,
    turns,
    syncs,
  }: {
    contenders: readonly Contender[]
    found: readonly Found[]
    turns: readonly Turn[]
    syncs: readonly SyncFigures[]
  },
): void {
  const ratios = ratiosOf(turns)
  const stages = turns.map(({ figures }) => figures)
  const tables = [tableOf(stages), ratioTableOf(ratios)]
  if (syncs.length > 0) tables.push(syncTableOf(syncs))
  const table = tables.join('\n\n')
  const record = {
    parameters: { ...options, node: process.version, platform: `${process.platform} ${process.arch}` },
    cores: options.oneCore === true ? 1 : cpus().length,
    systems: contenders.map(({ name, description }) => ({ name, description })),
    leftOut: found.flatMap((peer) => ('absent' in peer ? [peer.absent] : [])),
    turns,
    ratios,
    syncs,
  }
  console.log(options.json === true ? JSON.stringify(record) : table)
  if (options.output !== undefined) {
    mkdirSync(options.output, { recursive: true })
    const write = (name: string, text: string) => writeFileSync(join(options.output ?? '.', name), text)
    write('compare.json', `${JSON.stringify(record, null, 2)}\n`)
    write('table.md', `${table}\n`)
    write('latency.svg', plotOf(stages, `${stages[0]?.messages ?? ''}, ${options.form}`))
  }
  // A peer's lost and repeated messages are only reported in its row.
  const isWhole = stages.every(
    ({ target, missing, doubled }) => !isOwn(target) || (missing === 0 && doubled === 0),
  )
  if (!isWhole)
    throw new Failure('messages that DISEQ accepted are missing from the chain, or duplicated in it')
}

function peersOf(text: string): PeerName[] {
  return text.split(',').map((part) => {
    const name = peerNames.find((peer) => peer === part)
    if (name === undefined)
      throw new InvalidArgumentError(`Expected a comma-separated subset of ${peerNames.join(', ')}.`)
    return name
  })
}

process.exitCode = await main(process.argv.slice(2))
