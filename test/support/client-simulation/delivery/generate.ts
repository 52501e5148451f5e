// Derives a delivery scenario from a seed. Faults start and end, and calls are made, around a few shared moments, between
// which eras may pass. Independent times would seldom let a client meet a node in the second that it takes to catch up.
import { eraLeadBlocks } from '../../../../src/core/sequencing/index.ts'
import type { PlannedChange } from '../../../../src/simulation/scenario.ts'
import { Random } from '../../../../src/simulation/world/random.ts'
import { startMs } from '../generate.ts'
import type { AddressFault, AddressName, Fault, NodeFault } from '../scenario.ts'
import {
  type ApplicationPlan,
  type DeliveryScenario,
  type Loss,
  plainWorld,
  type Rollback,
  type Step,
  type Traffic,
  type WrongClock,
} from './scenario.ts'

const nodeFaults: readonly NodeFault[] = ['crash', 'freeze', 'partition', 'silent-partition', 'lag']
const addressFaults: readonly AddressFault[] = [
  ...(['outage', 'proxy-503', 'half-open-connections'] as const),
  ...(['lost-replies', 'cut-replies', 'gateway-timeouts', 'held-requests'] as const),
]

type Outage = Extract<Fault, { node: number }>

/** What the parts of a scenario are drawn from. */
interface Frame {
  readonly random: Random
  readonly momentsMs: readonly number[]
  /** The moments before and after the most blocks. */
  readonly longestMs: readonly [number, number]
  readonly eraBlocks: number
  readonly addresses: readonly AddressName[]
}

export function generateDelivery(seed: number): DeliveryScenario {
  const random = Random.stream(seed, 'delivery')
  const { validators, followers, faultModel, applications } = shapeOf(random)
  const nodes = Array.from({ length: validators + followers }, (_, node) => node)
  const hasEras = random.chance(0.9)
  const isRequested = hasEras && random.chance(0.2)
  // Only an era above `eraLeadBlocks` leaves a node with ids whose blocks it has pruned.
  const eraBlocks = random.chance(0.03) ? eraLeadBlocks + 8 : random.pick([8, 8, 8, 16])
  const isRolledBack = validators === 1 && hasEras && !isRequested && random.chance(0.3)
  const prelude = isRolledBack ? rollbackOf(nodes, eraBlocks, random) : undefined
  const { traffic, ...timeline } = timelineOf(eraBlocks, prelude, random)
  const addresses: AddressName[] = [...nodes.map((node) => `node${node}` as const), 'balancer']
  const frame = { random, ...timeline, eraBlocks, addresses }
  // The backup of a loss could have abandoned blocks, which the manual says to delete.
  const losses = nodes
    .filter((node) => !isRolledBack && random.chance(node === 0 ? 0.45 : 0.3))
    .map((node) => lossOf(node, frame))
  const outages = nodes.flatMap((node) =>
    // The only validator is usually spared, so that the chain moves.
    validators > 1 || node > 0 || random.chance(0.15) ? faultsOf(node, node >= validators, frame) : [],
  )
  const faults = [
    ...outages,
    ...[...outages, ...losses].flatMap((outage) => aftermathOf(outage, frame)),
    ...Array.from({ length: random.between(0, 3) }, () => ({
      kind: random.pick(addressFaults),
      address: random.pick(addresses),
      ...periodOf(frame),
    })),
  ]
  const pruningShare = hasEras ? random.pick([0.5, 1, 1]) : 0
  // Only a follower that keeps every block takes messages before it has found its peers.
  const pruningNodes = nodes.filter((node) => random.chance(isRolledBack && node > 0 ? 0.25 : pruningShare))
  const retention = pruningNodes
    .filter(() => random.chance(0.3))
    .map((node) => ({ node, ms: random.pick([1_000, 3_600_000]) }))
  const setChanges = !isRolledBack && random.chance(0.15) ? [setChangeOf(nodes, validators, frame)] : []
  // A change request needs clocks that agree within an hour (protocol S5).
  const offsetsMs = [8_000, 600_000, setChanges.length > 0 ? 600_000 : 86_400_000]
  return {
    ...plainWorld,
    ticketlessNodes: random.chance(0.3) ? nodes.filter(() => random.chance(0.5)) : [],
    seed,
    chain: {
      ...{ seed, validators, followers, faultModel, pruningNodes, retention },
      rules: { protocol: 4, ...(hasEras && !isRequested && { eraBlocks }) },
      requestedEraBlocks: isRequested ? eraBlocks : undefined,
      setChanges,
      batchMaxDelayMs: random.pick([5, 5, 200]),
      latencyMs: random.pick([2, 10, 30]),
    },
    balancer: {
      nodes: random.shuffle(nodes).slice(0, random.between(2, 3)),
      balancing: random.pick(['round-robin', 'round-robin', 'random', 'by-connection', 'first'] as const),
    },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    traffic,
    losses,
    rollback: prelude?.rollback,
    clocks: nodes.filter(() => random.chance(0.4)).map((node) => clockOf(node, offsetsMs, frame)),
    temper: random.pick(['literal', 'careful', 'careful', 'hasty'] as const),
    lastCut: random.chance(0.4)
      ? {
          node: random.between(1, nodes.length - 1),
          kind: random.pick(['partition', 'silent-partition'] as const),
        }
      : undefined,
    applications: [...'klmnopqrst']
      .slice(0, isRolledBack ? 10 : applications)
      .map((name) => applicationOf(name, frame)),
  }
}

