// Measures a long chain: its size on disk, the time in which a node starts on it (after a stop and after a kill), and
// the speed at which a new node fetches it. The node's own code makes the chain with the keys of all four validators,
// so every signature, VRF proof and root is genuine. Run, after `npm run build`:
// node bench/chain.ts --messages 10000000 [--block 9000] [--home FOLDER] [--sync-seconds 60] [--baseline CHECKOUT]
// With --baseline, a node of that built checkout syncs at the same time, and the CPU times per block are compared.
// A home that already has that chain is reused. Without --home everything is in a temporary folder, which is deleted.
import { type ChildProcess, spawn } from 'node:child_process'
import { randomFillSync } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { usageOf } from '../src/cli/load/processes.ts'
import { freePorts } from '../src/cli/commands/bench/bench-network.ts'
import { stopProcess } from '../src/cli/node-process.ts'
import { readGenesisFile } from '../src/state/home/genesis.ts'
import { homePaths, makeHome } from '../src/state/home/home.ts'
import { LevelStore } from '../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../src/core/trie/index.ts'
import { builderTimeMs, ChainBuilder } from '../test/support/chain-builder.ts'
import './steal-time.ts'

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '100000' },
    block: { type: 'string', default: '9000' },
    size: { type: 'string', default: '200' },
    home: { type: 'string' },
    baseline: { type: 'string' },
    'sync-seconds': { type: 'string', default: '60' },
  },
})
const [messages, blockMessages] = [Number(values.messages), Number(values.block)]
/** Messages of one batch. A block with more messages has several batches. */
const batchMessages = 2_000
const pollMs = 5
/** A status costs about as much CPU time as a small block. */
const syncPollMs = 100
const readyTimeoutMs = 600_000
const main = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url))

interface RunningNode {
  readonly child: ChildProcess
  readonly startedMs: number
  readonly url: string
}

const folder = mkdtempSync(join(tmpdir(), 'diseq-chain-'))
const running = new Set<ChildProcess>()
try {
  await measure(values.home ?? join(folder, 'full'))
} finally {
  for (const child of running) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
}

async function measure(home: string): Promise<void> {
  if (!existsSync(homePaths(home).genesis)) await makeChain(home)
  const port = await freePorts(6)
  let full = start(home, { http: port, p2p: port + 1 })
  const { finalHeight } = await answered(full)
  if (finalHeight !== Math.ceil(messages / blockMessages)) throw new Error(`${home} has another chain`)
  print('first start', full)
  await stopProcess(full.child)
  full = start(home, { http: port, p2p: port + 1 })
  await answered(full)
  print('start after a stop', full)
  full.child.kill('SIGKILL')
  await new Promise((resolve) => full.child.once('exit', resolve))
  full = start(home, { http: port, p2p: port + 1 })
  const { peerId } = await answered(full)
  print('start after a kill', full)
  const bytes = sizeOf(homePaths(home).database)
  console.log(
    `${messages} messages in ${finalHeight} blocks: ${(bytes / 1e9).toFixed(2)} GB on disk, ${Math.round(bytes / messages)} bytes a message`,
  )
  const sync = (name: string, http: number, program: string): Promise<number> => {
    const fresh = join(folder, name)
    makeHome({ home: fresh, genesis: readGenesisFile(homePaths(home).genesis), config: { pex: 'off' } })
    const bootstrap = `/ip4/127.0.0.1/tcp/${port + 1}/p2p/${peerId}`
    return measureSync(name, start(fresh, { http, p2p: http + 1, bootstrap }, program), finalHeight)
  }
  const [ownMs, baselineMs] = await Promise.all([
    sync('block sync', port + 2, main),
    values.baseline && sync('baseline', port + 4, resolve(values.baseline, 'dist/cli/main.js')),
  ])
  if (baselineMs) console.log(`CPU time per synced block ÷ baseline = ${(ownMs / baselineMs).toFixed(2)}`)
}

