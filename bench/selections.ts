// Compares a consumer of a pattern with one of a single namespace, at a real node. Linux only. Run after a build:
//   node bench/selections.ts catch-up         1,000 namespaces under one prefix, at 1, 10 and 1,000 messages per block
//   node bench/selections.ts quiet [BLOCKS]   100 messages under a prefix, among busy blocks
//   node bench/selections.ts latency          from send to delivery, with and without quiet namespaces in the selection
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../src/client/index.ts'
import { homePaths } from '../src/state/home/home.ts'
import { consume, type Item, trustGenesis } from '../src/client/consumer/index.ts'
import type { Trust } from '../src/proofs/index.ts'
import { writeChain } from '../test/support/chains/shared-chain-home.ts'
import { commandFile } from '../test/support/command.ts'
import './steal-time.ts'

interface Served {
  readonly nodes: string[]
  readonly trust: Trust
  readonly cpuMs: () => number
}

type Subject = { readonly namespace: string } | { readonly namespaces: readonly string[] }

async function withNode(
  blocks: readonly (readonly string[])[],
  measure: (node: Served) => Promise<void>,
): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'diseq-selections-'))
  try {
    const port = await writeChain(home, blocks.length + 1, (height) => blocks[height - 1] ?? ['last'])
    const trust = trustGenesis(readFileSync(homePaths(home).genesis, 'utf8'))
    if (!trust.ok) throw new Error(trust.reason)
    const node = spawn(process.execPath, [commandFile, 'start', '--home', home], { stdio: 'ignore' })
    const ended = once(node, 'exit')
    const cpuMs = () => {
      const [user, system] =
        readFileSync(`/proc/${node.pid}/stat`, 'utf8').split(') ')[1]?.split(' ').slice(11) ?? []
      return 10 * (Number(user) + Number(system))
    }
    try {
      const nodes = [`http://127.0.0.1:${port}`]
      const isIndexed = async () =>
        (await new Client({ nodes }).namespaces({ prefix: 'last' })).namespaces.length > 0
      while (!(await isIndexed().catch(() => false))) await sleep(500)
      await measure({ nodes, trust: trust.value, cpuMs })
    } finally {
      node.kill()
      await ended
    }
  } finally {
    rmSync(home, { recursive: true, force: true })
  }
}

async function read({ cpuMs, ...node }: Served, subject: Subject, from: number, to: number) {
  const counts = { messages: 0, requests: 0, KB: 0 }
  const fetch: typeof globalThis.fetch = async (...request) => {
    const response = await globalThis.fetch(...request)
    const body = await response.arrayBuffer()
    counts.requests += 1
    counts.KB += Math.round(body.byteLength / 1_000)
    return new Response(body, response)
  }
  const [startMs, nodeMs, usage] = [performance.now(), cpuMs(), process.cpuUsage()]
  for await (const item of consume({ ...node, ...subject, from, to, fetch }))
    if (item.kind === 'message') counts.messages += 1
  const { user, system } = process.cpuUsage(usage)
  const times = { nodeCpuMs: cpuMs() - nodeMs, clientCpuMs: Math.round((user + system) / 1_000) }
  return { ...subject, ...counts, ...times, wallMs: Math.round(performance.now() - startMs) }
}

async function catchUp(): Promise<void> {
  const blocks: string[][] = []
  const shapes = [
    { perBlock: 10, blockCount: 256, isWarmUp: true },
    { perBlock: 1, blockCount: 4_096 },
    { perBlock: 10, blockCount: 1_024 },
    { perBlock: 1_000, blockCount: 48 },
  ]
  const runs = shapes.flatMap((shape) =>
    [{ namespace: 'many/000' }, { namespaces: ['many/*'] }].map((subject) => {
      const from = blocks.length + 1
      const nameCount = 'namespace' in subject ? 1 : 1_000
      const nameOf = (number: number) => `many/${String(number % nameCount).padStart(3, '0')}`
      for (let block = 0; block < shape.blockCount; block++)
        blocks.push(Array.from({ length: shape.perBlock }, (_, at) => nameOf(block * shape.perBlock + at)))
      return { ...shape, subject, from, to: blocks.length }
    }),
  )
  await withNode(blocks, async (node) => {
    for (const { perBlock, isWarmUp, subject, from, to } of runs) {
      const result = await read(node, subject, from, to)
      if (!isWarmUp) console.log(JSON.stringify({ perBlock, ...result }))
    }
  })
}

async function quiet(blockCount: number): Promise<void> {
  const every = Math.floor(blockCount / 100)
  const blocks = Array.from({ length: blockCount }, (_, at) =>
    at % every === every >> 1 ? ['quiet', `rare/${at}`] : [`tenant-${at % 20}`],
  )
  await withNode(blocks, async (node) => {
    // The first round warms up.
    for (const isShown of [false, true])
      for (const subject of [{ namespace: 'quiet' }, { namespaces: ['rare/*'] }]) {
        const result = await read(node, subject, 1, blockCount)
        if (isShown) console.log(JSON.stringify(result))
      }
  })
}

async function latency({ nodes, trust }: Served): Promise<void> {
  const client = new Client({ nodes })
  const stop = new AbortController()
  const readers = [{ namespace: 'busy' }, { namespaces: ['busy', 'quiet', 'rare/*'] }].map((subject) => {
    const counts = { requests: 0 }
    const fetch: typeof globalThis.fetch = (...request) => {
      counts.requests += 1
      return globalThis.fetch(...request)
    }
    const items = consume({ nodes, trust, ...subject, fetch, signal: stop.signal })
    return { subject, counts, items, timesMs: [] as number[] }
  })
  const nextMessage = async (items: AsyncGenerator<Item, void>) => {
    while ((await items.next()).value?.kind !== 'message');
    return performance.now()
  }
  for (let turn = 0; turn < 100; turn++) {
    const arrivals = Promise.all(readers.map(({ items }) => nextMessage(items)))
    await sleep(50)
    const sentAtMs = performance.now()
    await client.send({ namespace: 'busy', data: Buffer.from(String(turn)) })
    for (const [at, atMs] of (await arrivals).entries())
      readers[at]?.timesMs.push(Math.round(atMs - sentAtMs))
  }
  stop.abort()
  for (const { subject, counts, timesMs } of readers) {
    timesMs.sort((a, b) => a - b)
    console.log(
      JSON.stringify({ ...subject, messages: 100, ...counts, p50Ms: timesMs[49], p99Ms: timesMs[98] }),
    )
  }
}

const [mode, count = 100_000] = process.argv.slice(2)
if (mode === 'catch-up') await catchUp()
else if (mode === 'quiet') await quiet(Number(count))
else if (mode === 'latency') await withNode([], latency)
else throw new Error('expected catch-up, quiet or latency')
