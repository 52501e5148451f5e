// Derives a scenario from a seed. A fault matters most while a request is in flight, so calls come in bursts around the
// start and the end of each fault.
import { Random } from '../../../src/simulation/world/random.ts'
import {
  misconfigured,
  type AddressFault,
  type AddressName,
  type Fault,
  type Limits,
  type NodeFault,
  type ProgramPlan,
  type ReaderPlan,
  type Scenario,
  type Step,
  type WriterPlan,
} from './scenario.ts'

const nodeFaults: readonly NodeFault[] = ['crash', 'freeze', 'partition', 'lag']
const addressFaults: readonly AddressFault[] = [
  ...(['dead-connections', 'half-open-connections', 'reset', 'outage'] as const),
  ...(['lost-replies', 'cut-replies', 'gateway-timeouts'] as const),
  ...(['rate-limited', 'not-ready', 'proxy-503', 'redirect', 'other-chain'] as const),
]
const nodes = [0, 1, 2]
/** The nodes have started by then. */
export const startMs = 1_000

export function generateScenario(seed: number): Scenario {
  const random = Random.stream(seed, 'scenario')
  const hasEras = random.chance(0.2)
  const pruningNode = hasEras ? 2 : undefined
  const planned = random.chance(0.2) ? failoverToBalancer(random) : undefined
  const balancer = {
    nodes: planned?.balanced ?? random.shuffle(nodes).slice(0, random.between(2, 3)),
    balancing: random.pick(['round-robin', 'random', 'by-connection', 'first'] as const),
  }
  const writer = {
    ...programOf('writer', pruningNode, random),
    ...(planned && { addresses: planned.addresses }),
  }
  const reader = programOf('reader', pruningNode, random)
  const hasTokens = random.chance(0.25)
  // Most faults hit a first choice.
  const targets = [writer, writer, reader]
    .flatMap(({ addresses }) => [...addresses, ...addresses.slice(0, 1)])
    .filter((address) => !misconfigured.includes(address))
  const faults = Array.from({ length: planned ? random.between(0, 1) : random.between(1, 4) }, () =>
    faultOf(random.pick(targets), balancer.nodes, random),
  ).concat(planned?.faults ?? [])
  if (hasTokens) faults.push({ kind: 'token-rotation', atMs: random.between(3_000, 10_000), forMs: 2_000 })
  faults.sort((a, b) => a.atMs - b.atMs)
  const burstsMs = faults.flatMap(({ atMs, forMs }) => [atMs, atMs, atMs + forMs])
  const healMs = Math.max(...burstsMs) + 3_000
  return {
    seed,
    chain: {
      seed,
      validators: nodes.length,
      rules: hasEras || random.chance(0.5) ? { protocol: 4, ...(hasEras && { eraBlocks: 6 }) } : undefined,
      followers: 0,
      pruningNodes: pruningNode === undefined ? [] : [pruningNode],
      batchMaxDelayMs: random.pick([5, 5, 200, 1_000]),
      latencyMs: random.pick([2, 20, 80]),
    },
    balancer,
    ticketlessNodes: random.chance(0.3) ? nodes.filter(() => random.chance(0.5)) : [],
    hasTokens,
    endsIdle: random.chance(0.1),
    faults,
    writer: writerOf(writer, burstsMs, random),
    reader: readerOf(reader, healMs, random),
    healMs,
  }
}

/** Random faults seldom do this: a node fails with messages that only it has, and the nodes behind the next address
 *  hear of each other's messages late. */
function failoverToBalancer(random: Random) {
  const [node = 0, ...balanced] = random.shuffle(nodes)
  const atMs = random.between(3_000, 6_000)
  const faults: Fault[] = [
    { kind: 'partition', node, atMs, forMs: 6_000 },
    { kind: 'lag', node: random.pick(balanced), atMs, forMs: 6_000 },
    {
      kind: random.pick(['crash', 'freeze'] as const),
      node,
      atMs: atMs + random.between(300, 2_000),
      forMs: 3_000,
    },
  ]
  return { addresses: [`node${node}`, 'balancer'] satisfies AddressName[], balanced, faults }
}

