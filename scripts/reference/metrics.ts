// Makes docs/reference/metrics.md from the node's own list of metrics.
import { Registry } from 'prom-client'
import { makeInstruments } from '../../src/node/process/metrics/instruments.ts'
import { cell, notice } from './text.ts'

const groups = [
  ['node', 'Node'],
  ['chain', 'Chain'],
  ['batch', 'Time to finality'],
  ['consensus', 'Consensus'],
  ['pool', 'Pool'],
  ['account', 'Accounts'],
  ['sealed', 'Sealed messages'],
  ['network', 'Peers'],
  ['sync', 'Block sync'],
  ['storage', 'Storage'],
  ['http', 'HTTP'],
  ['reads', 'Read budget'],
  ['writes', 'Write budget'],
  ['delay', 'Delays (synchronous fault model)'],
] as const

export function metricsReference(): string {
  const registry = new Registry()
  makeInstruments(registry)
  const metrics = registry.getMetricsAsArray() as readonly Metric[]
  const grouped = groups.map(([prefix, title]) => {
    const rows = metrics.filter(({ name }) => name.startsWith(`diseq_${prefix}_`)).map(rowOf)
    return {
      rows,
      text: `## ${title}\n\n| metric | labels | meaning |\n| --- | --- | --- |\n${rows.join('\n')}\n`,
    }
  })
  const missing = metrics.length - grouped.reduce((total, { rows }) => total + rows.length, 0)
  if (missing > 0) throw new Error(`${missing} metrics belong to no group of the page`)
  return `${notice}\n\n# Metrics reference\n\nA node serves these metrics at \`/metrics\`, along with process and libp2p metrics. \`config/prometheus\` and \`config/grafana\` contain alerts\nand dashboards that use them (see [Monitoring](../run/monitoring.md)). Names that end in \`_total\` are counters. Names that end in \`_seconds\` are\nhistograms, except for ages and timestamps.\n\n${grouped.map(({ text }) => text).join('\n')}`
}

interface Metric {
  readonly name: string
  readonly help: string
  readonly labelNames?: readonly string[]
}

function rowOf({ name, help, labelNames = [] }: Metric): string {
  return `| \`${name}\` | ${labelNames.map((label) => `\`${label}\``).join(', ')} | ${cell(help)} |`
}
