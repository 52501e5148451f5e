// The test matrix for signing recovery (protocol D6 to D11): an event, a network, with or without traffic, and
// whatever further faults the fault model allows. Each run must end with all validators signing and a new message
// final (operators/resuming.ts).
import type { FaultModel } from '../../core/types/index.ts'
import { falseReporterBehaviour } from '../byzantine/index.ts'
import { thresholdsOfModel } from '../checks/context.ts'
import type { Fault, Scenario, Submission } from '../scenario.ts'
import { Random } from '../world/random.ts'
import { type SigningEvent, type EventPlan, signingEvents } from './signing-events.ts'

export interface SigningCase {
  readonly event: SigningEvent
  readonly powers: readonly number[]
  /** By default `byzantine`. */
  readonly faultModel?: FaultModel
  readonly isBusy: boolean
  /** `down`: as many other validators fail permanently as the fault model allows. `liar`: they are Byzantine
   *  instead. */
  readonly trouble: 'none' | 'down' | 'liar'
}

const equal = (count: number) => Array<number>(count).fill(1)
const networks: readonly Pick<SigningCase, 'powers' | 'faultModel'>[] = [
  ...[...[1, 2, 3, 4, 5, 7].map(equal), [3, 1, 1], [4, 1, 1, 1]].map((powers) => ({ powers })),
  ...[...[2, 3, 5].map(equal), [2, 1, 1], [3, 2, 2]].map((powers) => ({
    powers,
    faultModel: 'crash' as const,
  })),
]

/** All cases that are possible within the fault model. */
export function signingCases(): SigningCase[] {
  const all = (Object.keys(signingEvents) as SigningEvent[]).flatMap((event) =>
    networks.flatMap((network) =>
      (['none', 'down', 'liar'] as const).flatMap((trouble) =>
        [false, true].map((isBusy) => ({ event, ...network, isBusy, trouble })),
      ),
    ),
  )
  return all.filter((each) => each.powers.some((_, first) => planOf(each, first) !== undefined))
}

/** The scenario's seed decides which validator the event affects. @throws RangeError for an impossible case. */
export function withSigningCase(scenario: Scenario, given: SigningCase): Scenario {
  const { powers, isBusy, faultModel = 'byzantine' } = given
  const random = Random.stream(scenario.seed, 'signing again')
  // The first validator has the most power, and the last the least.
  const firsts = random.shuffle([0, powers.length - 1])
  const plan = firsts.map((first) => planOf(given, first)).find((each) => each !== undefined)
  if (plan === undefined) throw new RangeError(`the fault model does not allow ${JSON.stringify(given)}`)
  const { faults, byzantine, mayDecide, healthy, sent, more } = plan
  const times = new Set([300, 900, 1_500])
  for (const { atMs } of isBusy ? faults : [])
    for (let step = -10; step < 10; step++) times.add(150 * Math.max(1, Math.round(atMs / 150) + step))
  const submissions = [...times].map(
    (atMs, timestamp): Submission => ({
      atMs: atMs + random.between(0, 100),
      node: random.pick(healthy),
      messages: [{ data: random.bytes(8), timestamp }],
    }),
  )
  return {
    ...scenario,
    powers,
    faultModel,
    faults,
    byzantine,
    operators: { mayDecide },
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    lateUpgrades: [],
    stopsOutgoing: false,
    clockOffsetsMs: [],
    settings: { ...scenario.settings, emptyBlockIntervalMs: 0, statusIntervalMs: 2_000 },
    // A change request must fit in one message.
    limits: { ...scenario.limits, maxMessageBytes: 4_096, maxBatchBytes: 8_192 },
    submissions: [...submissions, ...sent].sort((a, b) => a.atMs - b.atMs),
    healMs: 500 + Math.max(...faults.map((fault) => fault.atMs + ('forMs' in fault ? fault.forMs : 0))),
    // The status asks for an operator's decision after two minutes, and two recoveries and a lost commitment take a
    // minute each.
    settleMs: (scenario.settleMs * 5) / 3,
    ...more,
  }
}

/** Undefined if the case is impossible for this validator. */
function planOf({ event, powers, trouble, faultModel = 'byzantine' }: SigningCase, first: number) {
  const { faulty, byzantineMax, quorum } = thresholdsOfModel(powers, faultModel)
  const powerOf = (nodes: readonly number[]) => nodes.reduce((sum, node) => sum + (powers[node] ?? 0), 0)
  const others = [...powers.keys()].filter((node) => node !== first).reverse()
  const eventPlan: EventPlan | undefined = signingEvents[event]({
    powers,
    first,
    others,
    faulty,
    byzantineMax,
  })
  if (eventPlan === undefined) return undefined
  const { hit, gaps = [], isCopy = false, sent = [], more = {} } = eventPlan
  const lostPower = Math.max(0, ...gaps.map(powerOf))
  // D7 and D8 need no operator.
  const mayDecide = gaps.some(
    (nodes) => powerOf(nodes) > faulty && (faulty > 0 || nodes.length > 1 || powerOf(nodes) >= quorum),
  )
  // A validator counts as faulty until it has recovered, so fewer validators may be down. A Byzantine validator must be
  // harmless even then, unless an operator or a stale copy relies on its reports.
  const spare = faulty - lostPower
  const powerAllowed =
    trouble === 'liar' ? Math.min(byzantineMax, mayDecide || isCopy ? spare : byzantineMax) : spare
  const affected: number[] = []
  for (const node of trouble === 'none' ? [] : others)
    if (!hit.includes(node) && powerOf([...affected, node]) <= powerAllowed) affected.push(node)
  if (trouble !== 'none' && affected.length === 0) return undefined
  const gone = affected.map((node): Fault => ({ kind: 'gone', node, atMs: 2_000 }))
  return {
    mayDecide,
    sent,
    more,
    faults: [...(trouble === 'down' ? gone : []), ...eventPlan.faults].sort((a, b) => a.atMs - b.atMs),
    byzantine: trouble === 'liar' ? affected.map((node) => ({ node, lies: [falseReporterBehaviour] })) : [],
    healthy: [...powers.keys()].filter((node) => !affected.includes(node)),
  }
}
