// `npm run simulate:client -- --seed 1 --count 100`, or `-- --seed 7 --trace`.
import { inspect } from 'node:util'
import { readArguments } from './arguments.ts'
import { runWithFurtherNode } from './further-node.ts'
import { generateScenario } from './generate.ts'
import { run } from './run.ts'

const { seeds, options } = readArguments()
const totals = { violations: 0, acknowledged: 0, requests: 0 }
const recoveriesMs: number[] = []
for (const seed of seeds) {
  const scenario = generateScenario(seed)
  const { steps: _, ...writer } = scenario.writer
  options.onTrace?.(inspect({ ...scenario, writer }, { depth: null, breakLength: 200, compact: 2 }))
  const report = await run(scenario, options)
  totals.acknowledged += report.acknowledged
  totals.requests += report.requests
  const violation = report.violation ?? (await runWithFurtherNode(seed, options)).violation
  if (violation === undefined) recoveriesMs.push(report.recoveryMs)
  else {
    totals.violations += 1
    console.log(`seed ${seed}: ${violation.check}: ${violation.text}`)
  }
}
recoveriesMs.sort((a, b) => a - b)
const recovery = (share: number) =>
  ((recoveriesMs[Math.ceil(share * recoveriesMs.length) - 1] ?? 0) / 1000).toFixed(1)
console.log(
  `${seeds.length} seeds, ${totals.acknowledged} acknowledged calls, ${totals.requests} requests, ` +
    `recovery p50 ${recovery(0.5)} s, p99 ${recovery(0.99)} s, violations ${totals.violations}`,
)
process.exitCode = totals.violations === 0 ? 0 : 1
