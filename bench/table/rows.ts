// Summarizes the rounds of one setup as rows of a Markdown table: the median, and the range where it matters most.
import type { StageFigures } from '../../src/bench/index.ts'
import type { Turn } from '../compare/ratios.ts'
import type { Setup } from './setups.ts'

type Figure = (figures: StageFigures) => number

export const tableHead = [
  '| setup | load | figure | DISEQ | peer | DISEQ ÷ peer | p99 ms | CPU, cores | MiB per node | steal % |',
  '|---|---|---|---:|---:|---:|---:|---:|---:|---:|',
]

const p50: Figure = ({ latency }) => latency.p50
const p99: Figure = ({ latency }) => latency.p99
const throughput: Figure = ({ finalPerSecond }) => finalPerSecond
const cores: Figure = ({ processes }) => processes.reduce((sum, { cpuShare }) => sum + cpuShare, 0)
const memoryMiB: Figure = ({ processes }) =>
  Math.max(...processes.map(({ residentMaxBytes }) => residentMaxBytes)) / 2 ** 20
const stealPercent: Figure = ({ stealShare = Number.NaN }) => 100 * stealShare

/** One row for each load and peer. */
export function rowsOf({ title, loads }: Setup, turns: readonly Turn[]): string[] {
  const bySystem = Map.groupBy(turns, ({ figures }) => figures.target)
  const roundsOf = (system: string, load: number): (StageFigures | undefined)[] => {
    const byRound = Map.groupBy(bySystem.get(system) ?? [], ({ round }) => round)
    return [...new Set(turns.map(({ round }) => round))].map((round) => byRound.get(round)?.[load]?.figures)
  }
  const peers = [...bySystem.keys()].filter((system) => system !== 'diseq')
  return loads.flatMap((label, load) =>
    peers.map((peer) => {
      const name = peers.length > 1 ? `${title}, beside ${peer}` : title
      return `| ${[name, label, ...cellsOf(roundsOf('diseq', load), roundsOf(peer, load))].join(' | ')} |`
    }),
  )
}

function cellsOf(...sides: [(StageFigures | undefined)[], (StageFigures | undefined)[]]): string[] {
  const valuesOf = (figure: Figure): number[][] =>
    sides.map((rounds) => rounds.map((figures) => (figures === undefined ? Number.NaN : figure(figures))))
  const pair = (figure: Figure, digits: number): string =>
    valuesOf(figure)
      .map((values) => shown(medianOf(values), digits))
      .join(' / ')
  // The latency at full load depends on how many messages the generator keeps pending.
  const isFullLoad = sides[0][0]?.offered === 'max'
  const [ours = [], theirs = []] = valuesOf(isFullLoad ? throughput : p50)
  const ratios = ours.map((value, round) => value / (theirs[round] ?? Number.NaN))
  return [
    isFullLoad ? 'messages/s' : 'p50 ms',
    spreadOf(ours, 0),
    spreadOf(theirs, 0),
    spreadOf(ratios, 2),
    isFullLoad ? '' : pair(p99, 0),
    pair(cores, 2),
    pair(memoryMiB, 0),
    shown(Math.max(...valuesOf(stealPercent).flat().filter(Number.isFinite)), 0),
  ]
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
