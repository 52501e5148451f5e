// Scenarios that combine features which rarely interact in practice: standby nodes, era pruning, state sync of a late
// node, database repair, lost signing records, and repeated network-wide power failures. Each is derived from an
// ordinary scenario, so validators, limits and protocol versions change at the same time.
import { eraLeadBlocks } from '../../core/sequencing/index.ts'
import type { FaultModel } from '../../core/types/index.ts'
import { drawSignerFaults } from '../fault-schedule.ts'
import { withRetention } from '../retention.ts'
import type { Fault, Scenario } from '../scenario.ts'
import { Random } from '../world/random.ts'
import { deliveryScenarios } from './delivery.ts'
import { withFork } from './fork.ts'
import { withLateVotes } from './late-votes.ts'
import { withManyViews } from './many-views.ts'
import { enableEras, isTransient, powerFailure, type CombinedScenario } from './combined-scenario.ts'
import { signingCases, withSigningCase } from './signing-recovery.ts'

/** The fraction of seeds that get a scenario from the first group, and of the rest that get one from the second. */
const combinedShare = 0.4
/** The fraction of the remaining seeds that target one rare code path. */
const rareShare = 0.15
/** The fraction of all seeds that test the guarantees to clients. */
const deliveryShare = 0.15
/** The fraction of seeds that have a height of about 100 views. */
const manyViewsShare = 0.03
/** The fraction of the remaining seeds in which a shared signer is restarted and restored. */
const signerFaultsShare = 0.08

/** @param wanted the caller's constraints. Scenarios that define their own network are not applied to constrained
 *  runs. */
export function withCombinedScenarios(
  scenario: Scenario,
  wanted: { readonly faultModel?: FaultModel; readonly validators?: number },
): Scenario {
  const random = Random.stream(scenario.seed, 'seams')
  if (scenario.isOverdue === true) return scenario
  const isFree = wanted.faultModel === undefined && wanted.validators === undefined
  const views = Random.stream(scenario.seed, 'many views')
  if (isFree && views.chance(manyViewsShare)) return withManyViews(scenario, views)
  const delivery = Random.stream(scenario.seed, 'delivery')
  if (isFree && delivery.chance(deliveryShare))
    return delivery.pick(Object.values(deliveryScenarios))(scenario, delivery)
  const signer = Random.stream(scenario.seed, 'signer faults')
  if (scenario.faultModel !== 'synchronous' && signer.chance(signerFaultsShare))
    return withSignerFaults(scenario, signer)
  if (random.chance(combinedShare)) {
    if (scenario.faultModel === 'synchronous') return withStandby(scenario, random)
    const scenarios = [
      withStandby,
      withEraNodes,
      withEraBoundaries,
      withRepair,
      withLostRecord,
      withSuccessiveLosses,
      withPowerFailures,
    ]
    return random.pick(scenarios)(scenario, random)
  }
  if (!isFree) return scenario
  if (!random.chance(combinedShare)) {
    if (!random.chance(rareShare)) return scenario
    return (random.chance(0.25) ? withCutJoining : withLateVotes)(scenario, random)
  }
  if (random.chance(0.7)) return withSigningCase(scenario, random.pick(signingCases()))
  return random.pick([withFork, withFlippedBits, withStandbyRepair])(scenario, random)
}

export type CombinedScenarioName = keyof typeof named

/** Applies the named combined scenario, regardless of what the seed would pick. */
export function withCombinedScenario(scenario: Scenario, name: CombinedScenarioName): Scenario {
  return named[name](scenario, Random.stream(scenario.seed, name))
}

/** A node that repairs its database before its first signature and its first block reports a missing signing record,
 *  and needs its operator. */
const repairing = { operators: { mayDecide: true } }

