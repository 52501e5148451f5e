// Measures the time to finality at the timely validators while the others are slow, and in the same run with the others
// offline. A slow validator should cost little more than an offline one (protocol V10).
import { defaultLimits } from '../../core/codec/index.ts'
import type { ReplicaSettings } from '../../node/replica/index.ts'
import type { MessageId } from '../../core/types/index.ts'
import { run } from '../run.ts'
import type { Fault, Scenario, Submission, Tactics } from '../scenario.ts'
import type { Distance } from '../world/network-conditions.ts'
import { Random } from '../world/random.ts'

/** `latencyMs` is roughly the time to finality, and scales the traffic and the attackers' delays. */
export const networks = {
  lan: { distance: { kind: 'uniform', minMs: 0.2, maxMs: 0.6 }, latencyMs: 15 },
  city: { distance: { kind: 'uniform', minMs: 4, maxMs: 6 }, latencyMs: 40 },
  regions: { distance: { kind: 'wan' }, latencyMs: 500 },
} as const satisfies Record<string, { distance: Distance; latencyMs: number }>

export interface Setup {
  readonly seed: number
  readonly settings: ReplicaSettings
  readonly validators: number
  readonly network: keyof typeof networks
  /** `busy`: blocks follow each other without a pause. */
  readonly load: 'light' | 'busy'
  /** Blocks that the validators get to notice who is slow or offline; 50 by default. A validator that is first slow
   *  after these costs one full timeout, which dominates a short measurement. */
  readonly warmUpBlocks?: number
  /** Approximate number of blocks that are measured. */
  readonly blocks: number
  /** Proposals name all commitments by reference, as they would if those were large. */
  readonly usesReferences?: boolean
}

/** What is wrong with the first f validators. */
export type Slowness =
  | { readonly kind: 'none' | 'offline' }
  | { readonly kind: 'slow-disk' | 'slow-cpu' | 'slow-link'; readonly delayMs: number }
  | { readonly kind: 'stalling'; readonly tactics: Tactics }

export interface Latency {
  readonly p50Ms: number
  readonly p99Ms: number
  /** The share of the measured blocks that the first f validators proposed. */
  readonly ledShare: number
}

/** Latency with slow validators, as a multiple of that with offline ones. */
export const slowdownMax = { p50: 1.5, p99: 3 }
/** The same where they also withhold data, which costs the others a fetch. */
export const withholdingSlowdownMax = { p50: 2, p99: 4 }
const usualWarmUpBlocks = 50
/** The warm-up must leave this share of the time that is planned for the measurement. */
const measuredShareMin = 0.1

/** @throws Error if the run violates an invariant or has too few blocks. */
export async function measureLatency(setup: Setup, slowness: Slowness): Promise<Latency> {
  // The traffic is planned in advance, and timeouts can make the warm-up outlast it.
  for (const stretch of [1, 2, 4]) {
    const latency = await measureOnce(setup, slowness, stretch)
    if (latency !== undefined) return latency
  }
  throw new Error(`seed ${setup.seed}: too few blocks before the traffic ended: ${JSON.stringify(slowness)}`)
}

/** Undefined if the warm-up ends too late.
 *  @param stretch multiplies the time that is planned for the warm-up. */
