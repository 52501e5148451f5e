// Scenarios for the guarantees to clients: ordering, bounded waiting time, and finality of every accepted message. All
// nodes are honest. Each is a script whose sizes and times vary with the seed. Those without load also keep the seed's
// transient faults.
import type { Fault, Scenario, Submission } from '../scenario.ts'
import type { Random } from '../world/random.ts'
import { enableEras, isTransient, type CombinedScenario } from './combined-scenario.ts'

/** By this time, every validator has finished asking its peers what it signed before (protocol D6). */
const startMs = 1_500
const validators = [0, 1, 2, 3]
const follower = 4

/** The default byte limits, divided by 128. A block holds 16 flood messages. */
const smallLimits = {
  maxMessageBytes: 2_048,
  maxBatchBytes: 4_096,
  maxBlockBytes: 16_384,
  maxBlockBatches: 1_000,
  maxCommitmentEntries: 1_000,
}
const floodMessageBytes = 900

/** Four honest validators, and followers from node 4 on. */
function networkOf(given: Scenario, { observers, healMs }: { observers: number; healMs: number }): Scenario {
  return {
    ...given,
    powers: [1, 1, 1, 1],
    observers,
    healMs,
    settleMs: 150_000,
    byzantine: [],
    incoming: 0,
    plannedChanges: [],
    lateUpgrades: [],
    stopsOutgoing: false,
    settings: { ...given.settings, poolMaxBatches: 2_000 },
    faults: given.faults.filter((fault) => isTransient(fault) && fault.atMs < healMs),
  }
}

interface Stream {
  readonly node: number
  readonly fromMs: number
  readonly untilMs: number
  readonly everyMs: number
  readonly sizeBytes?: number
  /** Assigned to messages round-robin. */
  readonly namespaces?: readonly string[]
  readonly withinBlocks?: number
}

/** The requests of clients that each send one message at a fixed interval. */
function submissionsOf(streams: readonly Stream[]): Submission[] {
  let timestamp = 0
  return streams
    .flatMap(({ fromMs, untilMs, everyMs, sizeBytes = 8, namespaces = ['orders'], ...rest }) =>
      Array.from({ length: Math.ceil((untilMs - fromMs) / everyMs) }, (_, at) => {
        const namespace = namespaces[at % namespaces.length] ?? ''
        const messages = [{ data: new Uint8Array(sizeBytes), timestamp: timestamp++, namespace }]
        return { ...rest, atMs: fromMs + at * everyMs, messages }
      }),
    )
    .sort((a, b) => a.atMs - b.atMs)
}

const namespacesOf = (count: number) => Array.from({ length: count }, (_, at) => `flood-${at}`)
const isolated = (node: number, times: { atMs: number; forMs: number }): Fault => ({
  kind: 'partition',
  groups: [[], [node]],
  ...times,
})
const restarted = (node: number, times: { atMs: number; forMs: number }): Fault => ({
  kind: 'crash',
  node,
  moment: 'now',
  skip: 0,
  losesPower: true,
  ...times,
})

/** One client sends single messages, multi-batch requests and groups to one node, without waiting for finality. The
 *  network reorders frames; the node is partitioned, has its clock set back, and restarts. */
const withOneSender: CombinedScenario = (given, random) => {
  const scenario = networkOf(given, { observers: 1, healMs: 5_000 })
  const node = random.pick([0, follower])
  let timestamp = 0
  const submissions = Array.from({ length: 40 }, (_, at) => ({
    node,
    atMs: startMs + 100 * at + random.between(0, 80),
    isGroup: random.chance(0.2),
    messages: Array.from({ length: random.pick([1, 1, 1, 4]) }, () => ({
      data: new Uint8Array(random.pick([8, 300])),
      timestamp: timestamp++,
      namespace: random.pick(['orders', 'orders', 'quotes']),
    })),
  }))
  const atMs = startMs + random.between(500, 1_000)
  const faults: Fault[] = [
    { kind: 'reordering', atMs: startMs, forMs: 3_500, rate: 0.5, maxMs: 300 },
    isolated(node, { atMs, forMs: 2_000 }),
    { kind: 'clock-jump', atMs: atMs + 400, node, byMs: -2_000 },
    restarted(node, { atMs: atMs + 900, forMs: 300 }),
  ]
  return { ...scenario, submissions, faults: [...scenario.faults, ...faults] }
}

