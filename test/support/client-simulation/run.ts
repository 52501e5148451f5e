// Runs a scenario: the real client and consumer, against the real routes over simulated replicas, in virtual time. The
// same scenario gives the same run.
import { checkFailover, checkOrder, checkPositions, checkStored } from './checks.ts'
import { world as outside, runAs } from './clock.ts'
import { scheduleFaults } from './faults.ts'
import type { Context, Failure } from './history.ts'
import { Reader } from './reader.ts'
import type { Scenario } from './scenario.ts'
import { type RunOptions, Simulation, type Violation } from './simulation.ts'
import { World } from './world.ts'
import { Writer } from './writer.ts'

export interface Report {
  /** The first rule that was broken. */
  readonly violation: Violation | undefined
  /** The calls that have failed for another reason than their deadline or signal. */
  readonly failures: readonly Failure[]
  readonly acknowledged: number
  readonly requests: number
  /** From the end of the faults until every call had ended and every reader had caught up. */
  readonly recoveryMs: number
}

/** After the faults, the chain and the clients' pauses may take this long, besides the clients' timeouts. */
const resumeMs = 20_000
/** A stream without heartbeats is given up after this time. */
const streamSilenceMs = 45_000
/** A reader that has been idle for `afterMs` is watched for `forMs`. Besides its long poll, it may make this many requests. */
const idle = { afterMs: 45_000, forMs: 60_000, requestsMax: 20 }

export async function run(scenario: Scenario, options: RunOptions = {}): Promise<Report> {
  const simulation = new Simulation(scenario.seed, options)
  const { context } = simulation
  const world = new World(scenario, context)
  const [writer, reader] = [new Writer(scenario, world, context), new Reader(scenario, world, context)]
  const programs = [writer.program, reader.program]
  let recoveryMs = 0
  const violation = await simulation.run(programs, async () => {
    recoveryMs = await play({ scenario, context, world, writer, reader })
  })
  const acknowledged = writer.sent.filter(({ isAcknowledged }) => isAcknowledged)
  const requests = programs.reduce((sum, { network }) => sum + network.requestCount, 0)
  const failures = [...writer.failures, ...reader.failures]
  return { violation, failures, acknowledged: acknowledged.length, requests, recoveryMs }
}

interface Cast {
  readonly scenario: Scenario
  readonly context: Context
  readonly world: World
  readonly writer: Writer
  readonly reader: Reader
}

/** The phases of a run: faults, recovery, an idle chain, and the checks. @returns the duration of the recovery. */
async function play(cast: Cast): Promise<number> {
  const { scenario, context, world, writer, reader } = cast
  const { clock, trace } = context
  world.start()
  scheduleFaults(scenario, world, context)
  void runAs(writer.plan.name, () => writer.run())
  const reading = runAs(reader.plan.name, () => reader.run())
  await clock.sleep(scenario.healMs)
  trace('FAULT', 'all have ended')
  await recover(cast)
  const recoveryMs = clock.nowMs - scenario.healMs
  if (scenario.endsIdle) await watchIdle(cast)
  runAs(reader.plan.name, () => reader.stop())
  await reading
  await runAs(outside, () => writer.program.checkAtRest())
  // A handshake may outlast the last call, and reports its failure when it ends.
  writer.program.closeClient()
  checkStored(writer, world)
  checkPositions(writer, world)
  checkOrder(writer, scenario, world)
  for (const each of [writer, reader]) checkFailover(each, scenario)
  return recoveryMs
}

/** Waits until all calls have ended, all that was acknowledged is final, and the reader has seen it. */
async function recover({ context, world, writer, reader }: Cast): Promise<void> {
  const { clock, violate } = context
  const until = async (check: string, forMs: number, problem: () => string | undefined) => {
    const endMs = clock.nowMs + forMs
    while (problem() !== undefined && clock.nowMs < endMs) await clock.sleep(250)
    // That would be the cause of the problem.
    checkStored(writer, world)
    if (problem() !== undefined) violate(check, `${problem()} after ${forMs} ms without faults`)
  }
  await until('progress', resumeMs + 2 * writer.plan.timeoutMs, () =>
    writer.isDone ? undefined : `the writer is still in ${writer.program.openCalls}`,
  )
  const texts = writer.sent.flatMap((sent) => (sent.isAcknowledged ? sent.texts : []))
  await until('delivery', resumeMs, () => {
    const missing = texts.find((text) => !world.chain.log.some((entry) => entry.text === text))
    return missing && `${missing} is acknowledged but not final`
  })
  const silenceMs = reader.plan.kind === 'stream' ? streamSilenceMs : reader.plan.timeoutMs
  await until(
    'progress',
    resumeMs + silenceMs,
    () => reader.awaited && `the reader lacks ${reader.awaited.text}`,
  )
}

async function watchIdle({ context, reader: { plan, program } }: Cast): Promise<void> {
  await context.clock.sleep(idle.afterMs)
  const before = program.network.requestCount
  await context.clock.sleep(idle.forMs)
  const count = program.network.requestCount - before
  // A short timeout shortens the long poll (protocol CL6).
  const holdMs = plan.kind === 'stream' ? Infinity : Math.max(2_000, plan.timeoutMs / 3)
  if (count > idle.forMs / holdMs + idle.requestsMax)
    program.violate('idle', `${count} requests in ${idle.forMs} ms without a block`)
}
