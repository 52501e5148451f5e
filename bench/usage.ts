// Measures `/v1/usage` over HTTP on a namespace index in LevelDB, with one message per block. The blocks themselves are
// generated on demand, because a query reads only the few headers that find its period.
// Run: `node bench/usage.ts [BLOCKS]`.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../src/node/api/index.ts'
import type { Usage } from '../src/client/index.ts'
import { type Sources, usagePorts } from '../src/node/process/api/namespace-view.ts'
import { type ChainStore, LevelStore, NamespaceIndex } from '../src/state/storage/index.ts'
import { FakeNode } from '../test/support/api-node.ts'
import './steal-time.ts'

const blockCount = Number(process.argv[2] ?? 3_000_000)
/** Customers write in turn. Each has this many namespaces, which also take turns. */
const customers = [1, 100, 1_000, 10_000]
const data = new Uint8Array(200)
const repeats = 5
const startMs = Date.UTC(2026, 0)
/** Larger flushes than a node's only make the build faster. */
const flushAt = { runs: 200_000, blocks: 200_000, messages: 200_000 }

const chain = {
  firstHeight: 1,
  tip: { height: blockCount },
  readHeader: async (height: number) => ({ header: { time: startMs + height } }),
  readHeaders: async () => [],
  readMessages: async (height: number) => {
    const size = customers[height % customers.length] ?? 1
    return [{ message: { namespace: `${size}/${Math.floor(height / customers.length) % size}`, data } }]
  },
} as unknown as ChainStore

async function build(level: LevelStore): Promise<void> {
  const index = new NamespaceIndex(level, chain, flushAt)
  while (await index.step());
  await index.flush()
}

async function read(level: LevelStore): Promise<void> {
  const sources: Sources = {
    store: chain,
    index: new NamespaceIndex(level, chain),
    tipHeight: () => blockCount,
  }
  const server = createServer(Object.assign(new FakeNode(), usagePorts(sources)))
  const address = await server.app.listen({ host: '127.0.0.1', port: 0 })
  await fetch(`${address}/health/live`)
  // Both ends lie within every namespace's history, which is the expensive case.
  const [since, until] = [startMs + 0.1 * blockCount, startMs + 0.9 * blockCount]
  console.log('| namespaces | first | median |\n| --- | --- | --- |')
  for (const size of customers) {
    const times: number[] = []
    while (times.length < repeats) {
      const startedAt = performance.now()
      const reply = await fetch(`${address}/v1/usage?prefix=${size}/&since=${since}&until=${until}`)
      const { total } = (await reply.json()) as Usage
      times.push(performance.now() - startedAt)
      const messages = (until - since) / customers.length
      assert.deepEqual(total, { messages, bytes: messages * data.length })
    }
    const medianMs = times.toSorted((a, b) => a - b)[repeats >> 1]
    console.log(
      `| ${size.toLocaleString('en-US')} | ${times[0]?.toFixed(0)} ms | ${medianMs?.toFixed(0)} ms |`,
    )
  }
  await server.close()
}

const folder = mkdtempSync(join(tmpdir(), 'diseq-usage-'))
try {
  for (const phase of [build, read]) {
    const level = await LevelStore.open(join(folder, 'database'))
    await phase(level).finally(() => level.close())
  }
} finally {
  rmSync(folder, { recursive: true })
}
