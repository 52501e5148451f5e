// Measures what readers cost a validator with a heap of 256 MB: its CPU time per message for a lone consumer, and the
// latency of its other clients while many consumers catch up. The consumers download their pages and verify nothing, so
// they ask as fast as possible. Run after `npm run build`: `node bench/readers.ts [CONSUMERS] [MESSAGES] [BYTES]`.
import { execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isMainThread, Worker, workerData } from 'node:worker_threads'
import { Client } from '../src/client/index.ts'
import './steal-time.ts'
import { newestHeaderOf } from '../src/proofs/attach-sets.ts'

const [consumerCount = 200, messageCount = 20_000, messageBytes = 200] = process.argv.slice(2).map(Number)
const port = Number(process.env.BASE_PORT ?? 27_300)
const url = `http://127.0.0.1:${port}`

/** Reads the namespace from block `from` to `to`. */
async function catchUp(to: number, encoding = 'gzip'): Promise<void> {
  for (let from = 1; from <= to;) {
    const path = `/v1/span-proofs?namespace=log&from=${from}&to=${to}`
    const reply = await fetch(url + path, { headers: { 'accept-encoding': encoding } })
    // The headers come first, and parsing the rest would only measure this script.
    const text = Buffer.from(await reply.arrayBuffer()).toString('latin1', 0, 700_000)
    if (reply.status === 503) await sleep(1_000)
    else {
      const header = reply.ok && newestHeaderOf(JSON.parse(`${text.split(',"finalization"')[0]}}`))
      if (!header) throw new Error(`${path}: ${reply.status} ${text.slice(0, 300)}`)
      from = header.height + 1
    }
  }
}

async function metric(name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text()
  return Number(new RegExp(`^\\w*${name}\\S* (\\S+)$`, 'm').exec(text)?.[1])
}

/** Repeats each kind of request until `until` resolves, and prints their latencies. */
async function probe(title: string, client: Client, until: Promise<unknown>): Promise<void> {
  let errorCount = 0
  const get = async (path: string) => {
    const reply = await fetch(url + path)
    if (!reply.ok) errorCount += 1
    await reply.arrayBuffer()
  }
  const write = () => client.send([{ namespace: 'other', data: randomBytes(200) }])
  const requests = {
    write,
    health: () => get('/health/live'),
    'old header': () => get('/v1/headers?from=1&limit=1'),
    'page at the tip': async () =>
      get(`/v1/span-proofs?namespace=other&from=${(await client.status()).finalHeight}`),
  }
  let isOver = false
  void until.then(() => {
    isOver = true
  })
  console.log(title)
  const measure = async ([name, request]: [string, () => Promise<unknown>]) => {
    const timesMs: number[] = []
    for (; !isOver; await sleep(50)) {
      const startMs = performance.now()
      await request()
      timesMs.push(performance.now() - startMs)
    }
    const at = (share: number) =>
      timesMs.sort((a, b) => a - b)[Math.floor(share * (timesMs.length - 1))]?.toFixed(1)
    console.log(`  ${name}: median ${at(0.5)} ms, p99 ${at(0.99)} ms, maximum ${at(1)} ms`)
  }
  await Promise.all(Object.entries(requests).map(measure))
  if (errorCount > 0) console.log(`  These times include ${errorCount} error responses.`)
}

async function run(): Promise<void> {
  const client = new Client({ nodes: [url] })
  while (!(await fetch(`${url}/health/ready`).catch(() => undefined))?.ok) await sleep(200)
  const perRequest = Math.min(1_000, Math.ceil(1_000_000 / messageBytes))
  for (let sent = 0; sent < messageCount; sent += perRequest) {
    const messages = Array.from({ length: perRequest }, () => ({
      namespace: 'log',
      data: randomBytes(messageBytes),
    }))
    await client.send(messages, { isFinalAwaited: true })
  }
  const to = (await client.status()).finalHeight
  await sleep(3_000)
  for (const encoding of ['gzip', 'gzip', 'identity']) {
    const [before, startMs] = [await metric('process_cpu_seconds_total'), performance.now()]
    await catchUp(to, encoding)
    const rate = (1_000 * messageCount) / (performance.now() - startMs)
    const cpuMicros = (1e6 * ((await metric('process_cpu_seconds_total')) - before)) / messageCount
    console.log(
      `One consumer, ${encoding}: ${rate.toFixed(0)} messages/s, ${cpuMicros.toFixed(1)} µs of CPU each`,
    )
  }
  await probe('Without consumers', client, sleep(5_000))
  const startMs = performance.now()
  const crowd = new Worker(new URL(import.meta.url), { workerData: to, argv: process.argv.slice(2) })
  await probe(`While ${consumerCount} consumers catch up`, client, once(crowd, 'exit'))
  const megabytes = (await metric('process_resident_memory_bytes')) / 1e6
  console.log(
    `All finished in ${((performance.now() - startMs) / 1_000).toFixed(1)} s; ${megabytes.toFixed(0)} MB resident.`,
  )
}

if (isMainThread) {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-readers-'))
  const ports = ['--base-http-port', String(port), '--base-p2p-port', String(port + 10)]
  execFileSync(process.execPath, [
    'dist/cli/main.js',
    'testnet',
    '--output',
    join(folder, 'net'),
    '--validators',
    '1',
    ...ports,
  ])
  const start = ['dist/cli/main.js', 'start', '--home', join(folder, 'net', 'node0')]
  const node = spawn(process.execPath, ['--max-old-space-size=256', ...start], { stdio: 'ignore' })
  const exited = once(node, 'exit')
  try {
    await run()
  } finally {
    node.kill()
    await exited
    rmSync(folder, { recursive: true })
  }
} else await Promise.all(Array.from({ length: consumerCount }, () => catchUp(workerData)))
