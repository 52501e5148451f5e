// Measures larger networks, what leaders gain by withholding blocks, and their influence through the choice of quorums,
// and writes the figures, tables and plots of docs/internals/scale.md. Run: node bench/scale.ts. With numbers of validators as
// arguments it measures only those networks and keeps the other figures. Time is virtual, so a busy machine does not
// affect the figures.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type BiasPoint, leaderBias } from './scale/leader-bias.ts'
import { measureNetwork, type NetworkFigures } from './scale/networks.ts'
import { plotOf } from './scale/plot.ts'
import { type ChoicePoint, quorumChoice } from './scale/quorum-choice.ts'
import { sizingText } from './scale/sizing-text.ts'
import { table } from './scale/table.ts'

interface Figures {
  readonly networks: readonly NetworkFigures[]
  readonly settings: readonly (NetworkFigures & Setting)[]
  readonly bias: readonly BiasPoint[]
  readonly choice: readonly ChoicePoint[]
}

interface Setting {
  readonly isEurope: boolean
  readonly isIdle: boolean
}

const folder = new URL('../docs/internals/scale/', import.meta.url)
const figuresFile = new URL('figures.json', folder)
const page = new URL('../docs/internals/scale.md', import.meta.url)

const sizes = [
  { validators: 4, loadMs: 30_000, seeds: [1, 2, 3, 4, 5, 6, 7, 8] },
  { validators: 10, loadMs: 30_000, seeds: [1, 2, 3, 4] },
  { validators: 21, loadMs: 30_000, seeds: [1, 2] },
  { validators: 50, loadMs: 20_000, seeds: [1] },
  { validators: 100, loadMs: 10_000, seeds: [1] },
]
/** With validators down the first sixteen blocks take longer, because many of their first leaders are absent. */
const warmUpMs = { allUp: 50_000, someDown: 120_000 }
const downShares = [0, 0.1, 0.3]
const biasValidators = 30
const choiceValidators = [4, 10, 21, 50, 100]
const gapsMs = [0, 5, 10, 20, 50, 100, 200, 400]

const chosen = process.argv.slice(2).map(Number)
const known: Partial<Figures> = existsSync(figuresFile)
  ? (JSON.parse(readFileSync(figuresFile, 'utf8')) as Partial<Figures>)
  : {}
const isChosen = (validators: number) => chosen.length === 0 || chosen.includes(validators)
const networks = (known.networks ?? []).filter(({ validators }) => !isChosen(validators))
for (const size of sizes.filter(({ validators }) => isChosen(validators))) {
  for (const share of downShares) {
    const down = Math.floor(size.validators * share)
    if (networks.some((each) => each.validators === size.validators && each.down === down)) continue
    networks.push(
      await measureNetwork({ ...size, down, warmUpMs: down === 0 ? warmUpMs.allUp : warmUpMs.someDown }),
    )
    console.error(JSON.stringify(networks.at(-1)))
    // The largest networks take long, so each result is saved at once.
    save({ ...known, networks })
  }
}
networks.sort((a, b) => a.validators - b.validators || a.down - b.down)
const kept = chosen.length > 0 ? known : {}
const settings = kept.settings ?? (await otherSettings())
const bias = kept.bias ?? biasCurve()
const choice = kept.choice ?? choiceCurves()
save({ networks, settings, bias, choice })
writeFileSync(new URL('latency.svg', folder), latencyPlot())
writeFileSync(new URL('leader-bias.svg', folder), biasPlot())
writeFileSync(new URL('quorum-choice.svg', folder), choicePlot())
writeFileSync(page, text())

function save(figures: Partial<Figures>): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(figuresFile, `${JSON.stringify(figures, null, 1)}\n`)
}