function programOf(name: string, pruningNode: number | undefined, random: Random): ProgramPlan {
  const direct = random.shuffle(nodes).map((node): AddressName => `node${node}`)
  const addresses = direct.slice(0, random.pick([0, 1, 1, 1, 2, 2, 3]))
  if (addresses.length === 0 || random.chance(0.4))
    addresses.splice(random.between(0, addresses.length), 0, 'balancer')
  // A reader needs some node that has every block.
  if (addresses.every((address) => address === `node${pruningNode}`)) addresses.push('node0')
  if (random.chance(0.25))
    addresses.splice(random.between(1, addresses.length), 0, random.pick(misconfigured))
  const transport = random.pick(['own', 'http1', 'http2'] as const)
  return { name, addresses, transport, timeoutMs: random.pick([2_000, 5_000, 30_000]) }
}

function faultOf(address: AddressName, balanced: readonly number[], random: Random): Fault {
  const atMs = random.between(3_000, 10_000)
  const forMs = Math.round(
    (random.chance(0.05) ? 80_000 : random.pick([500, 3_000, 10_000])) * random.within(0.5, 1.2),
  )
  if (random.chance(0.55)) return { kind: random.pick(addressFaults), address, atMs, forMs }
  const node = address === 'balancer' ? random.pick(balanced) : Number(address.slice('node'.length))
  return { kind: random.pick(nodeFaults), node, atMs, forMs }
}

function writerOf(program: ProgramPlan, burstsMs: readonly number[], random: Random): WriterPlan {
  const steps = burstsMs.flatMap((burstMs) => {
    const spreadMs = random.pick([20, 200, 2_000])
    const atMs = () => Math.max(2 * startMs, burstMs + Math.round(random.within(-spreadMs, spreadMs)))
    return Array.from({ length: random.between(0, 4) }, () => stepOf(atMs(), random))
  })
  const mode = random.pick(['ordered', 'ordered', 'ordered', 'ordered', 'fanout', 'spread'])
  return {
    ...program,
    isChainGiven: random.chance(0.5),
    fanout: mode === 'fanout' ? 2 : 1,
    isSpread: mode === 'spread',
    steps: steps.sort((a, b) => a.atMs - b.atMs),
  }
}

function stepOf(atMs: number, random: Random): Step {
  const durationMs = () => Math.round(random.pick([10, 300, 2_500, 10_000]) * random.within(0.2, 1))
  const limits: Limits = {
    ...(random.chance(0.25) && { timeoutMs: durationMs() }),
    ...(random.chance(0.15) && { abortAfterMs: durationMs() }),
  }
  if (random.chance(0.2)) return { atMs, kind: random.pick(['wait', 'wait', 'message'] as const), ...limits }
  const isFinalAwaited = random.chance(0.35)
  return {
    atMs,
    kind: random.chance(0.15) ? 'sendMany' : 'send',
    namespace: namespaceOf(random),
    count: random.between(1, 3),
    ...(random.chance(0.1) && { isGroup: true }),
    ...(isFinalAwaited && { isFinalAwaited }),
    ...(isFinalAwaited && random.chance(0.3) && { waitTimeoutMs: durationMs() }),
    ...limits,
  }
}

function readerOf(program: ProgramPlan, healMs: number, random: Random): ReaderPlan {
  const restartsMs = Array.from({ length: random.between(0, 2) }, () => random.between(2 * startMs, healMs))
  return {
    ...program,
    kind: random.chance(0.7) ? 'consume' : 'stream',
    namespace: namespaceOf(random),
    restartsMs: restartsMs.sort((a, b) => a - b),
  }
}

function namespaceOf(random: Random): string {
  return random.chance(0.8) ? 'a' : 'b'
}