/** A validator has two nodes and one remote signer. The standby node replaces the observer. */
const withStandby: CombinedScenario = (scenario, random) => {
  const { powers, incoming, faults, byzantine, faultModel } = scenario
  const nodes = powers.length
  const isFaulty = (node: number) =>
    byzantine.some((attacker) => attacker.node === node) ||
    faults.some((fault) => 'node' in fault && fault.node === node && fault.kind !== 'crash')
  const eligible = [...powers.keys()].filter((node) => faultModel !== 'synchronous' || !isFaulty(node))
  if (eligible.length === 0) return scenario
  const plans = scenario.plannedChanges.map((plan) => ({
    ...plan,
    powers: withStandbySlot(plan.powers, { nodes, incoming, observers: scenario.observers }),
  }))
  return {
    ...scenario,
    observers: 1,
    standbys: [{ node: nodes, validator: random.pick(eligible) }],
    plannedChanges: plans.filter((plan) => plan.powers.some((power) => power > 0)),
    stopsOutgoing: false,
    lateUpgrades: [],
    byzantine: faultModel === 'synchronous' ? byzantine : [],
    faults:
      faultModel === 'synchronous'
        ? faults.filter((fault) => !('node' in fault) || fault.node < nodes)
        : faults.filter(isTransient),
    clockOffsetsMs: scenario.clockOffsetsMs.slice(0, nodes),
    submissions: scenario.submissions.map((each) => ({ ...each, node: each.node % nodes })),
  }
}

/** Extends `withStandby`: the signer is killed and rolled back at random times, while its nodes crash and lose their
 *  connections to it. Clients write to both nodes. */
const withSignerFaults: CombinedScenario = (given, random) => {
  const scenario = withStandby(given, random)
  const [shared] = scenario.standbys ?? []
  if (shared === undefined) return scenario
  const { node: standby, validator } = shared
  const faults = [...scenario.faults, ...drawSignerFaults(random, scenario.healMs, [validator, standby])]
  return {
    ...scenario,
    operators: { mayDecide: true },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    submissions: scenario.submissions.map((each) =>
      each.node === validator && random.chance(0.5) ? { ...each, node: standby } : each,
    ),
  }
}

/** Voting powers with the standby node, which never has any, in the observer's position. */
function withStandbySlot(
  powers: readonly number[],
  { nodes, incoming, observers }: { nodes: number; incoming: number; observers: number },
): number[] {
  const joining = powers.slice(nodes + observers, nodes + observers + incoming)
  return [...powers.slice(0, nodes), 0, ...joining]
}

/** Some nodes prune old eras. One of them starts late with no data, and joins at the latest era by state sync. */
const withEraNodes: CombinedScenario = (scenario, random) => {
  const { powers, limits } = scenario
  // A short run with many blocks.
  const healMs = Math.min(scenario.healMs, 8_000)
  const late = powers.length
  const total = late + 1
  // A node can join an era as soon as it starts only if eras are longer than the run of blocks retained before one.
  const eraBlocks = eraLeadBlocks + random.between(2, 6)
  const upMs = Math.floor(healMs * random.within(0.5, 0.9))
  const away: Fault = {
    kind: 'crash',
    moment: 'now',
    skip: 0,
    losesPower: true,
    node: late,
    atMs: 0,
    forMs: upMs,
  }
  const faults = scenario.faults.filter(
    (fault) => fault.atMs < healMs && (!('node' in fault) || fault.node < late),
  )
  const submissions = Array.from({ length: Math.floor(healMs / 40) }, (_, at) => ({
    atMs: 50 + 40 * at,
    node: random.between(0, late - 1),
    messages: [{ data: random.bytes(8), timestamp: at }],
  }))
  // Clients also send to the late node, at first while it catches up.
  for (let afterMs = 10; upMs + afterMs < healMs; afterMs += Math.min(afterMs, 200)) {
    const messages = [{ data: Buffer.from('late'), timestamp: afterMs }]
    submissions.push({ atMs: upMs + afterMs, node: late, messages })
  }
  submissions.sort((a, b) => a.atMs - b.atMs)
  const eraNodes = [...Array(total).keys()].filter((node) => node === late || random.chance(0.5))
  return withRetention({
    ...scenario,
    observers: 1,
    incoming: 0,
    stopsOutgoing: false,
    lateUpgrades: [],
    healMs,
    ...enableEras(scenario, eraBlocks),
    distance: { kind: 'uniform', minMs: 0.1, maxMs: 5 },
    settings: { ...scenario.settings, viewTimeoutMs: 150, proposalGraceMs: 0 },
    // A change request must fit in one message.
    limits: { ...limits, maxMessageBytes: 4_096, maxBatchBytes: 8_192 },
    eraNodes,
    faults: [away, ...faults],
    clockOffsetsMs: [...scenario.clockOffsetsMs.slice(0, late), 0],
    submissions,
  })
}

/** Extends `withEraNodes`: validators change just before era boundaries, messages are resent, the late node has a
 *  checkpoint or is a validator's standby, and a node that has pruned repairs its database. */
