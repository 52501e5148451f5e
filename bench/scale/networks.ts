// Measures networks of many validators with round trips between twelve regions, some validators down from the start.
// Uses the simulator: real replicas; simulated clock, network and disk. All its checks run meanwhile.
import { readFileSync } from 'node:fs'
import { defaultLimits } from '../../src/codec/index.ts'
import { type Fault, run, type Scenario, type Submission } from '../../src/simulation/index.ts'
import { Random } from '../../src/simulation/world/random.ts'

export interface NetworkFigures {
  readonly validators: number
  readonly down: number
  readonly heights: number
  /** Messages whose latency counts: those accepted after the first 16 blocks. */
  readonly messages: number
  /** From the answer to the client until that node has the block final. */
  readonly p50Ms: number
  readonly p99Ms: number
  /** Views of a height: in the first 16, when absent leaders still get their turn, and in later ones. */
  readonly viewsFirst: number
  readonly viewsLater: number
  /** Bytes that a validator receives for each block under load: each frame once from each sender, requests and
   *  answers. */
  readonly bytesPerNodeAndBlock: number
}

export interface Network {
  readonly validators: number
  readonly down: number
  /** Time with one message every 3 s, until absent validators lead last. The load follows. */
  readonly warmUpMs: number
  readonly loadMs: number
  /** One run for each seed, which puts the validators into other regions. */
  readonly seeds: readonly number[]
  /** Uses only the European regions. */
  readonly isEurope?: boolean
  /** Keeps to one message every 3 s, so that each finds the chain idle. */
  readonly isIdle?: boolean
}

/** Size of a message, and time between two. */
const messageBytes = 200
const pauseMs = 100
const warmUpPauseMs = 3_000
/** Number of first blocks, after which absent validators lead last (protocol L2). */
const absenceBlocks = 16

export async function measureNetwork(network: Network): Promise<NetworkFigures> {
  const { validators, down, seeds } = network
  const latencies: number[] = []
  const viewsFirst: number[] = []
  const viewsLater: number[] = []
  let [receivedBytes, countedBlocks] = [0, 0]
  for (const seed of seeds) {
    const found = await measureRun({ ...network, seed })
    latencies.push(...found.latencies)
    viewsFirst.push(...found.views.slice(0, absenceBlocks))
    viewsLater.push(...found.views.slice(absenceBlocks))
    receivedBytes += found.receivedBytes
    countedBlocks += found.countedBlocks
  }
  latencies.sort((a, b) => a - b)
  return {
    validators,
    down,
    heights: viewsFirst.length + viewsLater.length,
    messages: latencies.length,
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
    viewsFirst: mean(viewsFirst),
    viewsLater: mean(viewsLater),
    bytesPerNodeAndBlock: receivedBytes / (validators - down) / Math.max(1, countedBlocks),
  }
}

async function measureRun(options: Omit<Network, 'seeds'> & { readonly seed: number }) {
  const { down, warmUpMs, loadMs } = options
  const acceptedAt = new Map<string, { node: number; atMs: number }>()
  const latencies: number[] = []
  const views: number[] = []
  let [receivedBytes, countedBlocks, nowMs] = [0, 0, 0]
  const isLoaded = () => nowMs > warmUpMs && nowMs <= warmUpMs + loadMs
  const report = await run(generateScenario(options), {
    onAccepted: (node, atMs, ids) => {
      nowMs = atMs
      if (isLoaded() && views.length >= absenceBlocks)
        for (const id of ids) acceptedAt.set(id, { node, atMs })
    },
    onFinal: (node, atMs, { height, final, messageIds }) => {
      nowMs = atMs
      if (height === views.length + 1) {
        views.push(final.finalization.view + 1)
        if (isLoaded()) countedBlocks += 1
      }
      for (const id of messageIds) {
        const accepted = acceptedAt.get(id)
        if (accepted?.node === node) latencies.push(atMs - accepted.atMs)
      }
    },
    onCarried: (_, to, sizeBytes) => {
      if (isLoaded() && to >= down) receivedBytes += sizeBytes
    },
  })
  if (report.violation !== undefined) throw new Error(`${report.violation.check}: ${report.violation.text}`)
  return { latencies, views, receivedBytes, countedBlocks }
}

/** Uses the settings of a real node. The first `down` validators are down. */
function generateScenario(options: Omit<Network, 'seeds'> & { readonly seed: number }): Scenario {
  const { validators, down, warmUpMs, loadMs, seed } = options
  const endMs = warmUpMs + loadMs
  const random = Random.stream(seed, 'scale')
  const submissions: Submission[] = []
  for (
    let atMs = pauseMs;
    atMs < endMs;
    atMs += atMs < warmUpMs || options.isIdle ? warmUpPauseMs : pauseMs
  ) {
    const message = { data: random.bytes(messageBytes), timestamp: submissions.length }
    submissions.push({
      atMs: atMs + random.within(0, 50),
      node: random.between(down, validators - 1),
      messages: [message],
    })
  }
  const faults = Array.from({ length: down }, (_, node): Fault => ({ kind: 'gone', atMs: 0, node }))
  return {
    seed,
    powers: Array.from({ length: validators }, () => 1),
    faultModel: 'byzantine',
    limits: defaultLimits,
    settings: {
      viewTimeoutMs: 1_500,
      // A fixed time for first views makes networks comparable.
      viewTimeoutMinMs: 1_500,
      viewTimeoutCapMs: 30_000,
      finalizeTimeoutMs: 1_000,
      proposalGraceMs: 20,
      emptyBlockIntervalMs: 0,
      statusIntervalMs: 2_000,
      poolMaxBytes: 64 * 1024 * 1024,
      poolMaxBatches: 10_000,
      batchMaxDelayMs: 5,
      batchMaxBytes: 256 * 1024,
      backlogMaxMs: 4_000,
    },
    hasRealCrypto: false,
    distance: { kind: 'wan', ...(options.isEurope ? { roundTrips: europeanRoundTrips() } : {}) },
    clockOffsetsMs: Array.from({ length: validators }, () => 0),
    observers: 0,
    incoming: 0,
    plannedChanges: [],
    byzantine: [],
    faults,
    submissions,
    healMs: endMs,
    settleMs: 240_000,
  }
}

/** Median and 90th percentile between each two of the regions in Europe. */
function europeanRoundTrips(): [number, number][][] {
  const rows = readFileSync(new URL('../../test/data/wan-rtt-ms.csv', import.meta.url), 'utf8')
    .split('\n')
    .map((line) => line.split(','))
    .filter(([from, to]) => from?.startsWith('eu-') && to?.startsWith('eu-'))
  const byOrigin = Map.groupBy(rows, ([from]) => from)
  return [...byOrigin.values()].map((row) => row.map(([, , p50Ms, p90Ms]) => [Number(p50Ms), Number(p90Ms)]))
}

function percentile(sorted: readonly number[], part: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] ?? Number.NaN
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length)
}
