// `npm run simulate:delivery -- --seed 1 --count 100`, or `-- --seed 7 --trace`.
import { inspect } from 'node:util'
import { readArguments } from '../arguments.ts'
import { generateDelivery } from './generate.ts'
import { runDelivery } from './run.ts'

const { seeds, options } = readArguments()
const totals = new Map<string, number>()
// An interrupted search finishes its seed, and prints its totals.
let isInterrupted = false
process.once('SIGINT', () => {
  isInterrupted = true
})
for (const seed of seeds) {
  if (isInterrupted) break
  const scenario = generateDelivery(seed)
  options.onTrace?.(inspect(scenario, { depth: null, breakLength: 200, compact: 2 }))
  const { violation, counts } = await runDelivery(scenario, options)
  if (violation !== undefined) console.log(`seed ${seed}: ${violation.check}: ${violation.text}`)
  for (const [name, count] of Object.entries({ seeds: 1, ...counts, violations: violation ? 1 : 0 }))
    totals.set(name, (totals.get(name) ?? 0) + count)
}
console.log([...totals].map(([name, count]) => `${count} ${name}`).join(', '))
process.exitCode = totals.get('violations') === 0 ? 0 : 1
