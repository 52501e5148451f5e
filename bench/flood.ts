// Measures time to finality on a local network of four validators, first quiet and then while peers without a vote send
// each validator the most expensive valid input (flood/inputs.ts). Prints both, and their ratio. Run `npm run build`
// first.
//
//   npm run bench:flood -- [--peers 50] [--input KIND,...] [--rate 20] [--quiet 20] [--flooded 60] [--follower]
//
// By default the peers divide all kinds of input among them. --follower also sends messages through an honest follower,
// and afterwards lets a new one sync during the flood. --main names another build's dist/cli/main.js.
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setPriority } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { usageOf } from '../src/bench/processes.ts'
import { BenchNetwork } from '../src/cli/commands/bench/bench-network.ts'
import type { Plan } from './flood/generator.ts'
import { type InputName, inputs } from './flood/inputs.ts'

const { values: options } = parseArgs({
  options: {
    peers: { type: 'string', default: '50' },
    input: { type: 'string', default: Object.keys(inputs).join() },
    rate: { type: 'string', default: '20' },
    quiet: { type: 'string', default: '20' },
    flooded: { type: 'string', default: '60' },
    follower: { type: 'boolean', default: false },
    // Real attackers bring their own cores, so the generator runs at a lower priority than the validators.
    nice: { type: 'string', default: '19' },
    profile: { type: 'string' },
    main: { type: 'string', default: join(import.meta.dirname, '../dist/cli/main.js') },
  },
})
const kinds = options.input.split(',') as InputName[]
const unknown = kinds.find((kind) => !Object.hasOwn(inputs, kind))
if (unknown !== undefined) throw new Error(`--input takes ${Object.keys(inputs).join(', ')}, not ${unknown}`)

const warmUpSeconds = 8
/** The generator has its full priority while its peers connect. */
const connectMs = 8_000
const followerRate = 2
const syncMaxSeconds = 30

/** Milliseconds until a new message is final; infinite if the node refuses it or gives up waiting. */
async function finalityOf(address: string): Promise<number> {
  const startMs = performance.now()
  const body = JSON.stringify({ data: randomBytes(200).toString('base64') })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  const reply = await fetch(`${address}/v1/messages?wait=final`, request).catch(() => undefined)
  await reply?.arrayBuffer()
  return reply?.status === 200 ? performance.now() - startMs : Number.POSITIVE_INFINITY
}

/** Sends at a fixed rate, without waiting for replies, so that a stall counts for every message that it delays. */
async function probe(addresses: readonly string[], rate: number, seconds: number): Promise<number[]> {
  const startMs = performance.now()
  const sent: Promise<number>[] = []
  while (addresses.length > 0 && sent.length < rate * seconds) {
    sent.push(finalityOf(addresses[sent.length % addresses.length] ?? ''))
    await pause(Math.max(0, startMs + (1000 * sent.length) / rate - performance.now()))
  }
  return (await Promise.all(sent)).sort((a, b) => a - b)
}

async function heightOf(address: string): Promise<number> {
  const reply = await fetch(`${address}/get/height`).catch(() => undefined)
  return reply?.ok ? Number(await reply.text()) - 1 : 0
}

function percentile(sorted: readonly number[], part: number): number {
  return sorted[Math.floor(part * (sorted.length - 1))] ?? Number.NaN
}

function rowOf(title: string, times: readonly number[], ...more: readonly string[]): string {
  const percentiles = [0.5, 0.9, 0.99].map((part) => percentile(times, part).toFixed(0))
  const final = `${times.filter(Number.isFinite).length} of ${times.length}`
  return `| ${[title, final, ...percentiles, ...more].join(' | ')} |`
}

const network = await BenchNetwork.start({
  validators: 4,
  profileTo: options.profile,
  env: process.env,
  main: options.main,
})
const generator = fork(join(import.meta.dirname, 'flood/generator.ts'), { serialization: 'advanced' })
generator.on('exit', (code) => {
  if (code) throw new Error('the generator failed')
})
try {
  const [first = ''] = network.addresses
  const followers = options.follower ? [(await network.join()).address] : []
  const cpuSecondsOf = (pids: readonly number[]) =>
    pids.reduce((sum, pid) => sum + (usageOf(pid)?.cpuSeconds ?? 0), 0)
  const groups = [network.processes.map(({ pid }) => pid), [generator.pid ?? 0]]
  const measure = async (title: string, seconds: number) => {
    const [before, heightBefore, startMs] = [
      groups.map(cpuSecondsOf),
      await heightOf(first),
      performance.now(),
    ]
    const [direct, relayed] = await Promise.all([
      probe(network.addresses, Number(options.rate), seconds),
      probe(followers, followerRate, seconds),
    ])
    const perSecond = (amount: number) => ((1000 * amount) / (performance.now() - startMs)).toFixed(2)
    const cores = groups.map((pids, at) => perSecond(cpuSecondsOf(pids) - (before[at] ?? 0)))
    console.log(rowOf(title, direct, perSecond((await heightOf(first)) - heightBefore), ...cores))
    if (relayed.length > 0) console.log(rowOf(`${title}, through a follower`, relayed, '', '', ''))
    return percentile(direct, 0.5)
  }

  await probe(network.addresses, Number(options.rate), warmUpSeconds)
  const peers = Array.from({ length: Number(options.peers) }, (_, at) => kinds[at % kinds.length] ?? 'listen')
  const plan: Plan = {
    genesis: network.genesis,
    height: await heightOf(first),
    addresses: network.peerAddresses,
    peers,
  }
  generator.send(plan)
  await once(generator, 'message')

  console.log(
    '| phase | final | p50 ms | p90 ms | p99 ms | blocks/s | cores: validators | cores: generator |',
  )
  console.log('|---|---:|---:|---:|---:|---:|---:|---:|')
  const quietMs = await measure('quiet', Number(options.quiet))
  generator.send('start')
  setTimeout(() => setPriority(generator.pid ?? -1, Number(options.nice)), connectMs).unref()
  const floodedMs = await measure('flooded', Number(options.flooded))

  console.log(`\nMedian time to finality, flooded / quiet: ${(floodedMs / quietMs).toFixed(2)}`)
  for (const address of network.addresses) {
    const { peers: connected } = (await (await fetch(`${address}/v1/peers`)).json()) as {
      peers: { validator: unknown }[]
    }
    const metrics = await (await fetch(`${address}/metrics`)).text()
    const countOf = (label: string) => new RegExp(`"${label}"[^}]*} (\\d+)`).exec(metrics)?.[1] ?? 0
    const untrusted = connected.filter(({ validator }) => validator === null).length
    console.log(
      `${address}: ${untrusted} untrusted peers, throttled ${countOf('peers_throttled')} times, ${countOf('peers_cut_off')} cut off, ${countOf('deferred')} batches deferred`,
    )
  }
  if (options.follower) {
    const [{ address, startedMs }, target] = [await network.join(), await heightOf(first)]
    const seconds = () => (performance.now() - startedMs) / 1000
    while ((await heightOf(address)) < target && seconds() < syncMaxSeconds) await pause(500)
    console.log(
      `A new follower synced ${Math.min(target, await heightOf(address))} of ${target} blocks in ${seconds().toFixed(0)} s.`,
    )
  }
} finally {
  generator.kill('SIGKILL')
  await network.stop()
}
