// Overloads a validator in a container's memory with valid requests, and exits with 1 if it misses a goal of
// verdicts.ts. Run after `npm run build`, as root on Linux with cgroup v1; elsewhere only the heap is limited:
// `node bench/overload.ts [--limit MIB] [--duration SECONDS] [--only healthy|halted] [--profile DIR] [LOAD+LOAD…]…`.
// The loads are `tiny`, `large` and `readers` (overload/clients.ts). Exits with 4 if a goal has no verdict.
import { parseArgs } from 'node:util'
import type { Verdict } from '../test/hostile/verdict.ts'
import type { Load } from './overload/clients.ts'
import { overload } from './overload/run.ts'
import './steal-time.ts'
import { conclude, judgeOverload } from './verdicts.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    limit: { type: 'string', default: '1024' },
    duration: { type: 'string', default: '25' },
    only: { type: 'string' },
    profile: { type: 'string' },
  },
})
const mixes = positionals.length > 0 ? positionals : ['tiny', 'large', 'tiny+large+readers']
const chains = ['healthy', 'halted'].filter((chain) => chain === (values.only ?? chain))
if (chains.length === 0) {
  console.error(`--only takes healthy or halted, not ${values.only}`)
  process.exit(2)
}

console.log(
  '| load | chain | peak MiB | slowest probe, ms | probes over 1 s | longest gap, ms | slowest small write, ms | responses |',
)
console.log('|---|---|---:|---:|---:|---:|---:|---|')
const verdicts: Verdict[] = []
for (const mix of mixes) {
  for (const chain of chains) {
    const plan = {
      loads: mix.split('+') as Load[],
      isHalted: chain === 'halted',
      limitMiB: Number(values.limit),
      durationMs: 1_000 * Number(values.duration),
      profileTo: values.profile,
    }
    const figures = await overload(plan)
    const cells = [
      mix,
      chain,
      `${figures.isAlive ? figures.peakMiB : 'died'}${figures.hasCgroup ? '' : ' (no cgroup)'}`,
      figures.slowestProbeMs,
      `${figures.lateProbeCount} of ${figures.probeCount}`,
      figures.chain?.longestGapMs ?? '',
      figures.chain?.slowestWriteMs ?? '',
      JSON.stringify(figures.responses),
    ]
    console.log(`| ${cells.join(' | ')} |`)
    for (const { result, text } of judgeOverload(plan, figures))
      verdicts.push({ result, text: `${mix}, ${chain}: ${text}` })
  }
}
conclude(verdicts)
