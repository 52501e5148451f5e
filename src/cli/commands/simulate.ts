// `diseq simulate`: runs the deterministic simulator on one or more seeds.

import { availableParallelism } from 'node:os'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { FaultGroup, GenerateOptions, RunReport, Scenario } from '../../simulation/index.ts'
import type { FaultModel } from '../../core/types/index.ts'
import { type CommonOptions, type Context, faultModelOption, integerOption, newCommand } from '../command.ts'
import { exitCodes, UsageError } from '../errors.ts'
import { plural } from '../format.ts'
import { ownCommand } from '../own-command.ts'
import { SimulationWorker } from './simulate/simulation-worker.ts'

interface Options extends CommonOptions {
  readonly seed: number
  readonly count: number
  readonly validators?: number
  readonly faults?: readonly FaultGroup[]
  readonly lies?: readonly string[]
  readonly faultModel?: FaultModel
  readonly topology?: GenerateOptions['topology']
  readonly liveness?: true
  readonly longer: number
  readonly jobs: number
  readonly trace?: true
  readonly shrink: boolean
}

/** The simulator's fault groups, duplicated here so that `--help` need not load the simulator. */
const groups = ['network', 'crash', 'disk', 'clock', 'liars', 'validators', 'seams', 'former-keys', 'upgrade']
const topologies = ['mesh', 'sentries', 'hubs', 'chains', 'random', 'any'] satisfies Options['topology'][]
const shrinkRunsMax = 400
/** After this many seeds, the search fails if some rare code path was never reached. A run with `--longer 3` counts as
 *  three. */
const seedsForAllMarks = 10_000
/** Seeds between permanent progress lines, which are printed even without a terminal. */
const seedsPerNote = 250

export function addSimulateCommand(program: Command, context: Context): void {
  newCommand(program, 'simulate', 'run real replicas on a simulated network, with seeded fault injection')
    .addOption(
      new Option('--seed <n>', 'the first seed')
        .argParser(integerOption({ min: 0, max: 0xffff_ffff }))
        .default(1),
    )
    .addOption(
      new Option('--count <n>', 'number of consecutive seeds to run; 0: until stopped')
        .argParser(integerOption({ min: 0, max: 1_000_000_000 }))
        .default(1),
    )
    .addOption(
      new Option('--validators <n>', 'number of validators (default: derived from the seed)').argParser(
        integerOption({ min: 1, max: 100 }),
      ),
    )
    .addOption(
      new Option(
        '--faults <groups>',
        `only these fault groups, comma-separated: ${groups.join(', ')}; or none`,
      ).argParser(groupsOf),
    )
    .addOption(
      new Option(
        '--lies <names>',
        'Byzantine behaviors, comma-separated (default: derived from the seed)',
      ).argParser((text: string) => text.split(',')),
    )
    .addOption(faultModelOption())
    .addOption(new Option('--topology <kind>', 'run every seed on a graph with relays').choices(topologies))
    .option('--liveness', 'heal only a bare quorum and the paths that join it; all other faults remain')
    .addOption(
      new Option('--longer <n>', "multiplier for a run's length and number of faults")
        .argParser(integerOption({ min: 1, max: 100 }))
        .default(1),
    )
    .addOption(
      new Option('--jobs <n>', 'number of worker processes; 0: one per core')
        .argParser(integerOption({ min: 0, max: 256 }))
        .default(1),
    )
    .option('--trace', 'print every event of the run')
    .option('--no-shrink', 'do not shrink a failing run')
    .action((options: Options) => simulate(options, context))
}

async function simulate(options: Options, context: Context): Promise<void> {
  const { behaviourNames } = await import('../../simulation/index.ts')
  const unknown = options.lies?.find((behaviour) => !behaviourNames.includes(behaviour))
  if (unknown !== undefined)
    throw new UsageError(
      `--lies: unknown behavior "${unknown}"; expected one of: ${behaviourNames.join(', ')}`,
    )
  if (options.faultModel === 'synchronous' && hasTopology(options))
    throw new UsageError(
      '--topology and --liveness do not apply to the synchronous model, which needs direct links',
    )
  if (options.trace !== undefined && options.count !== 1)
    throw new UsageError('--trace prints a single run: pass --seed without --count')
  if (options.count === 1) await simulateOne(options, context)
  else await simulateMany(options, context)
}

/** Runs in this process, so that it can be traced. */
async function simulateOne(options: Options, context: Context): Promise<void> {
  const { terminal } = context
  const { run, generateScenario, Tally } = await import('../../simulation/index.ts')
  const { trace, json } = options
  const report = await run(
    generateScenario(generateOptions(options.seed, options)),
    trace === undefined ? {} : { trace: (line) => terminal.print(line) },
  )
  if (json) terminal.print(JSON.stringify(report))
  if (report.violation !== undefined) await explainFailure(report, options, context)
  const tally = new Tally()
  tally.add(report)
  if (!json) terminal.print(tally.line)
}

