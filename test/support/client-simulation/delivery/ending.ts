// The end of a delivery run, after its faults: the network settles, and every wait must end.
import { isQuorum } from '../../../../src/core/quorum/index.ts'
import { Random } from '../../../../src/simulation/world/random.ts'
import { runAs } from '../clock.ts'
import { inject } from '../faults.ts'
import type { Context } from '../history.ts'
import type { AddressName } from '../scenario.ts'
import type { World } from '../world.ts'
import { type Application, isStopped } from './application.ts'
import { isUndone } from './checks.ts'
import type { DeliveryScenario } from './scenario.ts'

interface Run {
  readonly scenario: DeliveryScenario
  readonly world: World
  readonly applications: readonly Application[]
  readonly context: Context
}

/** A recovery may take three minutes, and calls that wait for each other may each use up their timeouts. */
const settleMaxMs = 400_000
/** Only a new era frees some stranded nodes, so other users keep sending if the network takes this long to settle. */
const trafficAfterMs = 60_000
const waitMaxMs = 60_000

export async function playEnding(run: Run): Promise<void> {
  const { scenario, applications } = run
  await settle(run)
  const acts = [(each: Application) => sendLast(each, run), (each: Application) => awaitMissing(each, run)]
  for (const act of Random.stream(scenario.seed, 'ending').shuffle(acts))
    await Promise.all(applications.map((each) => runAs(each.plan.name, () => act(each))))
  await settle(run)
  await sendBesideCut(run)
}

/** Waits until all calls have ended, every node has every block and nothing to add, and every validator may sign. */
async function settle({ applications, world, context: { clock, violate } }: Run): Promise<void> {
  const { chain } = world
  const awaited = () => [
    ...applications.flatMap(({ program }) => program.openCalls),
    ...(chain.isChangingSet ? ['a change request'] : []),
    ...chain.nodes.flatMap(({ number, replica, signing }) => {
      if (replica?.head.state.height !== chain.height) return `the blocks of node${number}`
      const maySign = signing?.gap === undefined && (signing?.firstHeight ?? 0) <= chain.height + 1
      if (replica.validator !== undefined && !maySign) return `the recovery of node${number}`
      return replica.mempool.stats().messages > 0 ? `the pool of node${number}` : []
    }),
  ]
  const startMs = clock.nowMs
  do {
    await clock.sleep(500)
    if (clock.nowMs - startMs > trafficAfterMs && clock.nowMs - startMs < 2 * trafficAfterMs) chain.grow()
  } while (awaited().length > 0 && clock.nowMs - startMs < settleMaxMs)
  if (awaited().length > 0)
    violate('progress', `still waiting for ${awaited().join(', ')}${statusesOf(world)}`)
}

function statusesOf({ hosts }: World): string {
  const statuses = hosts.map((host) => {
    const { finalHeight, health, signing } = host.status() ?? {}
    return `\n  ${host.name} at block ${finalHeight}: ${health?.sentence} (${signing?.reason})`
  })
  return statuses.join('')
}

/** Nothing that an application has been through may keep it from sending. An attempt may meet a dead connection, or a stopped
 *  namespace, after which it connects again. */
async function sendLast(application: Application, { world }: Run): Promise<void> {
  const step = {
    kind: 'send',
    name: `${application.plan.name}-last`,
    isFinalAwaited: true,
    timeoutMs: waitMaxMs,
  } as const
  for (let attempt = 0; attempt < 3; attempt++)
    if ((await application.take(step)).states[0]?.state === 'final') return
  application.program.violate('progress', `cannot send after the faults${statusesOf(world)}`)
}

/** An application that waits for an acknowledged message learns that it is final, or that its outcome is unknown. */
async function awaitMissing(application: Application, { world: { chain } }: Run): Promise<void> {
  const parcels = [...application.parcels.values()].filter((parcel) => !isUndone(parcel, chain))
  for (const { name, messages, acknowledgedAtMs, expiresAt } of parcels)
    for (const [index, { id, text }] of acknowledgedAtMs === undefined ? [] : messages.entries()) {
      const isMissing = () =>
        chain.height < expiresAt &&
        !application.reported.has(id) &&
        !chain.log.some((each) => each.text === text)
      if (!isMissing()) continue
      const { error } = await application.take({ kind: 'wait', name, index, timeoutMs: waitMaxMs })
      if (isMissing())
        application.program.violate(
          'lost',
          `${text} is neither final nor reported; its wait ended with: ${error?.message}`,
        )
    }
}

/** One node that the chain does not need is cut off. That delays no client for long if it can reach another. They send in
 *  turn, because concurrent requests would shuffle a load balancer's order, and so hide a client that depends on it. */
async function sendBesideCut(run: Run): Promise<void> {
  const { scenario, world, applications, context } = run
  const { lastCut, balancer, seed } = scenario
  const rules = world.chain.best?.replica?.sets.next
  if (lastCut === undefined || rules === undefined) return
  const { powers, thresholds } = rules
  if (!isQuorum(thresholds, thresholds.powerTotal - (powers[lastCut.node] ?? 0))) return
  context.trace('FAULT', `${lastCut.kind} of node${lastCut.node} starts`)
  const heal = inject(
    { ...lastCut, atMs: 0, forMs: 0 },
    { scenario, world, random: Random.stream(seed, 'last cut') },
  )
  const leadsElsewhere = (address: AddressName) =>
    address === 'balancer'
      ? ['round-robin', 'random'].includes(balancer.balancing) || !balancer.nodes.includes(lastCut.node)
      : address !== `node${lastCut.node}`
  for (const application of applications.filter(({ plan }) => plan.addresses.some(leadsElsewhere))) {
    const { name } = application.plan
    const step = { kind: 'send', name: `${name}-cut`, isFinalAwaited: true, timeoutMs: waitMaxMs } as const
    const send = () => runAs(name, () => application.take(step))
    const first = await send()
    // A namespace can stop as long as earlier messages are queued. The application has then connected again.
    const { states, error } = isStopped(first.error) ? await send() : first
    if (states[0]?.state !== 'final')
      application.program.violate(
        'wait',
        `${step.name} is not final while node${lastCut.node} is cut off: ${error?.message}`,
      )
  }
  heal()
  await settle(run)
}
