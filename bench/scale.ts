// Measures larger networks, what leaders gain by withholding blocks, and their influence through the choice of quorums.
// Writes docs/internals/scale.md with its figures and plots, and the sizing table of docs/run/install.md. Time is
// virtual, so a busy machine does not affect the figures.
//
//   node bench/scale.ts            measures everything
//   node bench/scale.ts 4 10       measures the networks of these sizes again, and keeps the other figures
//   node bench/scale.ts --resume   measures only what an interrupted run has left out
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { type BiasPoint, leaderBias } from './scale/leader-bias.ts'
import { hardware, measureNetwork, type Network, type NetworkFigures } from './scale/networks.ts'
import { plotOf } from './scale/plot.ts'
import { type ChoicePoint, quorumChoice } from './scale/quorum-choice.ts'
import { sizingMethod, withSizingTable } from './scale/sizing-text.ts'
import { table } from './scale/table.ts'

type Row = Network & NetworkFigures

interface Figures {
  readonly networks: Row[]
  bias?: readonly BiasPoint[]
  choice?: readonly ChoicePoint[]
}

const folder = new URL('../docs/internals/scale/', import.meta.url)
const figuresFile = new URL('figures.json', folder)
const page = new URL('../docs/internals/scale.md', import.meta.url)
const installPage = new URL('../docs/run/install.md', import.meta.url)

const usual = { down: 0, regions: 'worldwide', rate: 10 } as const
const sizes: readonly Network[] = [
  { ...usual, validators: 4, loadMs: 30_000, placements: 8 },
  { ...usual, validators: 10, loadMs: 20_000, placements: 4 },
  { ...usual, validators: 21, loadMs: 15_000, placements: 2 },
  { ...usual, validators: 50, loadMs: 10_000, placements: 1 },
  { ...usual, validators: 100, loadMs: 8_000, placements: 1 },
]
const downShares = [0, 0.1, 0.3]
const withDown = (size: Network, share: number): Network => ({
  ...size,
  down: Math.floor(size.validators * share),
})
const larger = sizes
  .flatMap((size) => downShares.map((share) => withDown(size, share)))
  .filter((network, at, all) => all.findIndex((other) => isSame(network, other)) === at)
const otherSettings = sizes.slice(0, 2).flatMap((size): Network[] => [
  { ...size, regions: 'Europe', loadMs: 5_000 },
  { ...size, regions: 'Europe', rate: 'idle', loadMs: 45_000 },
  { ...size, rate: 'idle', loadMs: 45_000 },
])
/** About two batches per validator and block, as in the sizing model. */
const busy: readonly Network[] = [
  { ...usual, validators: 16, rate: 64, loadMs: 10_000, placements: 1 },
  { ...usual, validators: 32, rate: 128, loadMs: 5_000, placements: 1 },
  { ...usual, validators: 100, rate: 400, loadMs: 2_000, placements: 1 },
]
const biasValidators = 30
const choiceValidators = [4, 10, 21, 50, 100]
const gapsMs = [0, 5, 10, 20, 50, 100, 200, 400]

const planned = [...larger, ...otherSettings, ...busy].sort((a, b) => a.validators - b.validators)
const figures = keptFigures()
save()
figures.bias ??= biasCurve()
figures.choice ??= choiceCurves()
for (const network of planned) {
  if (figures.networks.some((row) => isSame(row, network))) continue
  figures.networks.push({ ...network, ...(await measureNetwork(network)) })
  console.error(JSON.stringify(figures.networks.at(-1)))
  // The largest networks take long, so each result is saved at once.
  save()
}
save()
const { bias, choice } = figures
writeFileSync(new URL('latency.svg', folder), latencyPlot())
writeFileSync(new URL('leader-bias.svg', folder), biasPlot())
writeFileSync(new URL('quorum-choice.svg', folder), choicePlot())
writeFileSync(page, text())
writeFileSync(installPage, withSizingTable(readFileSync(installPage, 'utf8')))

/** The saved figures that the arguments do not ask to measure again. */
function keptFigures(): Figures {
  const { values, positionals } = parseArgs({
    options: { resume: { type: 'boolean' } },
    allowPositionals: true,
  })
  const again = positionals.map(Number)
  if ((again.length === 0 && values.resume !== true) || !existsSync(figuresFile)) return { networks: [] }
  const saved = JSON.parse(readFileSync(figuresFile, 'utf8')) as Figures
  const isKept = (row: Row) => !again.includes(row.validators) && planned.some((each) => isSame(row, each))
  return { ...saved, networks: saved.networks.filter(isKept) }
}

