// Time to finality over the last five minutes: a chart with one point per block, and a table of percentiles.
import { useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import { durationOf } from '../../core/codec/index.ts'
import { phasePercentiles, timeToFinality } from '../logic/stats.ts'
import { hrefOf } from '../logic/routes.ts'
import { nodeNow } from '../data/clock.ts'
import { blocks } from '../data/feed.ts'
import type { HeightSummary } from '../data/replies.ts'
import { Card, Columns } from './common.tsx'
import { useNow } from './hooks.ts'

const spanMs = 5 * 60_000
/** Keeps the x axis from rescaling constantly at first. */
const spanMinMs = 30_000
const drawMs = 1_000
const heightPx = 300

function recentBlocks(): readonly HeightSummary[] {
  const since = nodeNow() - spanMs
  return blocks.peek().filter(({ time, phases }) => time >= since && phases !== null)
}

/** Omits seconds if all ticks are whole minutes. */
function timeLabels(ticks: readonly number[]): string[] {
  const minutes = { hour: '2-digit', minute: '2-digit' } as const
  const areWhole = ticks.every((seconds) => seconds % 60 === 0)
  const format = areWhole ? minutes : ({ ...minutes, second: '2-digit' } as const)
  return ticks.map((seconds) => new Date(seconds * 1_000).toLocaleTimeString([], format))
}

/** The largest power of ten not above `ms`, and at least 1. */
function floorPowerOfTen(ms: number): number {
  return 10 ** Math.floor(Math.log10(Math.max(1, ms)) + 1e-9)
}

function powersOfTen(min: number, max: number): number[] {
  const tens = []
  for (let ten = min; ten <= max * 1.001; ten *= 10) tens.push(ten)
  return tens
}

export function FinalityChart() {
  // Re-render once a second instead of on every block.
  useNow()
  const recent = recentBlocks()
  const cell = (ms: number | undefined) => (ms === undefined ? '–' : durationOf(ms))
  return (
    <Card title="Time to finality" aside="last 5 minutes">
      {recent.length === 0 ? (
        <p class="empty">No blocks were timed in the last five minutes.</p>
      ) : (
        <>
          <Chart />
          <table class="compact">
            <Columns names={['Phase', '>p50', '>p99']} />
            <tbody>
              {phasePercentiles(recent).map(({ name, p50, p99 }) => (
                <tr key={name} class={name === 'Total' ? 'sum' : ''}>
                  <th scope="row">
                    <span class={`swatch ${name.toLowerCase()}`} aria-hidden="true" />
                    {name}
                  </th>
                  <td class="number">{cell(p50)}</td>
                  <td class="number">{cell(p99)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </>
      )}
    </Card>
  )
}

function Chart() {
  const holder = useRef<HTMLDivElement>(null)
  useEffect(() => {
    const element = holder.current
    if (element === null) return
    let shown: readonly HeightSummary[] = []
    // Read at each redraw, so that the chart follows the colour scheme.
    const ink = () => getComputedStyle(element).color
    const accent = () => getComputedStyle(element).accentColor
    const font = `11px ${getComputedStyle(element).fontFamily}`
    const axis = { stroke: ink, font, grid: { stroke: ink, width: 0.15 }, ticks: { show: false } }
    const plot = new uPlot(
      {
        width: element.clientWidth,
        height: heightPx,
        // Leaves room for half of the last label.
        padding: [12, 32, 0, 8],
        legend: { show: false },
        cursor: { y: false, drag: { x: false, y: false } },
        // Logarithmic, so that one slow block does not flatten the rest.
        scales: {
          y: {
            distr: 3,
            range: (_plot, low, high) => [floorPowerOfTen(low), Math.max(100, floorPowerOfTen(high) * 10)],
          },
        },
        axes: [
          {
            ...axis,
            incrs: [5, 10, 30, 60, 120],
            values: (_plot, ticks) => timeLabels(ticks),
            space: 90,
            size: 28,
          },
          {
            ...axis,
            splits: (_plot, _axis, min, max) => powersOfTen(min, max),
            // By default uPlot hides some labels of a logarithmic axis.
            filter: (_plot, ticks) => ticks,
            values: (_plot, ticks) => ticks.map(durationOf),
            size: 52,
          },
        ],
        series: [{}, { stroke: accent, points: { show: true, size: 4, fill: accent }, paths: () => null }],
      },
      [[], []],
      element,
    )
    const draw = (): void => {
      shown = recentBlocks()
      plot.setData([
        shown.map(({ time }) => time / 1_000),
        shown.map(({ phases }) => timeToFinality(phases) ?? null),
      ])
      const now = nodeNow()
      const first = Math.min(shown[0]?.time ?? now, now - spanMinMs)
      plot.setScale('x', { min: first / 1_000, max: now / 1_000 })
    }
    const open = (): void => {
      const block = shown[plot.cursor.idx ?? -1]
      if (block !== undefined) location.hash = hrefOf({ view: 'block', height: block.height })
    }
    const resize = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: heightPx }))
    resize.observe(element)
    plot.over.addEventListener('click', open)
    draw()
    const timer = setInterval(draw, drawMs)
    return () => {
      clearInterval(timer)
      resize.disconnect()
      plot.destroy()
    }
  }, [])
  return <div class="chart" ref={holder} aria-hidden="true" />
}
