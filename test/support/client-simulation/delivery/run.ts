// Runs a delivery scenario: applications with the real client, on a chain that outgrows what its nodes keep.
import type { Chain } from '../chain.ts'
import { runAs } from '../clock.ts'
import { scheduleFaults } from '../faults.ts'
import type { Context } from '../history.ts'
import { type RunOptions, Simulation, type Violation } from '../simulation.ts'
import { World } from '../world.ts'
import { Application } from './application.ts'
import { checkApplication } from './checks.ts'
import { playEnding } from './ending.ts'
import { Operator } from './operator.ts'
import type { DeliveryScenario, Traffic, WrongClock } from './scenario.ts'
import { Witness } from './witness.ts'

export interface DeliveryReport {
  readonly violation: Violation | undefined
  /** What the run has reached. */
  readonly counts: Readonly<
    Record<
      | 'blocks'
      | 'state syncs'
      | 'restores'
      | 'rollbacks'
      | 'overrides'
      | 'acknowledged messages'
      | 'reported ids'
      | 'failed calls',
      number
    >
  >
}

export async function runDelivery(
  scenario: DeliveryScenario,
  options: RunOptions = {},
): Promise<DeliveryReport> {
  const simulation = new Simulation(scenario.seed, options)
  const { context } = simulation
  const world = new World(scenario, context)
  const { chain } = world
  const witness = new Witness(chain, context)
  const operator = new Operator(scenario, world, context)
  const applications = scenario.applications.map((plan) => new Application(plan, scenario, world, context))
  const programs = applications.map(({ program }) => program)
  const violation = await simulation.run(programs, async () => {
    for (const node of chain.nodes) node.start()
    operator.start()
    for (const wrong of scenario.clocks) scheduleClock(wrong, chain, context)
    scheduleFaults(scenario, world, context)
    for (const traffic of scenario.traffic) scheduleTraffic(traffic, chain, context)
    for (const each of applications) runAs(each.plan.name, () => each.start())
    await context.clock.sleep(endOf(scenario))
    await playEnding({ scenario, world, applications, context })
    for (const each of applications) checkApplication(each, chain, witness)
    for (const each of applications) runAs(each.plan.name, () => each.end())
    await context.clock.sleep(1)
  })
  const parcels = applications.flatMap((each) => [...each.parcels.values()])
  const acknowledged = parcels.filter(({ acknowledgedAtMs }) => acknowledgedAtMs !== undefined)
  const counts = {
    blocks: chain.height,
    'state syncs': chain.resets.filter(({ cause }) => cause === 'state sync').length,
    ...operator.counts,
    'acknowledged messages': acknowledged.flatMap(({ messages }) => messages).length,
    'failed calls': parcels.flatMap(({ outcomes }) => outcomes.filter(({ error }) => error)).length,
    'reported ids': applications.flatMap(({ reported }) => [...reported]).length,
  }
  return { violation, counts }
}

function scheduleTraffic({ atMs, blocks, everyMs }: Traffic, chain: Chain, { clock }: Context): void {
  for (let at = 0; at < blocks; at++) clock.at(atMs + at * everyMs, () => chain.grow())
}

function scheduleClock(
  { node, atMs, forMs, offsetMs }: WrongClock,
  chain: Chain,
  { clock, trace }: Context,
): void {
  const set = (clockOffsetMs: number) => {
    trace('FAULT', `the clock of node${node} is off by ${clockOffsetMs} ms`)
    Object.assign(chain.nodes[node] ?? {}, { clockOffsetMs })
  }
  clock.at(atMs, () => set(offsetMs))
  clock.at(atMs + forMs, () => set(0))
}

/** A clock may stay wrong. */
function endOf({ faults, losses, rollback, traffic, applications }: DeliveryScenario): number {
  return Math.max(
    rollback === undefined ? 0 : rollback.atMs + Math.max(...rollback.downMs),
    ...[...faults, ...losses].map(({ atMs, forMs }) => atMs + forMs),
    ...traffic.map(({ atMs, blocks, everyMs }) => atMs + blocks * everyMs),
    ...applications.flatMap(({ steps }) => steps.map(({ atMs }) => atMs)),
  )
}