const withEraBoundaries: CombinedScenario = (given, random) => {
  const hasStandby = random.chance(0.5)
  const harmless = given.faults.filter(({ kind }) => kind === 'duplication' || kind === 'clock-jump')
  // With a large network, real signatures or a flood, its 250 blocks would dominate the running time of a search.
  const small = given.powers.length > 4 ? ofThree(honest(given)) : given
  const byzantine = hasStandby
    ? []
    : small.byzantine.map(({ node }) => ({ node, lies: ['equivocating-voter'] }))
  const base = { ...small, byzantine, hasRealCrypto: false, healMs: 8_000, faults: harmless }
  const scenario = withEraNodes(base, random)
  const { powers, healMs, submissions } = scenario
  const late = powers.length
  const changes = [2, 3].map((factor) => ({
    atMs: healMs,
    blocksBeforeEra: random.between(1, 6),
    powers: [...powers.map((power) => factor * power), 0],
  }))
  const node = random.pick(scenario.eraNodes ?? [late])
  // A sole validator's blocks may exist nowhere else.
  const lost = node === late || late > 1 ? random.pick([0, 0.1]) : 0
  return {
    ...scenario,
    ...(hasStandby ? { standbys: [{ node: late, validator: random.between(0, late - 1) }] } : {}),
    ...repairing,
    plannedChanges: [...scenario.plannedChanges, ...changes],
    faults: [
      ...scenario.faults,
      { kind: 'checkpoint', node: late, atMs: random.between(500, healMs / 2 - 1) },
      { kind: 'damaged-database', node, atMs: healMs - 600, lost, forMs: 300 },
    ],
    submissions: submissions.map((each, at) =>
      at > 0 && random.chance(0.1)
        ? { ...each, messages: random.pick(submissions.slice(0, at)).messages }
        : each,
    ),
  }
}

/** The late node of `withEraNodes` is partitioned just after it starts, for longer than state sync waits for a peer. */
const withCutJoining: CombinedScenario = (given, random) => {
  const small = { ...ofThree(honest(given)), hasRealCrypto: false, healMs: 8_000, faults: [] }
  const scenario = withEraNodes(small, random)
  const [late, upMs, forMs] = [scenario.powers.length, 8_000, 70_000]
  // State sync runs from about 40 to 80 ms after the node starts.
  const atMs = upMs + random.between(20, 100)
  return {
    ...scenario,
    healMs: atMs + forMs,
    faults: [
      { kind: 'crash', moment: 'now', skip: 0, losesPower: true, node: late, atMs: 0, forMs: upMs },
      { kind: 'partition', groups: [[], [late]], atMs, forMs },
    ],
  }
}

/** One of a validator's two nodes repairs its database, or loses it and gets a checkpoint, while all others lose
 *  power. */
const withStandbyRepair: CombinedScenario = (given, random) => {
  const scenario = withStandby(given, random)
  const { powers, healMs, standbys = [] } = scenario
  const node = random.pick(standbys.flatMap((each) => [each.node, each.validator]))
  const atMs = random.between(1_000, Math.floor(healMs * 0.7))
  const others = [...powers.keys(), powers.length].filter((other) => other !== node)
  // If one validator is a quorum by itself, its last block may exist nowhere else.
  const damage: Fault[] =
    powers.length < 4 || random.chance(0.5)
      ? [{ kind: 'damaged-database', node, atMs, lost: 0, forMs: 300 }]
      : [
          { kind: 'checkpoint', node, atMs: atMs - 500 },
          { kind: 'flipped-byte', node, atMs, forMs: 300 },
        ]
  return {
    ...scenario,
    ...repairing,
    faults: [...damage, ...powerFailure(others, { atMs: atMs + 1, random })],
  }
}

/** Bits flip in a running node's stored blocks. Each message goes to two nodes, so that blocks skip some duplicates. */
const withFlippedBits: CombinedScenario = (given, random) => {
  const scenario = ofThree(honest(given))
  const faults = Array.from(
    { length: 12 },
    (_, at): Fault => ({ kind: 'flipped-bit', node: 0, atMs: 3_000 + 1_000 * at }),
  )
  const submissions = scenario.submissions.slice(0, 30).flatMap((each, timestamp) => [
    each,
    {
      ...each,
      node: (each.node + 1) % 3,
      messages: [...each.messages, { data: random.bytes(8), timestamp }],
    },
  ])
  return { ...scenario, faults, submissions, healMs: 15_000 }
}