/** A run's cost grows with the square of the validators, and few faults need more than one. */
function shapeOf(random: Random) {
  const size = random.next()
  if (size < 0.03) return { validators: 4, followers: 1, faultModel: 'byzantine', applications: 8 } as const
  const faultModel = 'crash' as const
  if (size < 0.15) return { validators: 3, followers: random.between(0, 1), faultModel, applications: 4 }
  return { validators: 1, followers: random.pick([1, 1, 2]), faultModel, applications: 4 }
}

/** The start of a timeline. */
interface Prelude {
  readonly rollback: Rollback
  readonly traffic: readonly Traffic[]
  readonly momentsMs: readonly number[]
}

/** A restored sole validator signs again this long after its start. */
const recoveryMs = 17_000

/** The chain grows after a backup, and is then rolled back to it. The nodes start again in a random order, and each start is a
 *  moment, so that clients meet a node before its peers are back. */
function rollbackOf(nodes: readonly number[], eraBlocks: number, random: Random): Prelude {
  const traffic = { atMs: 3 * startMs, blocks: random.pick([0.5, 2, 4, 6]) * eraBlocks, everyMs: 120 }
  const grownMs = traffic.atMs + traffic.blocks * traffic.everyMs
  const backupAtMs = random.chance(0.7) ? traffic.atMs : random.between(traffic.atMs, grownMs)
  const atMs = grownMs + random.pick([500, 2_500])
  const gapMs = random.pick([500, 3_000, 3_000])
  const downMs = random.shuffle(nodes).map((turn) => 500 + turn * gapMs)
  const startsMs = downMs.map((ms) => atMs + ms + 1_000).sort((a, b) => a - b)
  return {
    rollback: { backupAtMs, atMs, downMs },
    traffic: [traffic],
    momentsMs: [grownMs, ...startsMs, Math.max(...startsMs) + recoveryMs],
  }
}

/** Between two moments the chain is idle, or grows by part of an era, by more than one, or by all that a node keeps. */
function timelineOf(
  eraBlocks: number,
  prelude: Prelude | undefined,
  random: Random,
): Pick<Frame, 'momentsMs' | 'longestMs'> & { traffic: Traffic[] } {
  const others = Array.from(
    { length: random.between(2, 3) },
    () => random.pick([0, 0.25, 0.5, 1.25]) * eraBlocks,
  )
  const longest = 2 * eraBlocks + (random.chance(0.8) ? eraLeadBlocks + 4 : 0)
  // At the slow pace, the blocks that a node keeps last as long as the shortest real era. The fast one is cheaper, and
  // breaks any rule that takes a short time for few blocks.
  const everyMs = random.pick([120, 120, 120, 650])
  const traffic = [...(prelude?.traffic ?? [])]
  const momentsMs = [...(prelude?.momentsMs ?? [3 * startMs])]
  let atMs = Math.max(...momentsMs)
  let longestMs: Frame['longestMs'] = [0, 0]
  for (const blocks of random.shuffle([longest, ...others])) {
    const beforeMs = atMs
    // What is sent at a moment is mostly final before the many blocks start.
    atMs += random.pick(blocks === longest ? [0, 2_500, 8_000] : [0, 0, 6_000])
    traffic.push({ atMs, blocks, everyMs })
    atMs += blocks === 0 ? random.pick([1_000, 1_000, 8_000, 8_000, 45_000]) : blocks * everyMs
    momentsMs.push(atMs)
    if (blocks === longest) longestMs = [beforeMs, atMs]
  }
  return { traffic, momentsMs, longestMs }
}

/** The backup is usually old, and the outage short. */
function lossOf(node: number, frame: Frame): Loss {
  const { random } = frame
  const [backupAtMs = 0, ...later] = Array.from({ length: 4 }, () => timeOf(frame)).sort((a, b) => a - b)
  const endMs = Math.max(...later) + 100
  const atMs = random.chance(0.5)
    ? Math.min(...later)
    : Math.max(backupAtMs, endMs - random.between(100, 3_000))
  return { node, atMs, forMs: endMs - atMs, ...(random.chance(0.8) && { backupAtMs }) }
}