/** A client fails over from a node whose outbound links are cut: it resends everything that is not final to the next
 *  node, and continues there. */
const withFailover: CombinedScenario = (given, random) => {
  const scenario = networkOf(given, { observers: 1, healMs: 5_000 })
  const [first = 0, second = 1] = random.shuffle([0, 1, follower])
  const sent = submissionsOf([{ node: first, fromMs: startMs, untilMs: startMs + 2_000, everyMs: 100 }])
  const [count, failoverMs] = [random.between(5, 15), startMs + 2_000]
  const others = [...validators, follower].filter((node) => node !== first)
  const forMs = 2_000 + random.between(0, 600)
  return {
    ...scenario,
    submissions: [
      ...sent.slice(0, count),
      ...sent.map((each, at) => ({ ...each, node: second, atMs: failoverMs + 30 * at })),
    ],
    faults: [...scenario.faults, { kind: 'one-way-cut', from: [first], to: others, atMs: startMs, forMs }],
  }
}

/** While the chain is halted, a validator loses power between publishing a batch and persisting it, and gets the batch
 *  back from a peer. Its client got no response and resends the message, then sends the next one just as the partition
 *  ends. */
const withResendAfterCrash: CombinedScenario = (given, random) => {
  const scenario = networkOf(given, { observers: 0, healMs: 7_000 })
  const endMs = random.between(6_200, 6_900)
  const sent = (atMs: number, timestamp: number) => ({
    node: 0,
    atMs,
    messages: [{ data: new Uint8Array(8), timestamp }],
  })
  const faults: Fault[] = [
    { kind: 'partition', groups: [[], [2, 3]], atMs: 1_900, forMs: endMs - 1_900 },
    { kind: 'crash', node: 0, atMs: 1_990, forMs: 300, moment: 'before-write', skip: 0, losesPower: true },
    { kind: 'reordering', rate: 0.7, maxMs: 300, atMs: 5_900, forMs: 1_100 },
  ]
  return {
    ...scenario,
    faults: [...scenario.faults, ...faults],
    // The seed's own faults may keep the node down for all but the last submission.
    submissions: [sent(2_000, 1), sent(6_000, 1), sent(endMs + 10, 2), sent(7_100, 3)],
  }
}

/** A network without faults, with small blocks that take about 250 ms. */
function loadedNetworkOf(given: Scenario, observers: number): Scenario {
  const scenario = networkOf(given, { observers, healMs: startMs })
  return {
    ...scenario,
    faults: [],
    hasRealCrypto: false,
    checksWaits: true,
    distance: { kind: 'uniform', minMs: 70, maxMs: 80 },
    limits: { ...scenario.limits, ...smallLimits },
    settings: { ...scenario.settings, viewTimeoutMs: 1_500, viewTimeoutMinMs: 1_500, batchMaxBytes: 512 },
  }
}

/** More load than the chain can handle, for longer than any message may be skipped. */
function floodOf(nodes: readonly number[], namespaces: readonly string[], forMs: number): Stream[] {
  return nodes.map((node) => ({
    node,
    namespaces,
    sizeBytes: floodMessageBytes,
    fromMs: startMs,
    untilMs: startMs + forMs,
    everyMs: 12 * nodes.length,
  }))
}

/** Maximum-size messages, while `namespaceCount` other namespaces fill every block. */
function withLargeAmong(namespaceCount: number): CombinedScenario {
  return (given, random) => {
    const nodes = random.pick([[0], [follower], [0, 1, follower]])
    const large = {
      node: random.pick(nodes),
      namespaces: ['large'],
      sizeBytes: smallLimits.maxMessageBytes - 32,
      fromMs: startMs + 1_000,
      untilMs: startMs + 2_000,
      everyMs: 400,
    }
    const flood = floodOf(nodes, namespacesOf(namespaceCount), 7_000)
    return { ...loadedNetworkOf(given, 1), submissions: submissionsOf([...flood, large]) }
  }
}

/** The maximum number of blocks that a message waits during a flood if nothing else from its namespace or node is
 *  pending. */
const quietBlocksMax = 6