async function otherSettings(): Promise<Figures['settings']> {
  const rows: (NetworkFigures & Setting)[] = []
  for (const size of sizes.slice(0, 2))
    for (const isEurope of [true, false])
      for (const isIdle of isEurope ? [false, true] : [true]) {
        const load = { ...size, ...(isIdle ? { loadMs: 90_000 } : {}), down: 0, warmUpMs: warmUpMs.allUp }
        rows.push({ ...(await measureNetwork({ ...load, isEurope, isIdle })), isEurope, isIdle })
      }
  return rows
}

function biasCurve(): BiasPoint[] {
  const membersMax = Math.floor((biasValidators - 1) / 3)
  return Array.from({ length: membersMax + 1 }, (_, members) =>
    leaderBias({ validators: biasValidators, members, heights: 10_000 }),
  )
}

function choiceCurves(): ChoicePoint[] {
  return choiceValidators.flatMap((validators) =>
    gapsMs.map((gapMs) => quorumChoice({ validators, gapMs, pairs: 500 })),
  )
}

function latencyPlot(): string {
  const curveOf = (share: number, figure: 'p50Ms' | 'p99Ms') => ({
    name: `${Math.round(share * 100)} % down, ${figure === 'p50Ms' ? 'p50' : 'p99'}`,
    isDashed: figure === 'p99Ms',
    points: sizes.flatMap(({ validators }) => {
      const found = networks.find(
        (each) => each.validators === validators && each.down === Math.floor(validators * share),
      )
      return found === undefined ? [] : [[validators, found[figure]] as const]
    }),
  })
  const curves = downShares.flatMap((share) => [curveOf(share, 'p50Ms'), curveOf(share, 'p99Ms')])
  return plotOf({ title: 'Time to final over twelve regions', x: 'validators', y: 'ms', curves })
}

function biasPlot(): string {
  const percent = (value: number) => 100 * value
  return plotOf({
    title: 'Blocks led by a coalition that withholds',
    x: 'power of the coalition, %',
    y: 'blocks led, %',
    curves: [
      { name: 'withholding', points: bias.map(({ power, share }) => [percent(power), percent(share)]) },
      { name: 'fair', isDashed: true, points: bias.map(({ power }) => [percent(power), percent(power)]) },
    ],
  })
}

function choicePlot(): string {
  const curves = choiceValidators.map((validators) => ({
    name: `${validators} validators`,
    points: choice
      .filter((point) => point.validators === validators)
      .map(({ gapMs, byChoice }) => [gapMs, 100 * byChoice] as const),
  }))
  return plotOf({
    title: 'Pairs that a chosen quorum turns round',
    x: 'ms between the two submissions',
    y: 'pairs, %',
    curves,
  })
}

/** Adds a note if the table has gaps. */
function unmeasured(): string {
  const missing = sizes.flatMap(({ validators }) =>
    downShares
      .map((share) => Math.floor(validators * share))
      .filter((down) => !networks.some((each) => each.validators === validators && each.down === down))
      .map((down) => `${down} of ${validators}`),
  )
  return missing.length === 0 ? '' : `Not measured: ${missing.join(' and ')} validators down.\n\n`
}

/** Other placements of the validators give other latencies, so more digits would mean nothing. */
function roundedMs(ms: number): string {
  const step = ms < 200 ? 10 : 50
  return `${step * Math.round(ms / step)} ms`
}

