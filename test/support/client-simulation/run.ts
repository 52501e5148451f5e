// Runs a scenario: the real client and consumer, against the real routes over simulated replicas, in virtual time. The
// same scenario gives the same run. It replaces globals, so a process runs one at a time.
import { errorStack } from '../../../src/util/errors.ts'
import { checkFailover, checkOrder, checkPositions, checkStored } from './checks.ts'
import { Clock, currentOwner, replace, runAs } from './clock.ts'
import { scheduleFaults } from './faults.ts'
import type { Context } from './history.ts'
import { Reader } from './reader.ts'
import type { Scenario } from './scenario.ts'
import { World } from './world.ts'
import { Writer } from './writer.ts'

export interface Report {
  /** The first rule that was broken. */
  readonly violation: { readonly check: string; readonly text: string } | undefined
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
/** More events than this indicate a busy loop. */
const eventsMax = 500_000

interface RunOptions {
  /** Called with one line per event. */
  readonly onTrace?: ((line: string) => void) | undefined
  /** Names of checks that do not end the run, to see what else a bug breaks. */
  readonly skipped?: readonly string[] | undefined
}

export async function run(scenario: Scenario, { onTrace, skipped }: RunOptions = {}): Promise<Report> {
  const clock = new Clock(onTrace !== undefined)
  let violation: Report['violation']
  const trace = (who: string, text: string) =>
    onTrace?.(`${clock.nowMs.toFixed(1).padStart(9)} ${who.padEnd(8)} ${text}`)
  const violate = (check: string, text: string) => {
    trace('BROKEN', `${check}: ${text}`)
    if (!skipped?.includes(check)) violation ??= { check, text }
  }
  const context = { clock, trace, violate }
  const world = new World(scenario, context)
  const [writer, reader] = [new Writer(scenario, world, context), new Reader(scenario, world, context)]
  const programs = new Map([writer, reader].map(({ plan, program }) => [plan.name, program]))
  let recoveryMs: number | undefined
  const onUncaught = (error: unknown) => violate('uncaught', errorStack(error))
  clock.after(0, async () => {
    recoveryMs = await play({ scenario, context, world, writer, reader })
  })
  const current = () => programs.get(currentOwner() ?? '')
  const restores = [
    replace(globalThis, 'fetch', (...request: Parameters<typeof fetch>) =>
      current()?.network.fetch(...request),
    ),
    replace(console, 'warn', (text: string) => current()?.noteReport(text)),
    // Most errors are expected, and their stacks are expensive.
    replace(Error, 'stackTraceLimit', onTrace === undefined ? 0 : 12),
  ]
  process.on('unhandledRejection', onUncaught)
  try {
    await clock.run(scenario.seed, () => {
      if (clock.eventCount > eventsMax) violate('progress', `more than ${eventsMax} events`)
      return violation !== undefined || recoveryMs !== undefined
    })
  } finally {
    process.off('unhandledRejection', onUncaught)
    for (const restore of restores) restore()
  }
  const acknowledged = writer.sent.filter(({ isAcknowledged }) => isAcknowledged)
  const requests = [...programs.values()].reduce((sum, { network }) => sum + network.requestCount, 0)
  return { violation, acknowledged: acknowledged.length, requests, recoveryMs: recoveryMs ?? 0 }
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
