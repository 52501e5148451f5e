// Measures one network with round trips between regions. Uses the simulator: real replicas; simulated clock, network
// and disk. All its checks run meanwhile.
import { readFileSync } from 'node:fs'
import { defaultLimits, defaultProtocol } from '../../src/core/codec/index.ts'
import { type Fault, run, type Scenario, type Submission } from '../../src/simulation/index.ts'
import { Random } from '../../src/simulation/world/random.ts'

export interface NetworkFigures {
  readonly heights: number
  /** Messages whose latency counts: those submitted after the warm-up. */
  readonly messages: number
  /** From submission until that node has the block final. */
  readonly p50Ms: number
  readonly p99Ms: number
  /** Views of a height: in the first 16, when absent leaders still get their turn, and in later ones. */
  readonly viewsFirst: number
  readonly viewsLater: number
  /** Bytes that a validator receives for each block under load: each frame once from each sender, requests and
   *  answers. */
  readonly bytesPerNodeAndBlock: number
  /** Bytes that a leader sends to all validators together for each proposal under load, with the requests and replies
   *  for commitments that a voter lacked. */
  readonly bytesPerProposal: number
}

export interface Network {
  readonly validators: number
  /** Validators that are offline from the start. */
  readonly down: number
  readonly regions: 'worldwide' | 'Europe'
  /** Messages per second. If `idle`, each message finds the chain idle. */
  readonly rate: number | 'idle'
  /** The measured time. */
  readonly loadMs: number
  /** The number of runs, each with the validators in other regions. */
  readonly placements: number
}

export const hardware = { uplinkMegabits: 100, syncMs: 2 }
const messageBytes = 200
const idlePauseMs = 3_000
/** Number of first blocks, after which absent validators lead last (protocol L2). */
const absenceBlocks = 16
/** Time at the idle rate. With validators down it must cover the first blocks, whose leaders may be absent. */
const warmUpMs = { allUp: 3_000, someDown: 75_000 }
/** Time at the full rate before the measurement, and after it, so that no measured block is the first or last. */
const rampMs = 1_500

export async function measureNetwork(network: Network): Promise<NetworkFigures> {
  const runs: RunFigures[] = []
  for (let seed = 1; seed <= network.placements; seed++) runs.push(await measureRun(network, seed))
  const latencies = runs.flatMap((each) => each.latencies).sort((a, b) => a - b)
  if (latencies.length === 0) throw new Error(`no message was measured in ${JSON.stringify(network)}`)
  const total = (figure: 'blocks' | 'receivedBytes' | 'proposalBytes') =>
    sum(runs.map((each) => each[figure]))
  return {
    heights: sum(runs.map(({ views }) => views.length)),
    messages: latencies.length,
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
    viewsFirst: mean(runs.flatMap(({ views }) => views.slice(0, absenceBlocks))),
    viewsLater: mean(runs.flatMap(({ views }) => views.slice(absenceBlocks))),
    bytesPerNodeAndBlock: total('receivedBytes') / (network.validators - network.down) / total('blocks'),
    bytesPerProposal: total('proposalBytes') / total('blocks'),
  }
}

interface RunFigures {
  readonly latencies: number[]
  /** The number of views of each height. */
  readonly views: number[]
  /** These three count from one final block to another, so that they cover whole blocks. */
  blocks: number
  receivedBytes: number
  proposalBytes: number
}

function timesOf({ down, loadMs }: Network): { loadFromMs: number; fromMs: number; toMs: number } {
  const loadFromMs = down === 0 ? warmUpMs.allUp : warmUpMs.someDown
  return { loadFromMs, fromMs: loadFromMs + rampMs, toMs: loadFromMs + rampMs + loadMs }
}

async function measureRun(network: Network, seed: number): Promise<RunFigures> {
  const { down } = network
  const { fromMs, toMs } = timesOf(network)
  const submitted = new Map<string, { node: number; atMs: number }>()
  const figures: RunFigures = { latencies: [], views: [], blocks: 0, receivedBytes: 0, proposalBytes: 0 }
  const { latencies, views } = figures
  const isMeasured = (atMs: number) =>
    atMs >= fromMs && atMs < toMs && (down === 0 || views.length >= absenceBlocks)
  let isCounting = false
  const report = await run(scenarioOf(network, seed), {
    onAccepted: (node, _, ids, atMs) => {
      if (isMeasured(atMs)) for (const id of ids) submitted.set(id, { node, atMs })
    },
    onFinal: (node, atMs, { height, final, messageIds }) => {
      if (height === views.length + 1) {
        views.push(final.finalization.view + 1)
        if (isCounting) figures.blocks += 1
        isCounting = isMeasured(atMs)
      }
      for (const message of messageIds.map((id) => submitted.get(id)))
        if (message?.node === node) latencies.push(atMs - message.atMs)
    },
    onCarried: (_, to, sizeBytes, kind) => {
      if (!isCounting || to < down) return
      figures.receivedBytes += sizeBytes
      if (kind === 'proposal' || kind === 'reference repair') figures.proposalBytes += sizeBytes
    },
  })
  if (report.violation !== undefined) throw new Error(`${report.violation.check}: ${report.violation.text}`)
  return figures
}

/** Uses the settings of a real node. The first `down` validators are down. */
function scenarioOf(network: Network, seed: number): Scenario {
  const { validators, down, rate } = network
  const { loadFromMs, toMs } = timesOf(network)
  const endMs = toMs + rampMs
  const random = Random.stream(seed, 'scale')
  const submissions: Submission[] = []
  const pauseMs = (atMs: number) =>
    rate === 'idle' || atMs < loadFromMs ? idlePauseMs : random.exponential(1_000 / rate)
  for (let atMs = 100; atMs < endMs; atMs += pauseMs(atMs)) {
    const message = { data: random.bytes(messageBytes), timestamp: submissions.length }
    submissions.push({ atMs, node: random.between(down, validators - 1), messages: [message] })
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
    genesisRules: { protocol: defaultProtocol },
    hardware,
    hasRealCrypto: false,
    hasImmediateTries: true,
    holdsCommitments: true,
    omitsCertificates: true,
    distance: { kind: 'wan', ...(network.regions === 'Europe' ? { roundTrips: europeanRoundTrips() } : {}) },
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

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function mean(values: readonly number[]): number {
  return sum(values) / Math.max(1, values.length)
}
