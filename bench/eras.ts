// Measures what eras save: the same messages in a chain without eras and in one with them. For each a new node joins
// from one that has the chain, over loopback: seconds, bytes received and disk. Then the disk of a node with
// `history: eras`, at the end of each era. The node's own code makes the chains. Run, after `npm run build`:
// node bench/eras.ts [--blocks 33000] [--messages 10] [--size 200] [--era 8192]
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { randomFillSync } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { freePorts } from '../src/cli/commands/bench/bench-network.ts'
import { stopProcess } from '../src/cli/node-process.ts'
import { readGenesisFile } from '../src/state/home/genesis.ts'
import { homePaths, makeHome } from '../src/state/home/home.ts'
import { keptAt } from '../src/core/sequencing/index.ts'
import type { Message } from '../src/core/types/index.ts'
import type { ChainBuilder } from '../test/support/chain-builder.ts'
import { makeEraHome } from '../test/support/era-home.ts'
import './steal-time.ts'

const { values } = parseArgs({
  options: {
    blocks: { type: 'string', default: '33000' },
    messages: { type: 'string', default: '10' },
    size: { type: 'string', default: '200' },
    era: { type: 'string', default: '8192' },
  },
})
const [blocks, messages, size, era] = [values.blocks, values.messages, values.size, values.era].map(
  Number,
) as [number, number, number, number]
const pollMs = 20
const timeoutMs = 1_800_000
const main = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url))
const running = new Set<ChildProcess>()
const folder = mkdtempSync(join(tmpdir(), 'diseq-eras-'))
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
})

console.log(`${blocks} blocks of ${messages} messages of ${size} bytes; eras of ${era} blocks`)
for (const eraBlocks of [0, era]) {
  const home = join(folder, `source-${eraBlocks}`)
  const { chain } = await makeEraHome(home, { eraBlocks, height: blocks, messagesOf: messagesIn(eraBlocks) })
  makeHome({ home, genesis: chain.genesis, config: {} })
  console.log(`${eraBlocks === 0 ? 'without eras' : 'with eras'}: the chain takes ${megabytes(sizeOf(home))}`)
  await measureJoining(home, eraBlocks === 0 ? 'all' : 'eras')
  rmSync(home, { recursive: true })
}
const pruned = join(folder, 'pruned')
await makeEraHome(pruned, {
  eraBlocks: era,
  height: blocks,
  messagesOf: messagesIn(era),
  onBlock: async (chain) => {
    const { height, set } = chain.state
    if ((height + 1 - set.firstEra) % era !== 0 || height < set.firstEra) return
    await letGo(chain)
    console.log(`history: eras, at the end of an era, block ${height}: ${megabytes(sizeOf(pruned))}`)
  },
})
process.exit(0)

function messagesIn(eraBlocks: number): (height: number) => Message[] {
  return (height) =>
    Array.from({ length: height > 4 ? messages : 0 }, () => ({
      data: randomFillSync(new Uint8Array(size)),
      timestamp: 0,
      ...(eraBlocks === 0 ? {} : { lastHeight: height + 10 }),
    }))
}

async function letGo({ state, store }: ChainBuilder): Promise<void> {
  const kept = keptAt(state.set, state.height)
  if (kept !== undefined) for await (const _ of store.prune(kept));
}

async function measureJoining(source: string, history: 'all' | 'eras'): Promise<void> {
  const port = await freePorts(4)
  const first = start(source, ['--http', `127.0.0.1:${port}`, '--p2p', tcp(port + 1)])
  const { peerId } = await until(port, () => true)
  const wire = await countingWire(port + 3, port + 1)
  const home = join(folder, 'joiner')
  makeHome({ home, genesis: readGenesisFile(homePaths(source).genesis), config: {} })
  const startedMs = performance.now()
  const bootstrap = `${tcp(port + 3)}/p2p/${peerId}`
  const addresses = ['--http', `127.0.0.1:${port + 2}`, '--p2p', tcp(0), '--bootstrap', bootstrap]
  const joiner = start(home, [...addresses, '--history', history])
  await until(port + 2, ({ finalHeight }) => finalHeight >= blocks)
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1)
  await stopProcess(joiner)
  const disk = megabytes(sizeOf(homePaths(home).database))
  console.log(`  a new node joins in ${seconds} s, receives ${megabytes(wire.received())}, and takes ${disk}`)
  wire.server.close()
  await stopProcess(first)
  rmSync(home, { recursive: true })
}

/** Passes connections on to another port of this machine, and counts the bytes that come back. */
async function countingWire(
  port: number,
  to: number,
): Promise<{ readonly server: Server; readonly received: () => number }> {
  let received = 0
  const server = createServer((incoming) => {
    const outgoing = connect(to, '127.0.0.1')
    outgoing.on('data', (bytes) => {
      received += bytes.length
    })
    for (const [from, into] of [
      [incoming, outgoing],
      [outgoing, incoming],
    ] as const) {
      from.pipe(into)
      from.on('error', () => into.destroy())
    }
  })
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  return { server, received: () => received }
}

function start(home: string, flags: readonly string[]): ChildProcess {
  // A node stops when this channel closes, however this process ends.
  const stdio: StdioOptions = ['ignore', 'ignore', 'ignore', 'ipc']
  const child = spawn(process.execPath, [main, 'start', '--home', home, ...flags], { stdio })
  running.add(child)
  child.once('exit', () => running.delete(child))
  return child
}

interface Status {
  readonly finalHeight: number
  readonly peerId: string
}

/** Waits for a status with which `holds` is true. The node may not listen yet, or start again. */
async function until(port: number, holds: (status: Status) => boolean): Promise<Status> {
  for (const startedMs = performance.now(); performance.now() - startedMs < timeoutMs; await pause(pollMs)) {
    const status = await fetch(`http://127.0.0.1:${port}/v1/status`).then(
      async (reply) => (await reply.json()) as Status,
      () => undefined,
    )
    if (status !== undefined && holds(status)) return status
  }
  throw new Error(`a node did not get there in ${timeoutMs / 1_000} s`)
}

function tcp(port: number): string {
  return `/ip4/127.0.0.1/tcp/${port}`
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`
}

function sizeOf(directory: string): number {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0)
}