async function measureOnce(setup: Setup, slowness: Slowness, stretch: number): Promise<Latency | undefined> {
  const { warmUpBlocks = usualWarmUpBlocks } = setup
  const faulty = faultyOf(setup).length
  const { scenario, fromMs } = scenarioOf({ ...setup, warmUpBlocks: stretch * warmUpBlocks }, slowness)
  const accepted = new Map<MessageId, { node: number; atMs: number }>()
  const waitsMs: number[] = []
  const leaders: number[] = []
  const isMeasured = (atMs: number) => atMs >= fromMs && atMs < scenario.healMs && height >= warmUpBlocks
  let height = 0
  let warmedUpMs = Number.POSITIVE_INFINITY
  const { violation } = await run(scenario, {
    onAccepted(node, atMs, ids) {
      if (isMeasured(atMs)) for (const id of ids) accepted.set(id, { node, atMs })
    },
    onFinal(node, atMs, event) {
      height = Math.max(height, event.height)
      if (height >= warmUpBlocks) warmedUpMs = Math.min(warmedUpMs, atMs)
      if (node === faulty && isMeasured(atMs)) leaders.push(event.final.block.header.leader)
      for (const id of event.messageIds) {
        const message = accepted.get(id)
        if (message?.node === node) waitsMs.push(atMs - message.atMs)
      }
    },
  })
  if (violation !== undefined) throw new Error(`seed ${setup.seed}: ${violation.check}: ${violation.text}`)
  waitsMs.sort((a, b) => a - b)
  const [p50Ms, p99Ms] = [0.5, 0.99].map((share) => waitsMs[Math.floor(share * waitsMs.length)])
  const isLate = scenario.healMs - warmedUpMs < measuredShareMin * (scenario.healMs - fromMs)
  if (isLate || p50Ms === undefined || p99Ms === undefined) return undefined
  return { p50Ms, p99Ms, ledShare: leaders.filter((leader) => leader < faulty).length / leaders.length }
}

function faultyOf({ validators }: Setup): number[] {
  return [...Array(Math.floor((validators - 1) / 3)).keys()]
}

function scenarioOf(setup: Setup, slowness: Slowness): { scenario: Scenario; fromMs: number } {
  const { seed, settings, validators, network } = setup
  const { submissions, fromMs, endMs } = trafficOf(setup)
  const faulty = faultyOf(setup)
  const faultsOf = (node: number): Fault[] => {
    if (slowness.kind === 'offline') return [{ kind: 'gone', atMs: 0, node }]
    return 'delayMs' in slowness ? [{ ...slowness, atMs: 0, node, forMs: endMs }] : []
  }
  const scenario: Scenario = {
    seed,
    settings,
    submissions,
    powers: Array(validators).fill(1),
    faultModel: 'byzantine',
    limits: defaultLimits,
    hasRealCrypto: false,
    hasImmediateTries: true,
    holdsCommitments: true,
    ...(setup.usesReferences ? { referenceThresholdBytes: 0 } : {}),
    distance: networks[network].distance,
    clockOffsetsMs: [],
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    faults: faulty.flatMap(faultsOf),
    byzantine:
      slowness.kind === 'stalling'
        ? faulty.map((node) => ({ node, lies: [], tactics: slowness.tactics }))
        : [],
    healMs: endMs,
    settleMs: 120_000,
  }
  return { scenario, fromMs }
}

/** Messages to the timely validators: a slow start, in which offline leaders time out, then random arrivals.
 *  Those from `fromMs` on are measured. */
function trafficOf(setup: Setup): { submissions: Submission[]; fromMs: number; endMs: number } {
  const { seed, validators, network, load, blocks, warmUpBlocks = usualWarmUpBlocks } = setup
  const { latencyMs } = networks[network]
  const random = Random.stream(seed, 'traffic')
  const submissions: Submission[] = []
  const submit = (atMs: number) => {
    const node = random.between(faultyOf(setup).length, validators - 1)
    submissions.push({ atMs, node, messages: [{ data: random.bytes(8), timestamp: submissions.length }] })
  }
  const startEveryMs = Math.max(600, 1.5 * latencyMs)
  const startMessages = 25
  for (let at = 0; at < startMessages; at++) submit((at + 1) * startEveryMs)
  const loadFromMs = (startMessages + 1) * startEveryMs
  const [everyMs, blockMs] =
    load === 'busy' ? [latencyMs / 3, 0.6 * latencyMs] : [2 * latencyMs, 2 * latencyMs]
  const fromMs = loadFromMs + warmUpBlocks * blockMs
  const endMs = fromMs + blocks * blockMs
  for (let atMs = loadFromMs; atMs < endMs; atMs += random.exponential(everyMs)) submit(atMs)
  return { submissions, fromMs, endMs: endMs + 10 * latencyMs }
}
