// Runs one network with the launch page's settings, with pruning and backups, and prints its live heap over time:
// `node bench/long-run.ts [--minutes 60] [--samples 12] [--rate 20] [--era-blocks 2000]`. An application writes to each
// node, one reads the stream, and metrics are scraped. Each node is backed up under load once per sample.
// Exit code 0: every check passed; 1: one failed; 2: wrong usage; 4: none failed, but the run was too short for some.
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import {
  DiseqTarget,
  randomWorkload,
  runStage,
  type StageFigures,
  type Target,
} from '../src/cli/load/index.ts'
import { type HeapSample, judgeHeap, sampleHeap, warmUpBlocks } from '../test/hostile/live-heap.ts'
import { describeVerdict, exitCodeOf, type Verdict } from '../test/hostile/verdict.ts'
import { Watch } from '../test/hostile/watch.ts'
import { isSettled } from '../test/support/chains.ts'
import { defer, type TestScope } from '../test/support/scope.ts'
import { waitFor } from '../test/support/wait.ts'
import { type LaunchedNode, launch } from './long-run/network.ts'
import { judgeMessages } from './verdicts.ts'

const text = (value: string) => ({ type: 'string', default: value }) as const
const { values } = parseArgs({
  options: { minutes: text('60'), samples: text('12'), rate: text('20'), 'era-blocks': text('2000') },
})
for (const [name, value] of Object.entries(values))
  if (!/^[1-9]\d*$/.test(value)) {
    console.error(`--${name}: expected a positive integer, got ${value}`)
    process.exit(2)
  }
const stageMs = (60_000 * Number(values.minutes)) / Number(values.samples)
/** As in config/prometheus. */
const scrapeMs = 5_000
const workload = randomWorkload(200)

/** Writes to each company's namespace at its own node, and reads at the first node. */
function targetOf(nodes: readonly LaunchedNode[], reader: LaunchedNode): Target {
  const authorizationOf = () => `Bearer ${reader.tokens.app}`
  const stream = new DiseqTarget({ nodes: [], reader: reader.url, form: 'array', authorizationOf })
  return {
    name: 'diseq',
    endpointCount: nodes.length,
    processes: nodes.map(({ name, pid = 0 }) => ({ name, pid })),
    follow: (onFinal, onLost) => stream.follow(onFinal, onLost),
    submit: async (endpoint, messages) => {
      const node = nodes[endpoint] ?? reader
      const namespace = `${node.name}/orders`
      const body = messages.map((data) => ({ namespace, data: Buffer.from(data).toString('base64') }))
      const { status, text } = await node.post('/v1/messages', body)
      if (status !== 202) throw new Error(`${node.name} responded with ${status}: ${text}`)
      return { kind: 'accepted' }
    },
  }
}

async function firstHeightOf(node: LaunchedNode): Promise<number> {
  return (await node.json<{ firstHeight: number }>('/v1/status')).firstHeight
}

async function run(scope: TestScope): Promise<Verdict[]> {
  const { nodes, diseq, settings } = await launch(scope, Number(values['era-blocks']))
  // A snapshot takes memory itself, so the resident memory is another node's.
  const [sampled, undisturbed] = nodes as [LaunchedNode, LaunchedNode]
  const watch = new Watch(nodes)
  defer(scope, () => watch.stop())
  const problems: string[] = []
  const scrape = async (node: LaunchedNode) => {
    const { status } = await node.get('/metrics').catch((error) => ({ status: String(error) }))
    if (status !== 200) problems.push(`a scrape of ${node.name} failed: ${status}`)
  }
  let scraping: NodeJS.Timeout | undefined
  defer(scope, () => clearInterval(scraping))
  const backUp = async () => {
    await pause(stageMs / 4)
    for (const { home } of nodes) await diseq('backup', `${home}.backup`, '--database', '--home', home)
  }

  console.log(`${values.rate} messages/s; ${settings}\n`)
  console.log(
    '| minute | height | oldest block | live heap, MiB | outside bounded caches | resident, MiB | p50, ms |',
  )
  console.log('| ---: | ---: | ---: | ---: | ---: | ---: | ---: |')
  const stages: StageFigures[] = []
  const samples: HeapSample[] = []
  while (stages.length < Number(values.samples)) {
    scraping = setInterval(() => nodes.forEach(scrape), scrapeMs)
    const load = {
      rate: Number(values.rate),
      groupSize: 1,
      inFlight: 256,
      pendingMax: Number.POSITIVE_INFINITY,
    }
    const times = { warmUpMs: 0, durationMs: stageMs, drainMs: 60_000 }
    const [stage] = await Promise.all([
      runStage(targetOf(nodes, sampled), workload, { ...load, ...times, onProgress: console.error }),
      backUp(),
    ])
    clearInterval(scraping)
    await waitFor('nothing is pending', () => isSettled(nodes))
    const sample = await sampleHeap(sampled)
    stages.push(stage)
    samples.push(sample)
    const residentBytes = stage.processes[nodes.indexOf(undisturbed)]?.residentMaxBytes ?? Number.NaN
    const sizes = [sample.liveBytes, sample.unboundedBytes, residentBytes].map((bytes) =>
      (bytes / 2 ** 20).toFixed(1),
    )
    const minute = Number(((stages.length * stageMs) / 60_000).toFixed(1))
    const cells = [
      minute,
      sample.height,
      await firstHeightOf(sampled),
      ...sizes,
      stage.latency.p50.toFixed(0),
    ]
    console.log(`| ${cells.join(' | ')} |`)
  }

  problems.push(...watch.problems)
  const oldest = Math.min(...(await Promise.all(nodes.map(firstHeightOf))))
  return [
    judgeHeap(samples.filter(({ height }) => height >= warmUpBlocks)),
    ...watch.verdicts(nodes.indexOf(undisturbed)),
    judgeMessages(stages),
    { result: oldest > 1 ? 'pass' : 'none', text: `every node has pruned at least ${oldest - 1} blocks` },
    ...problems.map((text): Verdict => ({ result: 'fail', text })),
  ]
}

const cleanups: (() => Promise<void>)[] = []
try {
  const verdicts = await run({ after: (cleanup) => void cleanups.push(cleanup) })
  console.log(`\n${verdicts.map(describeVerdict).join('\n')}`)
  process.exitCode = exitCodeOf(verdicts)
} finally {
  for (const cleanup of cleanups) await cleanup()
}