function besideFlood(given: Scenario, { flood, node }: { flood: readonly Stream[]; node: number }): Scenario {
  const quiet = {
    // Tiny messages would simply fill the gaps that the flood leaves in a block.
    node,
    namespaces: ['quiet'],
    sizeBytes: 2 * floodMessageBytes - 100,
    withinBlocks: quietBlocksMax,
    fromMs: startMs + 1_000,
    untilMs: startMs + 3_000,
    everyMs: 500,
  }
  // More than twice the chain's capacity, so that a message queued behind the flood would far exceed the bound.
  const heavy = flood.map((stream) => ({ ...stream, sizeBytes: 2 * floodMessageBytes }))
  return { ...loadedNetworkOf(given, 1), submissions: submissionsOf([...heavy, quiet]) }
}

/** A quiet namespace on the flooded node. */
const withQuietNamespace: CombinedScenario = (given, random) => {
  const node = random.pick([0, follower])
  return besideFlood(given, { node, flood: floodOf([node], namespacesOf(random.pick([1, 8])), 3_000) })
}

/** The same, with a separate namespace for each flood message. */
const withQuietAmongHundreds: CombinedScenario = (given, random) => {
  const node = random.pick([0, follower])
  return besideFlood(given, { node, flood: floodOf([node], namespacesOf(900), 3_000) })
}

/** A quiet node, while another is flooded with a separate namespace for each message. */
const withQuietNode: CombinedScenario = (given, random) => {
  const [node = 0, flooded = 1] = random.shuffle([0, 1, follower])
  return besideFlood(given, { node, flood: floodOf([flooded], namespacesOf(900), 3_000) })
}

/** Four sites, each with a validator and a follower, are partitioned from each other while each accepts more than a
 *  block's worth of messages. Every validator then receives the batches in a different order. */
const withBursts: CombinedScenario = (given, random) => {
  const [forMs, namespaces] = [random.between(1_500, 2_500), namespacesOf(random.between(2, 4))]
  const bursts = validators.map((site) => ({
    node: follower + site,
    namespaces,
    sizeBytes: 1_600,
    fromMs: startMs + 100,
    untilMs: startMs + 1_300,
    everyMs: 100,
  }))
  const groups = validators.map((site) => [site, follower + site])
  return {
    ...loadedNetworkOf(given, validators.length),
    healMs: startMs + forMs,
    submissions: submissionsOf(bursts),
    faults: [{ kind: 'partition', groups, atMs: startMs, forMs }],
  }
}

/** Gossip loses many batches from a partitioned follower, while another node keeps the blocks two thirds full. */
const withCutUnderLoad: CombinedScenario = (given, random) => {
  const [atMs, forMs] = [startMs + 500, random.between(1_500, 2_500)]
  const untilMs = atMs + forMs + 7_000
  const submissions = submissionsOf([
    {
      node: 0,
      namespaces: ['flood'],
      sizeBytes: 2 * floodMessageBytes,
      fromMs: startMs,
      untilMs,
      everyMs: 40,
    },
    { node: follower, fromMs: startMs, untilMs: atMs + forMs, everyMs: 40 },
  ])
  const scenario = loadedNetworkOf(given, 1)
  return { ...scenario, submissions, healMs: atMs + forMs, faults: [isolated(follower, { atMs, forMs })] }
}

/** In a chain with eras, a node accepts messages while it is more than an era behind: partitioned, or catching up after
 *  a restart. */
const withAcceptedBehind: CombinedScenario = (given, random) => {
  const scenario = networkOf(given, { observers: 1, healMs: 6_000 })
  const [node, away] = [random.pick([3, follower]), { atMs: 2_000, forMs: 3_000 }]
  const eraBlocks = random.pick([8, 12])
  return {
    ...scenario,
    distance: { kind: 'uniform', minMs: 10, maxMs: 20 },
    settings: { ...scenario.settings, viewTimeoutMs: 150, proposalGraceMs: 0 },
    // A change request must fit in one message.
    limits: { ...scenario.limits, maxMessageBytes: 4_096, maxBatchBytes: 8_192 },
    ...enableEras(scenario, eraBlocks),
    submissions: submissionsOf([
      { node: 0, fromMs: 200, untilMs: 5_500, everyMs: 80 },
      { node, fromMs: 4_500, untilMs: 5_600, everyMs: 50 },
    ]),
    faults: [...scenario.faults, random.pick([isolated, restarted])(node, away)],
  }
}