/** A node repairs its damaged database while the others crash. In half of these runs, all three validators are
 *  needed. */
const withRepair: CombinedScenario = (given, random) => {
  const scenario = random.chance(0.5) ? given : ofThree(given)
  const { healMs, powers } = scenario
  const node = random.between(0, powers.length - 1)
  const atMs = random.between(1_000, Math.floor(healMs * 0.7))
  const lost = random.pick([0, 0.1])
  // Nobody else has the blocks of an only validator, which then rightly stays halted.
  const damage: Fault = {
    kind: 'damaged-database',
    node,
    atMs,
    lost: powers.length > 1 ? lost : 0,
    forMs: 300,
  }
  const others = [...powers.keys()].filter((other) => other !== node)
  return {
    ...honest(scenario),
    ...repairing,
    faults: [damage, ...powerFailure(others, { atMs: atMs + 1, random })],
  }
}

/** A validator loses its signing record, and possibly its database. Its operator resumes signing. */
const withLostRecord: CombinedScenario = (scenario, random) => {
  const { healMs, powers } = scenario
  const node = random.between(0, powers.length - 1)
  const atMs = random.between(1_000, Math.floor(healMs * 0.7))
  const withDatabase = powers.length > 1 && random.chance(0.5)
  const lost: Fault = { kind: 'lost-record', node, atMs, withDatabase, isDecided: true, forMs: 300 }
  return { ...honest(scenario), plannedChanges: [], lateUpgrades: [], faults: [lost] }
}

/** One of four validators loses its signing record while the network is idle. It must be signing again by the time
 *  another fails permanently. In some runs the second fails while the first is still recovering, which may require an
 *  operator's decision. */
const withSuccessiveLosses: CombinedScenario = (scenario, random) => {
  const isEarly = random.chance(0.3)
  // Each of three heights may lose a view led by the recovering validator.
  const [lossMs, failureMs] = [1_500, isEarly ? random.between(2_000, 5_000) : 20_000]
  const healMs = failureMs + 2_000
  const [node = 0, gone = 1, ...others] = random.shuffle([0, 1, 2, 3])
  const sent = scenario.submissions.filter(
    ({ atMs }) => atMs < lossMs - 500 || (atMs > failureMs && atMs < healMs),
  )
  return {
    ...honest(scenario),
    powers: [1, 1, 1, 1],
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    lateUpgrades: [],
    healMs,
    ...(isEarly ? { operators: { mayDecide: true } } : {}),
    clockOffsetsMs: [0, 0, 0, 0],
    settings: { ...scenario.settings, emptyBlockIntervalMs: 0 },
    faults: [
      {
        kind: 'lost-record',
        node,
        atMs: lossMs,
        withDatabase: random.chance(0.5),
        isDecided: false,
        forMs: 300,
      },
      { kind: 'gone', node: gone, atMs: failureMs },
    ],
    submissions: [
      ...sent,
      { atMs: healMs, node: node, messages: [{ data: random.bytes(8), timestamp: 0 }] },
    ].map((each) => ({ ...each, node: others[each.node % 2] ?? 0 })),
  }
}

/** All machines lose power simultaneously, repeatedly. */
const withPowerFailures: CombinedScenario = (scenario, random) => {
  const { powers, observers, incoming, healMs } = scenario
  const nodes = [...Array(powers.length + observers + incoming).keys()]
  const faults: Fault[] = []
  for (let atMs = random.between(300, 2_000); atMs < healMs - 1_000; atMs += random.between(600, 3_000))
    faults.push(...powerFailure(nodes, { atMs, random }))
  return { ...honest(scenario), faults }
}

const named = {
  ...deliveryScenarios,
  fork: withFork,
  'cut while joining': withCutJoining,
  'late votes': withLateVotes,
  'many views': withManyViews,
  'era borders': withEraBoundaries,
  'flipped bits': withFlippedBits,
  'loss in turn': withSuccessiveLosses,
  'signer faults': withSignerFaults,
  'standby and repair': withStandbyRepair,
}

function ofThree(scenario: Scenario): Scenario {
  return {
    ...scenario,
    powers: [1, 1, 1],
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    lateUpgrades: [],
    clockOffsetsMs: [0, 0, 0],
    submissions: scenario.submissions.map((each) => ({ ...each, node: each.node % 3 })),
  }
}

function honest(scenario: Scenario): Scenario {
  return { ...scenario, byzantine: [] }
}
