// Runs a delivery scenario: applications with the real client, on a chain that outgrows what its nodes keep.
import type { Chain } from '../chain.ts'
import { runAs } from '../clock.ts'
import { scheduleFaults } from '../faults.ts'
import type { Context } from '../history.ts'
import { type RunOptions, Simulation, type Violation } from '../simulation.ts'
import { World } from '../world.ts'
import { Application } from './application.ts'
import { checkApplication } from './checks.ts'
import type { DeliveryScenario, Traffic } from './scenario.ts'
import { Witness } from './witness.ts'

export interface DeliveryReport {
  readonly violation: Violation | undefined
  /** What the run has reached. */
  readonly counts: Readonly<
    Record<'blocks' | 'state syncs' | 'acknowledged messages' | 'reported ids', number>
  >
}

/** After the faults, calls that wait for each other may each use up their timeouts. */
const settleMaxMs = 180_000

export async function runDelivery(
  scenario: DeliveryScenario,
  options: RunOptions = {},
): Promise<DeliveryReport> {
  const simulation = new Simulation(scenario.seed, options)
  const { context } = simulation
  const world = new World(scenario, context)
  const { chain } = world
  const witness = new Witness(chain, context)
  const applications = scenario.applications.map((plan) => new Application(plan, scenario, world, context))
  const programs = applications.map(({ program }) => program)
  const violation = await simulation.run(programs, async () => {
    world.start()
    scheduleFaults(scenario, world, context)
    for (const traffic of scenario.traffic) scheduleTraffic(traffic, chain, context)
    for (const each of applications) runAs(each.plan.name, () => each.start())
    await context.clock.sleep(endOf(scenario))
    await settle(applications, chain, context)
    for (const each of applications) void runAs(each.plan.name, () => sendLast(each))
    await settle(applications, chain, context)
    for (const each of applications) checkApplication(each, chain, witness)
  })
  const parcels = applications.flatMap((each) => [...each.parcels.values()])
  const acknowledged = parcels.filter(({ acknowledgedAtMs }) => acknowledgedAtMs !== undefined)
  const counts = {
    blocks: chain.height,
    'state syncs': chain.resets.filter(({ cause }) => cause === 'state sync').length,
    'acknowledged messages': acknowledged.flatMap(({ messages }) => messages).length,
    'reported ids': applications.flatMap(({ reported }) => [...reported]).length,
  }
  return { violation, counts }
}

function scheduleTraffic({ atMs, blocks, everyMs }: Traffic, { nodes }: Chain, { clock }: Context): void {
  for (let at = 0; at < blocks; at++)
    clock.at(atMs + at * everyMs, () => {
      const node = nodes.find(({ replica }) => replica !== undefined)
      void node?.submit([{ data: Buffer.from('-'), timestamp: Math.round(clock.nowMs) }])
    })
}

function endOf({ faults, traffic, applications }: DeliveryScenario): number {
  return Math.max(
    ...faults.map(({ atMs, forMs }) => atMs + forMs),
    ...traffic.map(({ atMs, blocks, everyMs }) => atMs + blocks * everyMs),
    ...applications.flatMap(({ steps }) => steps.map(({ atMs }) => atMs)),
  )
}

/** Waits until all calls have ended, and every node has every block and nothing to add. */
async function settle(
  applications: readonly Application[],
  chain: Chain,
  { clock, violate }: Context,
): Promise<void> {
  const awaited = () => [
    ...applications.flatMap(({ program }) => program.openCalls),
    ...chain.nodes.flatMap(({ number, replica }) => {
      if (replica?.head.state.height !== chain.height) return `the blocks of node${number}`
      return replica.mempool.stats().messages > 0 ? `the pool of node${number}` : []
    }),
  ]
  const endMs = clock.nowMs + settleMaxMs
  do await clock.sleep(500)
  while (awaited().length > 0 && clock.nowMs < endMs)
  if (awaited().length > 0) violate('progress', `still waiting for ${awaited().join(', ')}`)
}

/** Nothing that a client has been through may keep it from sending. Each attempt may meet a dead connection. */
async function sendLast(application: Application): Promise<void> {
  const step = { kind: 'send', name: `${application.plan.name}-last`, isFinalAwaited: true } as const
  for (let attempt = 0; attempt < 3; attempt++)
    if ((await application.take(step)).states[0]?.state === 'final') return
  application.program.violate('progress', 'cannot send after the faults')
}