/** Three nodes accept a backlog that takes more than an era to drain, so they renew it several times. Messages, groups
 *  and resent copies compete for tiny blocks, while both followers are partitioned and lose power. */
const withOverloadAcrossEras: CombinedScenario = (given, random) => {
  const scenario = networkOf(given, { observers: 2, healMs: 4_500 })
  const followers = [follower, follower + 1]
  let timestamp = 0
  const sent = [random.pick([0, 1]), ...followers].flatMap((node) =>
    Array.from({ length: 20 }, (_, at) => ({
      node,
      atMs: startMs + 60 * at + random.between(0, 50),
      isGroup: random.chance(0.1),
      messages: Array.from({ length: random.pick([1, 1, 2, 4]) }, () => ({
        data: new Uint8Array(random.pick([8, 300, 900, 4_040])),
        timestamp: timestamp++,
        namespace: random.pick(['a', 'a', 'b', 'c']),
      })),
    })),
  )
  const resent = sent
    .filter(({ isGroup }) => !isGroup && random.chance(0.1))
    .map((each) => ({ ...each, node: 2, atMs: each.atMs + random.between(0, 800) }))
  const faults = followers.flatMap((node) => [
    isolated(node, { atMs: random.between(startMs, 2_500), forMs: random.between(500, 2_000) }),
    restarted(node, { atMs: random.between(2_700, 4_000), forMs: 300 }),
  ])
  return {
    ...scenario,
    hasRealCrypto: false,
    distance: { kind: 'uniform', minMs: 3, maxMs: random.pick([8, 25]) },
    limits: {
      maxMessageBytes: 4_096,
      maxBatchBytes: 4_132,
      maxBlockBytes: 4_132,
      maxBatchMessages: random.pick([3, 100]),
      maxBlockBatches: random.pick([3, 100]),
      maxCommitmentEntries: random.pick([4, 100]),
    },
    ...enableEras(scenario, 16),
    ...(random.chance(0.5) ? { links: [[...validators, follower], followers] } : {}),
    submissions: [...sent, ...resent].sort((a, b) => a.atMs - b.atMs),
    faults: [
      ...scenario.faults,
      ...faults,
      { kind: 'reordering', atMs: startMs, forMs: 3_000, rate: 0.3, maxMs: 200 },
    ],
  }
}

/** Clients send to the last node of a path, during and after a restart of a relay on that path.
 *  @param path starts at a node that is connected to all core validators. */
function alongPath(scenario: Scenario, path: readonly number[], random: Random): Scenario {
  const core = [
    ...new Set([...validators.filter((node) => !path.slice(1).includes(node)), ...path.slice(0, 1)]),
  ]
  const relay = random.pick(path.slice(0, -1).filter((node) => node >= follower))
  const node = path.at(-1) ?? follower
  return {
    ...scenario,
    links: [core, ...path.slice(1).map((_, at) => path.slice(at, at + 2))],
    submissions: submissionsOf([{ node, fromMs: startMs, untilMs: 5_000, everyMs: 400 }]),
    faults: [...scenario.faults, restarted(relay, { atMs: 2_000, forMs: random.between(1_000, 2_000) })],
  }
}

/** A follower reaches the validators only through one or two other followers. */
const withDistantFollower: CombinedScenario = (given, random) => {
  const path = random.pick([
    [4, 5],
    [4, 5, 6],
  ])
  return alongPath(networkOf(given, { observers: path.length, healMs: 5_000 }), path, random)
}

/** A validator's only peer is a follower, its sentry. */
const withSentry: CombinedScenario = (given, random) =>
  alongPath(networkOf(given, { observers: 1, healMs: 5_000 }), [follower, 3], random)

export const deliveryScenarios = {
  'one sender': withOneSender,
  failover: withFailover,
  'resend after a crash': withResendAfterCrash,
  'large message under load': withLargeAmong(8),
  'large message among hundreds': withLargeAmong(900),
  'quiet namespace': withQuietNamespace,
  'quiet namespace among hundreds': withQuietAmongHundreds,
  'quiet node': withQuietNode,
  'bursts in a partition': withBursts,
  'cut off under load': withCutUnderLoad,
  'accepted while behind': withAcceptedBehind,
  'overload across eras': withOverloadAcrossEras,
  'distant follower': withDistantFollower,
  sentry: withSentry,
}