function save(): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(figuresFile, `${JSON.stringify(figures, null, 1)}\n`)
}

function isSame(a: Network, b: Network): boolean {
  const fields = ['validators', 'down', 'regions', 'rate', 'loadMs', 'placements'] as const
  return fields.every((field) => a[field] === b[field])
}

function rowOf(network: Network): Row {
  const row = figures.networks.find((each) => isSame(each, network))
  if (row === undefined) throw new Error(`${JSON.stringify(network)} was not measured`)
  return row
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
    points: sizes.map((size) => [size.validators, rowOf(withDown(size, share))[figure]] as const),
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

/** Other placements of the validators give other latencies, so more digits would mean nothing. */
function roundedMs(ms: number): string {
  const step = ms < 200 ? 10 : 50
  return `${step * Math.round(ms / step)} ms`
}

function kilobytes(bytes: number): string {
  return Number((bytes / 1_000).toPrecision(2)).toLocaleString('en-US')
}

function text(): string {
  return `# Scalability and leader influence

\`node bench/scale.ts\` generates this page. The networks are real replicas on the [simulated network](reliability.md#bandwidth-and-writes), in virtual time and with all checks enabled.

- Each validator has an uplink of ${hardware.uplinkMegabits} Mbit/s, and an fsync takes ${hardware.syncMs} ms. CPU time, packet headers and TCP's congestion window are left out, so a real network is slower.
- *Time to finality* runs from the submission of a 200-byte message to a random validator until its block is final there.
- *KB per node and block* is all that a validator receives. *KB per proposal* is the leader's upload to all others together. It drops once a proposal's commitments exceed 8 KiB, because they are then sent by reference.

## Larger networks

Validators of equal power are spread over twelve regions of a large cloud provider, with measured round-trip times (\`test/data/wan-rtt-ms.csv\`), and get ${usual.rate} messages/s. The first view of a height times out after a fixed 1.5 s, whereas a node adapts that timeout by default.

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
    'KB per proposal',
  ],
  larger
    .map(rowOf)
    .map((each) => [
      each.validators,
      each.down,
      each.heights,
      roundedMs(each.p50Ms),
      roundedMs(each.p99Ms),
      each.viewsFirst.toFixed(2),
      each.viewsLater.toFixed(2),
      kilobytes(each.bytesPerNodeAndBlock),
      kilobytes(each.bytesPerProposal),
    ]),
)}

![time to finality](scale/latency.svg)

- Offline validators are offline from the start. For the first 16 blocks, which the times exclude, they are still chosen as leaders, and each of their views has to time out. The timeout doubles with every view: with 30% offline, five offline leaders in a row delay a block by 46 s, which happens at one height in four hundred.
- The rows for 4, 10 and 21 validators combine eight, four and two random placements. Other placements move the medians by up to a fifth.

## Load on every validator

A pool commitment lists every pending batch, so traffic grows with the number of batches. Here each validator gets four messages per second.

${table(
  [
    'validators',
    'messages/s',
    'heights',
    'time to finality p50',
    'p99',
    'KB per node and block',
    'KB per proposal',
  ],
  busy
    .map(rowOf)
    .map((each) => [
      each.validators,
      each.rate,
      each.heights,
      roundedMs(each.p50Ms),
      roundedMs(each.p99Ms),
      kilobytes(each.bytesPerNodeAndBlock),
      kilobytes(each.bytesPerProposal),
    ]),
)}

## One continent, and an idle chain

*Europe* is the provider's eight European regions. On an *idle* chain, messages arrive three seconds apart, so none waits for an earlier block.

${table(
  ['validators', 'regions', 'load', 'time to finality p50', 'p99'],
  otherSettings
    .map(rowOf)
    .map((each) => [
      each.validators,
      each.regions,
      each.rate === 'idle' ? each.rate : `${each.rate}/s`,
      roundedMs(each.p50Ms),
      roundedMs(each.p99Ms),
    ]),
)}

${sizingMethod()}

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

Each view in which the coalition stays silent is wasted.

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

A leader can reorder only batches that reached different regions in different orders.
`
}