function text(): string {
  return `# Scalability and leader influence

\`node bench/scale.ts\` generates this page. Its first section is based on runs of real processes. The others run real replicas on the [simulated network](reliability.md), with all of the simulator's checks enabled, and in virtual time, so their figures do not depend on the machine.

${sizingText()}

## Larger networks

Validators of equal power are spread over twelve regions of a large cloud provider, with measured round-trip times (\`test/data/wan-rtt-ms.csv\`). The first view of a height times out after a fixed 1.5 s, whereas a node adapts that timeout by default. Clients warm up with one message every three seconds, then send ten 200-byte messages per second, each to a random validator. Offline validators are offline from the start, and never exceed what the fault model tolerates.

${table(
  [
    'validators',
    'offline',
    'heights',
    'time to finality p50',
    'p99',
    'views per height, first 16',
    'later',
    'KB per node and block',
  ],
  networks.map((each) => [
    each.validators,
    each.down,
    each.heights,
    roundedMs(each.p50Ms),
    roundedMs(each.p99Ms),
    each.viewsFirst.toFixed(2),
    each.viewsLater.toFixed(2),
    (each.bytesPerNodeAndBlock / 1000).toFixed(1),
  ]),
)}

![time to finality](scale/latency.svg)

${unmeasured()}- *Time to finality* is measured from a node's acknowledgement until the block is final on that node. It covers messages sent at the full rate, after the first 16 blocks. During those first blocks, offline validators are still chosen as leaders, and each of their views has to time out. The timeout doubles with every view: with 30% offline, five offline leaders in a row delay a block by 46 s, which happens at one height in four hundred. After that, offline validators move to the end of the leader order.
- *KB per node and block* is the traffic that a validator receives: each frame once per sender, plus requests and responses. It excludes gossip duplicates, gossip headers and libp2p framing. The simulation also ignores CPU time, which a real network of a hundred validators needs for verifying signatures.
- In a small network, the latency to a quorum depends heavily on where the validators are placed. The rows for four validators therefore combine eight random placements, those for ten combine four, and those for twenty-one combine two. Even so, other placements move the medians by up to a fifth.

## One continent, and an idle chain

The same experiment with all validators online. *Europe* is the provider's eight European regions. On an *idle* chain, messages arrive three seconds apart, so none waits for an earlier block.

${table(
  ['validators', 'regions', 'load', 'time to finality p50', 'p99'],
  settings.map((each) => [
    each.validators,
    each.isEurope ? 'Europe' : 'worldwide',
    each.isIdle ? 'idle' : '10/s',
    roundedMs(each.p50Ms),
    roundedMs(each.p99Ms),
  ]),
)}

## Leader bias from withholding blocks

A leader cannot choose its random beacon, which is the unique output of its VRF, but it can withhold its block if the beacon is unfavourable. In this experiment, ${biasValidators} validators have equal power, and a coalition knows all of its members' beacons in advance. When members lead the first views of a height, the coalition picks the one whose beacon wins it the most opening views at the next height. That member proposes, and the others stay silent. Each row uses the real leader selection rule over 10,000 heights, for a standard error of at most 0.5%.

${table(
  ['power of the coalition', 'blocks led', 'fair share', 'views per height'],
  bias.map(({ power, share, views }) => [
    `${(100 * power).toFixed(1)} %`,
    `${(100 * share).toFixed(1)} %`,
    `${(100 * power).toFixed(1)} %`,
    views.toFixed(3),
  ]),
)}

![leader bias](scale/leader-bias.svg)

Each view in which the coalition stays silent is wasted. It ends when its leader votes to nullify, or otherwise when it times out.

## Order under a leader's choice of quorum

A leader may attach the commitments of any quorum, which gives it some influence on the order. In this experiment, clients submit two batches a given time apart to random validators, with 500 pairs per data point. *By chance* is the share of pairs that a random quorum orders differently than the full set of commitments would. *By choice* is the share of pairs that at least one of 26 quorums reverses: 20 random quorums, and six that omit the validators with the most extreme receive times for either batch, or for the difference between them.

${table(
  ['ms apart', ...choiceValidators.flatMap((n) => [`${n} validators: by chance`, 'by choice'])],
  gapsMs.map((gapMs) => [
    gapMs,
    ...choiceValidators.flatMap((n) => {
      const point = choice.find((each) => each.validators === n && each.gapMs === gapMs)
      return [point?.byChance ?? 0, point?.byChoice ?? 0].map((share) => `${(100 * share).toFixed(0)} %`)
    }),
  ]),
)}

![choice of quorum](scale/quorum-choice.svg)

If all honest validators received two batches in the same order, every quorum preserves that order (protocol §3.3). A leader can reorder only batches that reached different regions in different orders.
`
}
