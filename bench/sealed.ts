// Measures a batch auction every second on four validator processes: the time from each round's deadline until `followRounds`
// yields its opened orders. Run `npm run build`, then
// `node bench/sealed.ts [ROUNDS [ORDERS_PER_ROUND...]]`.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../src/client/index.ts'
import { genesisToJson } from '../src/core/codec/index.ts'
import { type Trust, trustGenesis } from '../src/proofs/index.ts'
import { followRounds, seal } from '../src/client/sealed/index.ts'
import { TestNetwork } from '../test/support/processes.ts'
import './steal-time.ts'

const everyMs = 1_000
const warmUpRounds = 5
const [rounds = 100, ...chosenSizes] = process.argv.slice(2).map(Number)

/** Delays in milliseconds, ascending, and the number of orders that missed their round. */
async function measure(
  trust: Trust,
  nodes: readonly string[],
  size: number,
): Promise<{ delays: number[]; late: number }> {
  const namespace = `book-${size}`
  const count = warmUpRounds + rounds
  // Sealed ahead, because real traders do not share the reader's thread.
  const first = Math.ceil((Date.now() + 3_000 + 50 * count * size) / everyMs) * everyMs
  const orders = await Promise.all(
    Array.from({ length: count * size }, (_, at) => {
      const message = { namespace, data: Buffer.from(`buy ${at} at 120`) }
      return seal({ trust, message, opensAt: first + Math.floor(at / size) * everyMs })
    }),
  )
  const traders = new Client({ nodes, isSpread: true })
  const trading = (async () => {
    // Each round's orders are spread over the second that ends 300 ms before its deadline.
    for (const [at, order] of orders.entries()) {
      await pause(Math.max(0, first - 1_300 + (at * everyMs) / size - Date.now()))
      await traders.send(order)
    }
  })()
  const delays: number[] = []
  let opened = 0
  const last = first + (count - 1) * everyMs
  const signal = AbortSignal.timeout(last + 60_000 - Date.now())
  const reader = { trust, nodes: nodes.slice(0, 1), namespace, everyMs, after: first - everyMs, signal }
  for await (const { opensAt, bids } of followRounds(reader)) {
    if (opensAt >= first + warmUpRounds * everyMs) delays.push(Date.now() - opensAt)
    assert(bids.every(({ verdict }) => verdict === 'opened'))
    opened += bids.length
    if (opensAt === last) break
  }
  await trading
  assert(opened > 0 && delays.length > 0, 'no order was opened, or no round was measured')
  return { delays: delays.sort((a, b) => a - b), late: orders.length - opened }
}

const cleanUps: (() => unknown)[] = []
try {
  const network = await TestNetwork.running({ after: (cleanUp) => void cleanUps.push(cleanUp) })
  const trust = trustGenesis(genesisToJson(network.genesis))
  assert(trust.ok)
  console.log('| orders per round | rounds | p50 | p99 |\n| --- | --- | --- | --- |')
  for (const size of chosenSizes.length > 0 ? chosenSizes : [1, 10]) {
    const { delays, late } = await measure(
      trust.value,
      network.nodes.map(({ url }) => url),
      size,
    )
    const percentile = (share: number) => delays[Math.ceil(share * delays.length) - 1]
    console.log(`| ${size} | ${delays.length} | ${percentile(0.5)} ms | ${percentile(0.99)} ms |`)
    if (late > 0) console.error(`${late} orders missed their round`)
  }
} finally {
  for (const cleanUp of cleanUps) await cleanUp()
}