async function makeChain(home: string): Promise<void> {
  const store = await LevelStore.open(homePaths(home).database)
  const builder = await ChainBuilder.create({
    store,
    checkpointRule: defaultCheckpointRule,
    chainId: 'bench',
  })
  const startedMs = performance.now()
  for (let made = 0; made < messages;) {
    const inBlock = Math.min(blockMessages, messages - made)
    const batches = Array.from({ length: Math.ceil(inBlock / batchMessages) }, (_, at) =>
      builder.batch(
        Array.from({ length: Math.min(batchMessages, inBlock - at * batchMessages) }, () => ({
          data: randomFillSync(new Uint8Array(Number(values.size))),
          timestamp: 0,
        })),
      ),
    )
    // A real finalization has only a quorum's votes.
    await builder.addBlock({
      batches,
      signers: [0, 1, 2],
      timeMs: builderTimeMs + 1_000 * (builder.state.height + 1),
    })
    made += inBlock
    if (builder.state.height % Math.max(50, Math.ceil(5_000 / blockMessages)) === 0) {
      const seconds = (performance.now() - startedMs) / 1000
      console.error(`${made} messages made in ${seconds.toFixed(0)} s`)
    }
  }
  await store.close()
  makeHome({ home, genesis: builder.genesis, config: {} })
}

function start(
  home: string,
  { http, p2p, bootstrap }: { http: number; p2p: number; bootstrap?: string },
  program = main,
): RunningNode {
  const flags = ['--http', `127.0.0.1:${http}`, '--p2p', `/ip4/127.0.0.1/tcp/${p2p}`, '--log-format', 'json']
  if (bootstrap !== undefined) flags.push('--bootstrap', bootstrap)
  const startedMs = performance.now()
  const child = spawn(process.execPath, [program, 'start', '--home', home, ...flags], { stdio: 'ignore' })
  running.add(child)
  child.once('exit', () => running.delete(child))
  return { child, startedMs, url: `http://127.0.0.1:${http}` }
}

interface Status {
  readonly finalHeight: number
  readonly peerId: string
}

/** Waits for the node's first status. */
async function answered({ child, url, startedMs }: RunningNode): Promise<Status> {
  while (performance.now() - startedMs < readyTimeoutMs) {
    if (child.exitCode !== null) throw new Error(`the node ended with exit code ${child.exitCode}`)
    const status = await statusOf(url)
    if (status !== undefined) return status
    await pause(pollMs)
  }
  throw new Error('the node is not responding')
}

async function statusOf(url: string): Promise<Status | undefined> {
  try {
    const reply = await fetch(`${url}/v1/status`)
    const status = (await reply.json()) as Status
    // A node answers with an error during a slow start.
    return reply.ok ? status : undefined
  } catch {
    // The node does not listen yet.
    return undefined
  }
}

function print(what: string, { child, startedMs }: RunningNode): void {
  const seconds = (performance.now() - startedMs) / 1000
  const residentBytes = usageOf(child.pid ?? 0)?.residentBytes ?? Number.NaN
  console.log(`${what}: responds after ${seconds.toFixed(2)} s, ${Math.round(residentBytes / 2 ** 20)} MiB`)
}

/** Times count from the start of the process. Returns the CPU time per block after the first third, in milliseconds. */
async function measureSync(name: string, node: RunningNode, height: number): Promise<number> {
  const seconds = () => (performance.now() - node.startedMs) / 1000
  await answered(node)
  let first: number | undefined
  let now = 0
  let warm: { height: number; cpuMs: number } | undefined
  const cpuMs = () => 1_000 * (usageOf(node.child.pid ?? 0)?.cpuSeconds ?? Number.NaN)
  while (now < height && seconds() < Number(values['sync-seconds'])) {
    now = (await statusOf(node.url))?.finalHeight ?? now
    if (now > 0) first ??= seconds()
    if (now >= height / 3) warm ??= { height: now, cpuMs: cpuMs() }
    if (now < height) await pause(now > 0 ? syncPollMs : pollMs)
  }
  const perBlockMs = warm === undefined ? Number.NaN : (cpuMs() - warm.cpuMs) / (now - warm.height)
  const tookSeconds = seconds()
  const fetched = Math.min(messages, now * blockMessages)
  console.log(
    `${name}, from process start: first block after ${first?.toFixed(2)} s; ${now} of ${height} blocks in ${tookSeconds.toFixed(1)} s, ${Math.round(fetched / tookSeconds)} messages/s, ${perBlockMs.toFixed(2)} ms of CPU time per block`,
  )
  return perBlockMs
}

function sizeOf(directory: string): number {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0)
}