/** Runs the seeds in worker processes. The next idle worker gets the next seed. */
async function simulateMany(options: Options, context: Context): Promise<void> {
  const { terminal } = context
  const { Tally } = await import('../../simulation/index.ts')
  const { seed: first, count, json } = options
  const end = count === 0 ? Number.POSITIVE_INFINITY : first + count
  const jobs = Math.min(options.jobs === 0 ? availableParallelism() : options.jobs, end - first)
  const tally = new Tally()
  let isStopped = false
  if (count === 0) {
    void terminal.untilStopped().signal.then(() => {
      isStopped = true
    })
  }
  let next = first
  let done = 0
  const work = async (worker: SimulationWorker) => {
    while (!isStopped && next < end) {
      const report = await worker.run(generateOptions(next++, options))
      tally.add(report)
      done += 1
      terminal.progress(tally.line)
      if (done % seedsPerNote === 0) terminal.note(tally.line)
      if (report.violation === undefined) continue
      // An unbounded search continues after a failure.
      if (count !== 0) isStopped = true
      await explainFailure(report, options, context)
    }
  }
  const workers = Array.from({ length: jobs }, () => new SimulationWorker())
  try {
    await Promise.all(workers.map(work))
  } finally {
    for (const worker of workers) worker.stop()
  }
  if (json) {
    terminal.print(JSON.stringify(tally.summary()))
    return
  }
  const isUnrestricted =
    options.faults === undefined &&
    options.lies === undefined &&
    options.faultModel === undefined &&
    !hasTopology(options)
  const missed = isUnrestricted && done * options.longer >= seedsForAllMarks ? tally.missedMarks : []
  if (missed.length > 0) {
    context.exitCode = exitCodes.failed
    terminal.note(`no run reached: ${missed.join('; ')}`)
  }
  for (const line of [...tally.faultLines, 'rare code paths reached:', ...tally.markLines])
    terminal.print(line)
  terminal.print(tally.line)
}

function hasTopology({ topology, liveness }: Options): boolean {
  return topology !== undefined || liveness === true
}

function generateOptions(seed: number, options: Options): GenerateOptions {
  const { validators, faults, faultModel, lies, longer, topology, liveness } = options
  return {
    seed,
    longer,
    ...(validators === undefined ? {} : { validators }),
    ...(faults === undefined ? {} : { faults }),
    ...(faultModel === undefined ? {} : { faultModel }),
    ...(lies === undefined ? {} : { lies }),
    ...(topology === undefined ? {} : { topology }),
    ...(liveness === undefined ? {} : { isLivenessMode: true }),
  }
}

/** Prints the violation, the command that reproduces it, and the minimal failing case. */
async function explainFailure(report: RunReport, options: Options, context: Context): Promise<void> {
  const { terminal } = context
  context.exitCode = exitCodes.failed
  const { check, text, atMs } = report.violation ?? { check: '', text: '', atMs: 0 }
  terminal.note(`seed ${report.seed} violates ${check} at ${Math.round(atMs)} ms: ${text}`)
  terminal.note(`reproduce with: ${replayCommand(report.seed, options)}`)
  if (!options.shrink) return
  const { run, generateScenario, shrink } = await import('../../simulation/index.ts')
  const scenario: Scenario = generateScenario(generateOptions(report.seed, options))
  const shrunk = await shrink(scenario, report, {
    runsMax: shrinkRunsMax,
    onStep: (step) => terminal.progress(`shrinking: ${step}`),
  })
  const { faults, byzantine, submissions, links, healed } = shrunk.scenario
  terminal.note(`minimal failing case (${shrunk.runs} runs):`)
  if (links !== undefined) terminal.note(`  ${JSON.stringify({ links, healed })}`)
  for (const fault of faults) terminal.note(`  ${JSON.stringify(fault)}`)
  for (const attacker of byzantine) terminal.note(`  ${JSON.stringify(attacker)}`)
  terminal.note(`  ${plural(submissions.length, 'submission')}; resulting trace:`)
  await run(shrunk.scenario, { trace: (line) => terminal.note(line) })
}

function replayCommand(seed: number, options: Options): string {
  const { validators, faults, lies, faultModel, longer, topology, liveness } = options
  const words = [`${ownCommand()} simulate --seed`, seed]
  if (validators !== undefined) words.push('--validators', validators)
  if (faults !== undefined) words.push('--faults', faults.length === 0 ? 'none' : faults.join())
  if (lies !== undefined) words.push('--lies', lies.join())
  if (faultModel !== undefined) words.push('--fault-model', faultModel)
  if (topology !== undefined) words.push('--topology', topology)
  if (liveness !== undefined) words.push('--liveness')
  if (longer !== 1) words.push('--longer', longer)
  return [...words, '--trace'].join(' ')
}

function groupsOf(text: string): FaultGroup[] {
  if (text === 'none') return []
  const names = text.split(',')
  const unknown = names.find((name) => !groups.includes(name))
  if (unknown !== undefined)
    throw new InvalidArgumentError(`Unknown group "${unknown}"; expected one of: ${groups.join(', ')}, none.`)
  return names as FaultGroup[]
}
