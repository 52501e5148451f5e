// Summarizes the rounds of one setup as rows of a Markdown table: the median, and the range where it matters most.
import type { StageFigures } from '../../src/cli/load/index.ts'
import { isOwn } from '../compare/contender.ts'
import type { Turn } from '../compare/ratios.ts'
import type { SyncFigures } from '../compare/sync.ts'
import type { Setup } from './setups.ts'

/** One system's figures of one load; undefined for a round that it failed. */
type Rounds = readonly (StageFigures | undefined)[]
type Figure = (figures: StageFigures) => number

export const tableHead = [
  '| setup | load | DISEQ | peer | DISEQ ÷ peer | CPU, cores | MiB per node | steal % |',
  '|---|---|---:|---:|---:|---:|---:|---:|',
]

export const tailTableHead = [
  '| setup | load | p50 ms | ratio | p99 ms | ratio | p99.9 ms | MiB per node | ratio | CPU, cores | steal % |',
  '|---|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|',
]

export const syncTableHead = [
  '| chain | synced messages/s | ratio | blocks/s | bytes per message | ratio |',
  '|---|---:|---:|---:|---:|---:|',
]

const p50: Figure = ({ latency }) => latency.p50
const p99: Figure = ({ latency }) => latency.p99
const p999: Figure = ({ latency }) => latency.p999
const throughput: Figure = ({ finalPerSecond }) => finalPerSecond
const cores: Figure = ({ processes }) => processes.reduce((sum, { cpuShare }) => sum + cpuShare, 0)
const memoryMiB: Figure = ({ processes }) =>
  Math.max(...processes.map(({ residentMaxBytes }) => residentMaxBytes)) / 2 ** 20
const stealPercent: Figure = ({ stealShare = Number.NaN }) => 100 * stealShare

/** One row for each load and pair of systems. */
export function rowsOf({ title, loads, isTail }: Setup, turns: readonly Turn[]): string[] {
  const bySystem = Map.groupBy(turns, ({ figures }) => figures.target)
  const roundsOf = (system: string, load: number): Rounds => {
    const byRound = Map.groupBy(bySystem.get(system) ?? [], ({ round }) => round)
    return [...new Set(turns.map(({ round }) => round))].map((round) =>
      ifCarried(byRound.get(round)?.[load]?.figures),
    )
  }
  const cellsOf = isTail ? tailCellsOf : mainCellsOf
  return loads.flatMap((label, load) =>
    (label === undefined ? [] : pairsOf(title, [...bySystem.keys()])).map(({ name, own, peer }) =>
      rowOf([name, label, ...cellsOf(roundsOf(own, load), roundsOf(peer, load))]),
    ),
  )
}

/** A system that refused part of a fixed load was measured at a lighter one. */
function ifCarried(figures: StageFigures | undefined): StageFigures | undefined {
  return figures !== undefined && figures.offered !== 'max' && figures.refused > 0 ? undefined : figures
}

/** One row for each pair of systems. Rates leave out the time until the first block, which does not grow with the chain. */
export function syncRowsOf({ title }: Setup, syncs: readonly SyncFigures[]): string[] {
  const rounds = [...Map.groupBy(syncs, ({ round }) => round).values()]
  return pairsOf(title, [...new Set(syncs.map(({ target }) => target))]).map(({ name, own, peer }) => {
    const syncValuesOf = (figure: (figures: SyncFigures) => number): number[][] =>
      [own, peer].map((system) =>
        rounds.map((round) => round.filter(({ target }) => target === system).map(figure)[0] ?? Number.NaN),
      )
    const messages = syncValuesOf((sync) => sync.messages / (sync.seconds - sync.firstSeconds))
    const blocks = syncValuesOf((sync) => sync.blocks / (sync.seconds - sync.firstSeconds))
    const bytes = syncValuesOf((sync) => sync.diskBytes / sync.messages)
    return rowOf([
      name,
      mediansOf(messages),
      ratioOf(messages),
      mediansOf(blocks),
      mediansOf(bytes),
      ratioOf(bytes),
    ])
  })
}

/** Each of DISEQ's settings beside the first peer, and its defaults beside the other peers. */
function pairsOf(title: string, systems: readonly string[]): { name: string; own: string; peer: string }[] {
  const [first = '', ...others] = systems.filter((system) => !isOwn(system))
  return [
    ...systems
      .filter(isOwn)
      .map((own) => ({ name: own === 'diseq' ? title : `${title}, ${own}`, own, peer: first })),
    ...others.map((peer) => ({ name: `${title}, beside ${peer}`, own: 'diseq', peer })),
  ]
}

function rowOf(cells: readonly (string | undefined)[]): string {
  return `| ${cells.join(' | ')} |`
}

function ratioOf([ours = [], theirs = []]: readonly number[][]): string {
  const ratios = ours.map((value, round) => value / (theirs[round] ?? Number.NaN))
  return spreadOf(ratios, 2)
}

function mediansOf(sides: readonly number[][], digits = 0): string {
  return sides.map((values) => shown(medianOf(values), digits)).join(' / ')
}

function valuesOf(sides: readonly Rounds[], figure: Figure): number[][] {
  return sides.map((rounds) =>
    rounds.map((figures) => (figures === undefined ? Number.NaN : figure(figures))),
  )
}

function mainCellsOf(...sides: [Rounds, Rounds]): string[] {
  // The latency at full load depends on how many messages the generator keeps pending.
  const main = valuesOf(sides, sides[0][0]?.offered === 'max' ? throughput : p50)
  return [
    ...main.map((values) => spreadOf(values, 0)),
    ratioOf(main),
    mediansOf(valuesOf(sides, cores), 2),
    mediansOf(valuesOf(sides, memoryMiB)),
    worstStealOf(sides),
  ]
}

function tailCellsOf(...sides: [Rounds, Rounds]): string[] {
  const withRatio = (figure: Figure) => [mediansOf(valuesOf(sides, figure)), ratioOf(valuesOf(sides, figure))]
  return [
    ...withRatio(p50),
    ...withRatio(p99),
    mediansOf(valuesOf(sides, p999)),
    ...withRatio(memoryMiB),
    mediansOf(valuesOf(sides, cores), 2),
    worstStealOf(sides),
  ]
}

function worstStealOf(sides: readonly Rounds[]): string {
  return shown(Math.max(...valuesOf(sides, stealPercent).flat().filter(Number.isFinite)), 0)
}

/** Says so if some rounds have no figure. */
function spreadOf(values: readonly number[], digits: number): string {
  const known = values.filter(Number.isFinite)
  if (known.length === 0) return '–'
  const range = `${shown(Math.min(...known), digits)}–${shown(Math.max(...known), digits)}`
  const lacking = known.length < values.length ? `, ${known.length} of ${values.length} rounds` : ''
  return `${shown(medianOf(known), digits)} (${range}${lacking})`
}

function medianOf(values: readonly number[]): number {
  const sorted = values.filter(Number.isFinite).sort((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2
}

function shown(value: number, digits: number): string {
  const format = { minimumFractionDigits: digits, maximumFractionDigits: digits }
  return Number.isFinite(value) ? value.toLocaleString('en-US', format) : '–'
}
