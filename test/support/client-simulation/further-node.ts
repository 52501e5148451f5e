// A further node never makes a call fail (protocol CL9). A seed is run with one address that has a passing fault, and again with
// a second address that is useless throughout. If no call fails in the first run, none may fail in the second.
import { Random } from '../../../src/simulation/world/random.ts'
import { type Report, run } from './run.ts'
import type { AddressName, Fault, Scenario, Step } from './scenario.ts'
import type { RunOptions } from './simulation.ts'

/** None of these hits requests at random, so both runs see the same faults although their requests differ. */
const passingFaults = [
  ...(['crash', 'partition', 'freeze'] as const).map((kind) => ({ kind, node: 1 })),
  ...(['proxy-502', 'outage'] as const).map((kind) => ({ kind, address: 'node1' as const })),
]
const lastingFaults = [
  ...(['crash', 'partition', 'freeze'] as const).map((kind) => ({ kind, node: 2 })),
  ...(
    [
      'denied',
      'internal-error',
      'proxy-413',
      'proxy-502',
      'rate-limited',
      'not-ready',
      'other-chain',
    ] as const
  ).map((kind) => ({ kind, address: 'node2' as const })),
]
/** The programs have reached their first address by then. */
const faultAtMs = 4_000

/** @returns the report of the second run, or of the first if that breaks a rule. */
export async function runWithFurtherNode(seed: number, options: RunOptions = {}): Promise<Report> {
  const random = Random.stream(seed, 'further node')
  const scenario = scenarioOf(seed, random)
  const alone = await run(scenario, options)
  if (alone.violation !== undefined) return alone
  const addresses = random.shuffle<AddressName>([
    'node1',
    random.pick(['node2', 'node2', 'node2', 'untrusted']),
  ])
  options.onTrace?.(`the same with ${addresses.join(' and ')}`)
  const { writer, reader } = scenario
  const both = await run(
    { ...scenario, writer: { ...writer, addresses }, reader: { ...reader, addresses } },
    options,
  )
  const [failure] = alone.failures.length === 0 ? both.failures : []
  const text = `${failure?.title} fails only with ${addresses.join(' and ')}: ${failure?.error.message}`
  return { ...both, violation: both.violation ?? (failure && { check: 'further node', text }) }
}

/** `node0` is the only validator, and has no fault. The programs use its follower `node1`. */
function scenarioOf(seed: number, random: Random): Scenario {
  const forMs = random.pick([1_500, 4_000, 12_000])
  const healMs = faultAtMs + forMs + 3_000
  const faults: Fault[] = [
    { ...random.pick(lastingFaults), atMs: 500, forMs: healMs - 500 },
    { ...random.pick(passingFaults), atMs: faultAtMs, forMs },
  ]
  // Calls keep their distance from the start of the fault, so that a few more requests cannot move one across it.
  const timesMs = [2_000, ...Array.from({ length: 3 }, () => faultAtMs + random.between(500, forMs + 1_000))]
  const steps = timesMs
    .sort((a, b) => a - b)
    .map(
      (atMs): Step => ({
        atMs,
        kind: 'send',
        namespace: random.pick(['a', 'b']),
        count: 1,
        isFinalAwaited: random.chance(0.3),
      }),
    )
  const program = {
    addresses: ['node1'],
    transport: random.pick(['http1', 'http2'] as const),
    timeoutMs: 30_000,
  } as const
  return {
    seed,
    chain: {
      ...{ seed, validators: 1, followers: 2, rules: { protocol: 4, eraBlocks: 64 } },
      ...{ pruningNodes: random.pick([[], [1], [1, 2]]), batchMaxDelayMs: 5, latencyMs: 10 },
    },
    balancer: { nodes: [1, 2], balancing: 'round-robin' },
    ticketlessNodes: [],
    hasTokens: false,
    endsIdle: false,
    faults,
    writer: { ...program, name: 'writer', isChainGiven: true, fanout: 1, isSpread: false, steps },
    reader: {
      ...program,
      name: 'reader',
      kind: random.pick(['consume', 'stream'] as const),
      namespace: 'a',
      restartsMs: [],
    },
    healMs,
  }
}
