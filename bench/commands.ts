// Times the commands and the blob API at two sizes, to show whether their time grows faster than their job.
// Run `node bench/commands.ts [MESSAGES]` after `npm run build`, with `python3` on the PATH. A sole validator gets that many
// messages of 200 bytes (default: 20,000), and another one ten times as many.
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { closeSync, mkdtempDisposableSync, openSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BenchNetwork, freePorts } from '../src/cli/commands/bench/bench-network.ts'
import { homePaths } from '../src/state/home/home-paths.ts'
import { builtMain } from './compare/diseq.ts'

const pythonVerifier = fileURLToPath(new URL('../python/diseq_verify.py', import.meta.url))
const messageBytes = 200
const blobsPerCall = 100
const blobNamespace = Buffer.concat([Buffer.alloc(19), Buffer.from('benchmarks')]).toString('base64')

/** Seconds at each size, by task. */
const times = new Map<string, number[]>()

async function time(task: string, work: () => unknown): Promise<void> {
  const startedMs = performance.now()
  await work()
  times.set(task, [...(times.get(task) ?? []), (performance.now() - startedMs) / 1_000])
}

async function timeCommands(network: BenchNetwork, count: number): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'diseq-bench-'))
  const [home = ''] = network.homes
  const env = { ...process.env, DISEQ_NODE: network.addresses[0] }
  const run = (task: string, program: string, args: readonly string[], output = 'output'): Promise<void> => {
    const file = openSync(join(folder.path, output), 'w')
    return time(task, () =>
      execFileSync(program, args, { cwd: folder.path, env, stdio: ['ignore', file, 'pipe'] }),
    ).finally(() => closeSync(file))
  }
  const diseq = (task: string, args: readonly string[], output?: string): Promise<void> =>
    run(task, process.execPath, [builtMain(), ...args], output)
  const lines = Array.from({ length: count }, () => `${randomBytes(messageBytes / 2).toString('hex')}\n`)
  writeFileSync(join(folder.path, 'rows.txt'), lines.join(''))
  const namespace = ['--namespace', 'rows']
  const trusted = [...namespace, '--genesis', homePaths(home).genesis]
  await diseq('`import`', ['import', 'rows.txt', ...trusted])
  await diseq('`follow`, unverified', ['follow', ...namespace, '--to', 'latest'])
  await diseq('`follow`', ['follow', ...trusted, '--to', 'latest'])
  await diseq('`follow --cursor`', ['follow', '--light', ...trusted, '--cursor', 'cursor', '--to', 'latest'])
  await diseq('`proof`, an export', ['proof', ...namespace, '--spans', '--to', 'latest'], 'export.jsonl')
  await run('`diseq-verify audit`', 'python3', [pythonVerifier, 'audit', ...trusted, 'export.jsonl'])
  network.kill(0)
  await diseq('`check`', ['check', '--home', home])
}

async function timeBlobs(port: number, count: number): Promise<void> {
  const call = async (method: string, ...params: unknown[]): Promise<unknown> => {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
    const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body })
    const { result, error } = (await response.json()) as { result?: unknown; error?: { message: string } }
    if (error !== undefined) throw new Error(error.message)
    return result
  }
  const blobOf = (): object => ({
    namespace: blobNamespace,
    data: randomBytes(messageBytes).toString('base64'),
  })
  const heights: unknown[] = []
  await time(`\`blob.Submit\`, ${blobsPerCall} blobs per call`, async () => {
    for (let sent = 0; sent < count; sent += blobsPerCall)
      heights.push(await call('blob.Submit', Array.from({ length: blobsPerCall }, blobOf), null))
  })
  await time('`blob.GetAll`', async () => {
    for (const height of heights) await call('blob.GetAll', height, [blobNamespace])
  })
}

async function withValidator(
  work: (network: BenchNetwork, blobPort: number) => Promise<void>,
): Promise<void> {
  const blobPort = await freePorts(1)
  const env = { ...process.env, DISEQ_BLOB_API: `127.0.0.1:${blobPort}` }
  const network = await BenchNetwork.start({
    validators: 1,
    profileTo: undefined,
    env,
    mainOf: () => builtMain(),
  })
  await work(network, blobPort).finally(() => network.stop())
}

const usualCount = Number(process.argv[2] ?? 20_000)
const counts = [usualCount, 10 * usualCount]
for (const count of counts) {
  await withValidator((network) => timeCommands(network, count))
  await withValidator((_, blobPort) => timeBlobs(blobPort, count))
}
console.log(
  `| task | ${counts.map((count) => `${count.toLocaleString('en')} messages, s`).join(' | ')} | µs per further message |`,
)
console.log('|---|---:|---:|---:|')
for (const [task, [small = 0, large = 0]] of times) {
  const marginalUs = (1e6 * (large - small)) / (9 * usualCount)
  console.log(`| ${task} | ${small.toFixed(1)} | ${large.toFixed(1)} | ${marginalUs.toFixed(0)} |`)
}
