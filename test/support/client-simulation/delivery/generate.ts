// Derives a delivery scenario from a seed. Faults start and end, and calls are made, around a few shared moments, between
// which eras may pass. Independent times would seldom let a client meet a node in the second that it takes to catch up.
import { eraLeadBlocks } from '../../../../src/sequencing/index.ts'
import { Random } from '../../../../src/simulation/world/random.ts'
import { startMs } from '../generate.ts'
import type { AddressFault, AddressName, Fault, NodeFault } from '../scenario.ts'
import {
  type ApplicationPlan,
  type DeliveryScenario,
  plainWorld,
  type Step,
  blockMs,
  type Traffic,
} from './scenario.ts'

const nodeFaults: readonly NodeFault[] = ['crash', 'crash', 'freeze', 'partition', 'silent-partition', 'lag']
const addressFaults: readonly AddressFault[] = [
  ...(['outage', 'proxy-503', 'half-open-connections'] as const),
  ...(['lost-replies', 'cut-replies', 'gateway-timeouts'] as const),
]

/** What the parts of a scenario are drawn from. */
interface Frame {
  readonly random: Random
  readonly momentsMs: readonly number[]
  readonly eraBlocks: number
  readonly addresses: readonly AddressName[]
}

export function generateDelivery(seed: number): DeliveryScenario {
  const random = Random.stream(seed, 'delivery')
  const validators = random.pick([1, 1, 3])
  const followers = validators === 1 ? random.between(2, 3) : random.between(1, 2)
  const nodes = Array.from({ length: validators + followers }, (_, node) => node)
  const hasEras = random.chance(0.9)
  const isRequested = hasEras && Random.stream(seed, 'eras').chance(0.3)
  // Only an era above `eraLeadBlocks` leaves a node with ids whose blocks it has pruned.
  const eraBlocks = random.chance(0.1) ? eraLeadBlocks + 8 : random.pick([8, 16, 32])
  const { traffic, momentsMs } = timelineOf(eraBlocks, random)
  const addresses: AddressName[] = [...nodes.map((node) => `node${node}` as const), 'balancer']
  const frame = { random, momentsMs, eraBlocks, addresses }
  const faults = [
    // The only validator is usually spared, so that the chain moves.
    ...nodes.flatMap((node) =>
      node > 0 || random.chance(0.15) ? faultsOf(node, node >= validators, frame) : [],
    ),
    ...Array.from({ length: random.between(1, 4) }, () => ({
      kind: random.pick(addressFaults),
      address: random.pick(addresses),
      ...periodOf(frame),
    })),
  ]
  // An archive can only catch up from another, so the first node is one. If it may fall behind, so is the second.
  const archives = validators > 1 && faults.some((fault) => 'node' in fault && fault.node === 0) ? 2 : 1
  return {
    ...plainWorld,
    seed,
    chain: {
      ...{ seed, validators, followers },
      rules: { protocol: 4, ...(hasEras && !isRequested && { eraBlocks }) },
      requestedEraBlocks: isRequested ? eraBlocks : undefined,
      pruningNodes: nodes.filter((node) => hasEras && node > 0 && random.chance(0.6) && node >= archives),
      batchMaxDelayMs: random.pick([5, 5, 200]),
      latencyMs: random.pick([2, 10, 30]),
    },
    balancer: {
      nodes: random.shuffle(nodes).slice(0, random.between(2, 3)),
      balancing: random.pick(['round-robin', 'random', 'by-connection', 'first'] as const),
    },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    traffic,
    applications: [...'klmnopqrst'].map((name) => applicationOf(name, frame)),
  }
}

/** Between two moments the chain is idle, or grows by part of an era, by more than one, or by all that a node keeps. */
function timelineOf(eraBlocks: number, random: Random): { traffic: Traffic[]; momentsMs: number[] } {
  const others = Array.from(
    { length: random.between(2, 4) },
    () => random.pick([0, 0.25, 0.5, 1.25]) * eraBlocks,
  )
  const longest = 2 * eraBlocks + (random.chance(0.8) ? eraLeadBlocks + 8 : 0)
  const traffic: Traffic[] = []
  let atMs = 3 * startMs
  const momentsMs = [atMs]
  for (const blocks of random.shuffle([longest, ...others])) {
    atMs += random.pick([0, 6_000])
    traffic.push({ atMs, blocks, everyMs: blockMs })
    atMs += blocks === 0 ? random.pick([1_000, 8_000, 45_000]) : blocks * blockMs
    momentsMs.push(atMs)
  }
  return { traffic, momentsMs }
}

function faultsOf(node: number, isFollower: boolean, frame: Frame): Fault[] {
  const { random } = frame
  const kinds = isFollower ? [...nodeFaults, 'lost-disk' as const] : nodeFaults
  const faults = Array.from({ length: random.between(0, isFollower ? 2 : 1) }, () => ({
    kind: random.pick(kinds),
    node,
    ...periodOf(frame),
  }))
  // A new node.
  if (isFollower && random.chance(0.5))
    faults.push({ kind: 'crash', node, atMs: 0, forMs: Math.max(timeOf(frame), timeOf(frame)) })
  // A node may serve clients before it has found its peers, or catch up slowly.
  const sequels = faults
    .filter(() => random.chance(0.7))
    .map(({ atMs, forMs }) => ({
      kind: random.pick(['lag', 'partition'] as const),
      node,
      atMs: atMs + forMs,
      forMs: random.between(500, 6_000),
    }))
  // Operators take other nodes out of service as soon as this one has started.
  const retirements = faults.flatMap(({ atMs, forMs }) =>
    frame.addresses
      .filter((address) => address !== `node${node}` && random.chance(0.35))
      .map((address) => ({
        kind: random.pick(['outage', 'proxy-502', 'proxy-502'] as const),
        address,
        atMs: atMs + forMs - random.between(0, 1_000),
        forMs: random.between(2_000, 6_000),
      })),
  )
  return [...faults, ...sequels, ...retirements]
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
  const mode = random.pick(['ordered', 'ordered', 'ordered', 'ordered', 'fanout', 'spread'])
  const steps = Array.from({ length: random.between(3, 9) }, (_, at) => stepsOf(`${name}${at}`, frame))
  return {
    name,
    addresses: random.shuffle(addresses).slice(0, random.pick([1, 2, 2, 2, 3])),
    transport: random.pick(['own', 'http1', 'http2'] as const),
    timeoutMs: random.pick([2_000, 5_000, 30_000]),
    fanout: mode === 'fanout' ? 2 : 1,
    isSpread: mode === 'spread',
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
    ...(random.chance(0.4) && { lifeBlocks: random.between(1, eraBlocks) }),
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
