// `npm run simulate:client -- --seed 1 --count 100`, or `-- --seed 7 --trace`.
import { inspect, parseArgs } from 'node:util'
import { generateScenario } from './generate.ts'
import { run } from './run.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '1' },
    skip: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
})
const [first, count] = [Number(values.seed), Number(values.count)]
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1) {
  console.error('--seed and --count: expected positive integers')
  process.exit(2)
}

const totals = { violations: 0, acknowledged: 0, requests: 0 }
const recoveriesMs: number[] = []
for (let seed = first; seed < first + count; seed++) {
  const scenario = generateScenario(seed)
  const { steps: _, ...writer } = scenario.writer
  if (values.trace)
    console.log(inspect({ ...scenario, writer }, { depth: null, breakLength: 200, compact: 2 }))
  const report = await run(scenario, {
    onTrace: values.trace ? console.log : undefined,
    skipped: values.skip?.split(','),
  })
  totals.acknowledged += report.acknowledged
  totals.requests += report.requests
  if (report.violation === undefined) recoveriesMs.push(report.recoveryMs)
  else {
    totals.violations += 1
    console.log(`seed ${seed}: ${report.violation.check}: ${report.violation.text}`)
  }
}
recoveriesMs.sort((a, b) => a - b)
const recovery = (share: number) =>
  ((recoveriesMs[Math.ceil(share * recoveriesMs.length) - 1] ?? 0) / 1000).toFixed(1)
console.log(
  `${count} seeds, ${totals.acknowledged} acknowledged calls, ${totals.requests} requests, ` +
    `recovery p50 ${recovery(0.5)} s, p99 ${recovery(0.99)} s, violations ${totals.violations}`,
)
process.exitCode = totals.violations === 0 ? 0 : 1
