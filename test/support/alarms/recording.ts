// Scrapes real nodes, and has promtool evaluate the shipped alert rules on those scrapes. The rules wait for minutes, so
// a recording of a few seconds is replayed at its real speed until it covers the longest wait.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { NodeHttp } from '../node-http.ts'
import { tempDir, type TestScope } from '../scope.ts'
import { runProgram } from '../spawn.ts'

const rulesFile = fileURLToPath(new URL('../../../config/prometheus/alerts.yml', import.meta.url))
const usedMetrics = new Set(readFileSync(rulesFile, 'utf8').match(/\b(?:diseq|nodejs)_\w+/g))
const intervalMs = 5_000
const replayMinutes = 12

/** The values of one scrape, by series: `name{labels`, without the closing brace. */
type Values = ReadonlyMap<string, number>

/** Consecutive scrapes of one node. */
export class Recording {
  readonly node: NodeHttp
  readonly #scrapes: { readonly atMs: number; readonly values: Values }[] = []

  constructor(node: NodeHttp) {
    this.node = node
  }

  /** Adds a scrape, in which `up` is 0 if the node does not answer. @returns the alarms that its metrics report. */
  async scrape(): Promise<string[]> {
    const reply = await fetch(`${this.node.url}/metrics`).catch(() => undefined)
    const text = reply?.ok ? await reply.text() : ''
    const values = new Map([['up{', reply?.ok ? 1 : 0]])
    for (const [, name = '', labels, value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm))
      if (usedMetrics.has(name))
        values.set(`${name}{${labels ? `${labels},` : ''}`, Number(value.replace('Inf', 'Infinity')))
    this.#scrapes.push({ atMs: performance.now(), values })
    return Array.from(text.matchAll(/^diseq_node_alarm\{alarm="(\w+)"\} 1$/gm), ([, name = '']) => name)
  }

  /** Keeps only the first and the latest scrape, so that a replay holds the latest state throughout. */
  dropMiddle(): void {
    this.#scrapes.splice(1, this.#scrapes.length - 2)
  }

  /** Input series for promtool. A repeated recording continues its counters; otherwise its last scrape is held. */
  series(isRepeated: boolean): { series: string; values: string }[] {
    const [first, ...later] = this.#scrapes
    const last = later.at(-1)
    assert(first !== undefined && last !== undefined, 'a recording needs two scrapes')
    const durationMs = last.atMs - first.atMs
    // The lag is not a state that lasts: it covers only the time since the previous scrape.
    const held = new Map([...last.values].filter(([name]) => !name.startsWith('nodejs_eventloop_lag')))
    const steps = Array.from({ length: (replayMinutes * 60_000) / intervalMs + 1 }, (_, step) => {
      const rounds = isRepeated ? Math.floor((step * intervalMs) / durationMs) : 0
      const atMs = first.atMs + step * intervalMs - rounds * durationMs
      return { rounds, values: later.find((scrape) => scrape.atMs >= atMs)?.values ?? held }
    })
    return [...new Set(later.flatMap(({ values }) => [...values.keys()]))].map((name) => {
      const isCumulative = /(_total|_bucket|_final_height)\{/.test(name)
      const gain = isCumulative
        ? Math.max(0, (last.values.get(name) ?? 0) - (first.values.get(name) ?? 0))
        : 0
      const samples = steps.map(({ rounds, values }) => (values.get(name) ?? Number.NaN) + rounds * gain)
      return {
        series: `${name}job="diseq",instance="${this.node.name}"}`,
        values: samples
          .map((value) => (Number.isNaN(value) ? '_' : `${value}`.replace('inity', '')))
          .join(' '),
      }
    })
  }
}

interface Expectation {
  /** Label matchers for the alerts in question; by default all. */
  readonly among?: string
  /** Exactly these of them fire at some time. */
  readonly firing: readonly string[]
  readonly isRepeated?: boolean
}

export async function assertAlerts(
  scope: TestScope,
  recordings: readonly Recording[],
  { among = '', firing, isRepeated = true }: Expectation,
): Promise<void> {
  const time = `${replayMinutes}m`
  const check = {
    expr: `group by (alertname) (max_over_time(ALERTS{alertstate="firing",${among}}[${time}]))`,
    eval_time: time,
    exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  }
  const input = recordings.flatMap((recording) => recording.series(isRepeated))
  const tests = [{ interval: `${intervalMs}ms`, input_series: input, promql_expr_test: [check] }]
  const file = join(tempDir(scope), 'tests.json')
  writeFileSync(file, JSON.stringify({ rule_files: [rulesFile], evaluation_interval: '15s', tests }))
  const { code, out, err } = await runProgram(scope, 'promtool', ['test', 'rules', file])
  assert.equal(code, 0, out + err)
}