/** Wrong from the start or from a jump, by seconds or by many eras. */
function clockOf(node: number, offsetsMs: readonly number[], frame: Frame): WrongClock {
  const { random } = frame
  const period = random.chance(0.6) ? { atMs: 0, forMs: Infinity } : periodOf(frame)
  return { node, ...period, offsetMs: random.pick([-1, 1, 1]) * random.pick(offsetsMs) }
}

/** A validator joins, leaves, or is replaced. */
function setChangeOf(nodes: readonly number[], validators: number, frame: Frame): PlannedChange {
  const count = frame.random.pick([validators, validators, validators + 1, Math.max(1, validators - 1)])
  const chosen = frame.random.shuffle(nodes).slice(0, count)
  const length = Math.max(validators, ...chosen.map((node) => node + 1))
  return { atMs: timeOf(frame), powers: Array.from({ length }, (_, node) => (chosen.includes(node) ? 1 : 0)) }
}

function faultsOf(node: number, isFollower: boolean, frame: Frame): Outage[] {
  const { random } = frame
  const faults = Array.from({ length: random.between(0, 1) }, () => ({
    kind: random.pick(nodeFaults),
    node,
    ...periodOf(frame),
  }))
  // A node that misses eras.
  const [atMs, endMs] = [
    frame.longestMs[0] - random.between(0, 1_000),
    frame.longestMs[1] + random.between(0, 2_000),
  ]
  if (node > 0 && random.chance(0.35))
    faults.push({ kind: random.pick(nodeFaults), node, atMs, forMs: endMs - atMs })
  // A new node.
  if (isFollower && random.chance(0.15))
    faults.push({ kind: 'crash', node, atMs: 0, forMs: Math.max(timeOf(frame), timeOf(frame)) })
  return faults
}

/** A node may serve clients before it has found its peers, or catch up slowly. Operators take other nodes out of service as
 *  soon as it has started. */
function aftermathOf({ node, atMs, forMs }: Omit<Outage, 'kind'>, { random, addresses }: Frame): Fault[] {
  const sequel = {
    kind: random.pick(['lag', 'partition'] as const),
    node,
    atMs: atMs + forMs,
    forMs: random.between(500, 6_000),
  }
  const retirements = addresses
    .filter((address) => address !== `node${node}` && random.chance(0.35))
    .map((address) => ({
      kind: random.pick(['outage', 'proxy-502', 'proxy-502'] as const),
      address,
      atMs: Math.max(0, atMs + forMs - random.between(0, 1_000)),
      forMs: random.between(2_000, 6_000),
    }))
  return random.chance(0.6) ? [sequel, ...retirements] : retirements
}

function timeOf({ random, momentsMs }: Frame): number {
  return random.pick(momentsMs) + Math.round(random.pick([20, 300, 2_000, 2_000]) * random.within(-0.5, 1))
}

function periodOf(frame: Frame): Pick<Fault, 'atMs' | 'forMs'> {
  const [one, other] = [timeOf(frame), timeOf(frame)]
  return { atMs: Math.min(one, other), forMs: Math.abs(one - other) + frame.random.pick([0, 0, 3_000]) }
}

function applicationOf(name: string, frame: Frame): ApplicationPlan {
  const { random, addresses } = frame
  const mode = random.pick(['ordered', 'ordered', 'ordered', 'fanout', 'fanout', 'spread'])
  const steps = Array.from({ length: random.between(3, 6) }, (_, at) => stepsOf(`${name}${at}`, frame))
  return {
    name,
    addresses: random.shuffle(addresses).slice(0, random.pick([1, 2, 2, 2, 3])),
    transport: random.pick(['own', 'http1', 'http2'] as const),
    timeoutMs: random.pick([2_000, 5_000, 30_000]),
    fanout: mode === 'fanout' ? 2 : 1,
    isSpread: mode === 'spread',
    repeatsAreRetries: random.chance(0.5),
    hasGenesis: random.chance(0.5),
    steps: steps.flat().sort((a, b) => a.atMs - b.atMs),
  }
}

/** A `send`, and the later calls that concern its messages. */
function stepsOf(name: string, frame: Frame): Step[] {
  const { random, eraBlocks } = frame
  const timesMs = Array.from({ length: random.pick([1, 1, 2, 2, 3]) }, () => timeOf(frame))
  const content = {
    count: random.between(1, 3),
    ...(random.chance(0.15) && { isGroup: true }),
    ...(random.chance(0.25) && { lifeBlocks: random.between(1, eraBlocks) }),
  }
  return timesMs
    .sort((a, b) => a - b)
    .map((atMs, at) => {
      const kind = at === 0 ? 'send' : random.pick(['send', 'send', 'wait', 'message'] as const)
      return {
        ...{ atMs, kind, name },
        ...(at === 0 && content),
        ...(kind === 'send' && random.chance(0.3) && { isFinalAwaited: true }),
        ...(kind !== 'message' && random.chance(0.2) && { timeoutMs: random.pick([300, 3_000, 20_000]) }),
      }
    })
}
